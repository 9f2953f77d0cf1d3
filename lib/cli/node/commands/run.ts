/** The long-running commands: `run`, `daemon` and `seed`. */
import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { shellQuote } from '../../../core/base/shell.ts'
import { EXIT } from '../../../core/base/error-codes.ts'
import { isOtaError, OtaError } from '../../../core/base/errors.ts'
import { noop } from '../../../core/base/noop.ts'
import type { Log } from '../../../core/base/ports.ts'
import { hasSelfUpdate } from '../../../host/config/app-settings.ts'
import {
  formatConfigError,
  readConfig,
  requireValid,
  validateConfig,
  type ConfigInputs,
  type LoadedConfig
} from '../../../host/config/read-config.ts'
import type { WorkingSettings } from '../../../daemon/run/working-settings.ts'
import { VERSION } from '../../../core/base/package-version.ts'
import { dropInWarnings } from '../../../host/config/layers.ts'
import type { NodeConfig } from '../../../host/config/schema.ts'
import { noticeVariable } from '../../../host/launcher/daemon-supervisor.ts'
import type { LaunchConfig } from '../../../host/launcher/types.ts'
import { fromText } from '../../../core/base/bytes.ts'
import type { OutputLog } from '../../../host/launcher/logs.ts'
import { withoutFlags } from '../../shared/command-hints.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { resolveConfigFile, resolveHome } from '../paths.ts'
import { flagsToLayer } from '../flag-settings.ts'
import { splitAtTerminator } from '../../shared/flag-spec.ts'

const envFilePollMs = 500

/** Flags override the environment, which overrides files. */
function configInputs(context: CommandContext): ConfigInputs {
  const { env } = context.terminal
  return { ...resolveConfigFile(context), env, flags: flagsToLayer(context.flags) }
}

/** A home with an installed release waits for a missing env file, which may be on a late mount. */
async function loadConfig(context: CommandContext): Promise<LoadedConfig> {
  const inputs = configInputs(context)
  let result = await validateConfig(inputs)
  const hasRelease = existsSync(join(resolveHome(context), 'current'))
  if (hasRelease && !context.dryRun && result.lacksEnvFile === true) {
    const log = await createLog(context)
    log('env-file-not-found', { text: `waiting for ${result.errors[0]?.origin}` })
    while (result.lacksEnvFile === true && !context.signal.aborted) {
      await sleep(envFilePollMs)
      result = await validateConfig(inputs)
    }
  }
  return requireValid(result)
}

/** Also applies the addresses in the node's invite. */
async function loadOnlineConfig(context: CommandContext): Promise<LoadedConfig> {
  return await withInviteAddresses(context, await loadConfig(context))
}

async function withInviteAddresses(
  context: CommandContext,
  loaded: LoadedConfig
): Promise<LoadedConfig> {
  const { withInviteSettings, withoutReplacedInvite } =
    await import('../../../daemon/identity/invite-settings.ts')
  const home = resolveHome(context)
  const own = await withoutReplacedInvite(home, loaded)
  const config = await withInviteSettings(home, own, { save: true })
  return { ...loaded, config }
}

/** `ota-node run`: this process becomes the launcher. */
export async function run(context: CommandContext): Promise<CommandResult> {
  const home = resolveHome(context)
  const log = await createLog(context)
  // First, because waiting for an env file must not block the boot.
  await reportReadiness(home, log)
  const { config } = await loadConfig(context)
  if (config.network === null && config.invite === null) {
    throw new OtaError('CONFIG_INVALID', 'no network is configured', {
      hint: 'pass --network JOIN or --invite FILE, or run: ota-node setup INVITE'
    })
  }
  if (context.dryRun) return { message: `would run the home ${home}` }
  const { daemonFlags, runLauncher } = await import('../../../host/launcher/run.ts')
  const script = fileURLToPath(new URL('../../../../bin/ota-node.js', import.meta.url))
  const args = [script, 'daemon', ...daemonArgs(context, home)]
  await logIgnoredDropIns(context, log)
  const program = [process.execPath, ...daemonFlags, ...args]
  const { user, addresses } = await resolveLaunchPolicy(config, home)
  const selfUpdate = hasSelfUpdate(config) ? { script, version: VERSION } : null
  const journal = logsToJournal(context)
    ? new (await import('../journal-output.ts')).JournalOutput(process.stderr)
    : null
  const { allowContainer, capabilities } = config.app
  const launch = {
    home,
    daemon: program,
    givesNotice: true,
    user,
    addresses,
    allowContainer,
    capabilities,
    own: selfUpdate
  }
  const exit = await runLauncher(launch, log, (slot, bytes) => journal?.write(slot, bytes))
  journal?.flush()
  if (exit === 0) return {}
  // The daemon has already printed the error to the shared stderr.
  return { code: exit === EXIT.ERA_UNSUPPORTED ? 'ERA_UNSUPPORTED' : 'CONFIG_INVALID' }
}

/** Does not wait. The variable is removed, so that no app can report in the launcher's name. */
async function reportReadiness(home: string, log: Log): Promise<void> {
  const socket = process.env['NOTIFY_SOCKET']
  if (socket === undefined) return
  delete process.env['NOTIFY_SOCKET']
  const { notifyWhenReady } = await import('../../../daemon/systemd/readiness.ts')
  void notifyWhenReady(home, socket, log)
}

type LaunchPolicy = Required<Pick<LaunchConfig, 'user' | 'addresses'>>

/**
 * Resolves the app's user and allowed addresses. The launcher never trusts the daemon for these.
 */
async function resolveLaunchPolicy({ app }: NodeConfig, home: string): Promise<LaunchPolicy> {
  const { addresses } = app
  if (app.user === null && app.capabilities.length > 0) {
    throw new OtaError('CONFIG_INVALID', '[app] capabilities needs [app] user', {
      hint: 'set [app] user and run the node as root, as ota-node setup does'
    })
  }
  if (app.user === null) return { user: null, addresses }
  const { findUser } = await import('../../../host/sandbox/privileges/app-user.ts')
  const user = await findUser(app.user)
  if (process.getuid?.() === 0) {
    const { createHome, withHomeAccess } =
      await import('../../../host/sandbox/privileges/home-access.ts')
    await createHome(home)
    const { withCapabilities } = await import('../../../host/sandbox/privileges/capabilities.ts')
    const granted = await withCapabilities(user, app.capabilities)
    return { user: await withHomeAccess(granted, home), addresses }
  }
  throw new OtaError('CONFIG_INVALID', `[app] user = "${app.user}" needs a launcher run by root`, {
    hint: 'run as root, or remove [app] user to run the app as the same user as the daemon'
  })
}

/** These are passed as absolute paths, because the daemon's working directory is the home. */
const pathFlags = ['--home', '--service', '--config', '--invite']

/** Converts the arguments of `run` to those of `daemon`. */
function daemonArgs(context: CommandContext, home: string): readonly string[] {
  const { own: args, rest } = splitAtTerminator(context.terminal.argv)
  const runIndex = args.indexOf('run')
  const others = withoutFlags([...args.slice(0, runIndex), ...args.slice(runIndex + 1)], pathFlags)
  const invite = context.flags.text('invite')
  const { file, named } = resolveConfigFile(context)
  // With --home alone, the daemon would not find the default configuration outside the home.
  const isOutside = existsSync(file) && !existsSync(join(home, 'ota-node.toml'))
  const config = named || isOutside ? ['--config', file] : []
  const inviteArgs = invite === null ? [] : ['--invite', resolve(invite)]
  const command = rest === null ? [] : ['--', ...rest]
  return [...others, '--home', home, ...config, ...inviteArgs, ...command]
}

/** `ota-node daemon`. */
export async function daemon(context: CommandContext): Promise<CommandResult> {
  // Before loading, which otherwise spends CPU time on optimising the module loader.
  const { compileLess } = await import('../../../host/system/v8-flags.ts')
  compileLess()
  if (context.terminal.env[noticeVariable] === '1') return await announceShutdown(context)
  const log = await createLog(context)
  await saveInviteFlags(context, log)
  const settings = await openWorkingSettings(context)
  const previous = await settings.previous()
  const attempt: Attempt = { log, settings, loaded: null, hasStarted: false }
  try {
    // With settings to fall back to, a missing env file is not waited for.
    attempt.loaded = await (previous ? readConfig(configInputs(context)) : loadConfig(context))
    await runWith(context, attempt.loaded, attempt)
  } catch (error) {
    const { loaded, hasStarted } = attempt
    if (previous === null || hasStarted || !isOtaError(error)) throw error
    if (EXIT[error.code] !== EXIT.CONFIG_INVALID) throw error
    // Then the cause is not a setting.
    if (loaded !== null && JSON.stringify(loaded.layer) === JSON.stringify(previous.layer))
      throw error
    log('config-not-in-force', { message: `${error.message}; the previous settings are kept` })
    settings.fallBack(error.message, loaded)
    await runWith(context, previous, attempt)
  }
  return {}
}

/** A start of the daemon, and how far it has come. */
interface Attempt {
  readonly log: Log
  readonly settings: WorkingSettings
  loaded: LoadedConfig | null
  hasStarted: boolean
}

async function openWorkingSettings(context: CommandContext): Promise<WorkingSettings> {
  const module = await import('../../../daemon/run/working-settings.ts')
  const { realDisk } = await import('../../../host/system/disk.ts')
  return new module.WorkingSettings(realDisk(), resolveHome(context), configInputs(context))
}

async function runWith(
  context: CommandContext,
  own: LoadedConfig,
  attempt: Attempt
): Promise<void> {
  const { log, settings } = attempt
  const loaded = await withInviteAddresses(context, own)
  const { config, origins, warnings = [] } = loaded
  for (const warning of warnings) log('env-file-ambiguous', { text: formatConfigError(warning) })
  const { runDaemon } = await import('../../../daemon/run/run-daemon.ts')
  const { signal, rest } = context
  const home = resolveHome(context)
  const { emptiedEnvFileWarnings } = await import('../emptied-env-file.ts')
  for (const text of await emptiedEnvFileWarnings(home, loaded)) log('env-file-empty', { text })
  if (process.getuid?.() === 0 && existsSync('/run/systemd/system')) {
    const { orderOwnService } = await import('../../../daemon/systemd/stop-order.ts')
    void orderOwnService(config.app.allowActivate, log)
  }
  const saving: Promise<void>[] = []
  await runDaemon(home, config, {
    log: (event, facts) => {
      attempt.hasStarted ||= event === 'ready'
      if (event === 'ready') saving.push(settings.save(own))
      log(event, facts)
    },
    signal,
    rest,
    origins,
    settings,
    readConfig: async () => (await validateConfig(configInputs(context))).loaded
  }).catch((error: unknown) => {
    throw attempt.hasStarted ? error : toFinalError(error, home)
  })
  await Promise.all(saving)
}

async function announceShutdown(context: CommandContext): Promise<CommandResult> {
  const working = await (await openWorkingSettings(context)).previous()
  // An env file that is missing is not waited for.
  const loaded = working ?? (await readConfig(configInputs(context)))
  const { config } = await withInviteAddresses(context, loaded)
  const { giveShutdownNotice } = await import('../../../daemon/run/shutdown.ts')
  await giveShutdownNotice(resolveHome(context), config, noop)
  return {}
}

/**
 * Only the operator can remove these causes of a failed start. After `CONFIG_INVALID`, a launcher
 * without an app ends instead of trying forever, and one with an app keeps it running.
 */
function toFinalError(cause: unknown, home: string): unknown {
  if (!isOtaError(cause) || !['NO_PERMISSION', 'WRONG_NETWORK'].includes(cause.code)) return cause
  const { message, hint, facts } = cause
  // The disk of an installed app may become writable later in the boot.
  if (facts['errno'] === 'EROFS' && existsSync(join(home, 'current'))) return cause
  return new OtaError('CONFIG_INVALID', message, { ...(hint !== null && { hint }), facts, cause })
}

/** The daemon saves them, because it holds the home and can decode the invite. */
async function saveInviteFlags(context: CommandContext, log: Log): Promise<void> {
  const invite = context.flags.text('invite')
  if (invite === null || context.config !== null) return
  const { saveFlags } = await import('../saved-flags.ts')
  const flags = flagsToLayer(context.flags)
  await saveFlags(resolveHome(context), { flags, invite, command: context.rest }, log)
}

/** `ota-node seed`. */
export async function seed(context: CommandContext): Promise<CommandResult> {
  const { config } = await loadOnlineConfig(context)
  const { runSeeder } = await import('../../../daemon/run/run-seeder.ts')
  const { sentences } = await import('../../../core/records/released-sentences.ts')
  const { signal, out } = context
  const log = await createLog(context)
  await logIgnoredDropIns(context, log)
  if (logsToJournal(context) && process.getuid?.() === 0) {
    const command = `ota-node setup --seed --home ${shellQuote(resolveHome(context))}`
    log('seeder-runs-as-root', {
      text: `this seeder runs as root; to change that, run: ${command}`
    })
  }
  await runSeeder(resolveHome(context), config, {
    log,
    signal,
    onOpen: (address, tcp) => {
      const text = `${sentences.seeding}${address ?? 'no address yet'}${tcp === null ? '' : ` and ${tcp}`}`
      out.result('address', { address, ...(tcp !== null && { tcp }) }, text)
    }
  })
  return {}
}

async function logIgnoredDropIns(context: CommandContext, log: Log): Promise<void> {
  const warnings = await dropInWarnings(resolveConfigFile(context).file)
  for (const text of warnings) log('drop-in-ignored', { text })
}

/** Whether the unit asks for readable events and the app's output. */
function logsToJournal({ terminal, out }: CommandContext): boolean {
  return terminal.env['OTA_NODE_LOG'] === 'journal' && !out.options.json && !out.options.verbose
}

/**
 * Logs to stderr: readable lines for a terminal or the journal, and JSON lines otherwise. With the
 * journal, the JSON lines go to `log/events.log`.
 */
async function createLog(context: CommandContext): Promise<Log> {
  const { terminal, out } = context
  if (logsToJournal(context)) return await createJournalLog(context)
  if (terminal.stderr.isTTY === true && !out.options.json && !out.options.verbose) {
    const { terminalLog } = await import('../views/terminal-log.ts')
    return terminalLog(terminal.stderr, Date.now)
  }
  return (event, facts) => void terminal.stderr.write(jsonLine(event, facts))
}

async function createJournalLog(context: CommandContext): Promise<Log> {
  const { journalLog } = await import('../views/terminal-log.ts')
  const files = await import('../../../host/launcher/logs.ts')
  const readable = journalLog(context.terminal.stderr)
  const folder = join(resolveHome(context), 'log')
  // Opened at the first event, when the home has been created with its own permissions.
  let file: OutputLog | null = null
  return (event, facts) => {
    readable(event, facts)
    file ??= new files.OutputLog(folder, 'events')
    file.write(fromText(jsonLine(event, facts)))
  }
}

function jsonLine(event: string, facts: object = {}): string {
  return `${JSON.stringify({ ts: Date.now(), event, ...facts })}\n`
}
