/** The long-running commands: `run`, `daemon` and `seed`. */
import { resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { EXIT } from '../../../base/error-codes.ts'
import { OtaError } from '../../../base/errors.ts'
import type { Log } from '../../../base/ports.ts'
import { withoutFlags } from '../../shared/command-hints.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { hasSelfUpdate } from '../../../config/self-update.ts'
import { readConfig, type LoadedConfig } from '../../../config/read-config.ts'
import { VERSION } from '../../../base/package-version.ts'
import { resolveConfigFile, resolveHome } from '../paths.ts'
import { dropInWarnings, type ConfigLayer } from '../../../config/layers.ts'
import type { NodeConfig } from '../../../config/schema.ts'
import type { LaunchConfig } from '../../../host/launcher/types.ts'

/** Flags override the environment, which overrides files. */
async function loadConfig(context: CommandContext): Promise<LoadedConfig> {
  const { file, named } = resolveConfigFile(context)
  const { env } = context.terminal
  return await readConfig({ file, named, env, flags: flagsToLayer(context) })
}

/** Also applies the addresses in the node's invite. */
async function loadOnlineConfig(context: CommandContext): Promise<LoadedConfig> {
  const loaded = await loadConfig(context)
  const { withInviteSettings } = await import('../../../daemon/invite-settings.ts')
  const config = await withInviteSettings(resolveHome(context), loaded, { save: true })
  return { ...loaded, config }
}

function flagsToLayer({ flags }: CommandContext): ConfigLayer {
  const bootstrap = flags.text('bootstrap')
  const isKeyword = bootstrap === 'public' || bootstrap === 'none'
  const peers = flags.list('peers').flatMap((list) => list.split(','))
  const listen = flags.list('listen')
  const mirrors = flags.list('mirror')
  const invite = flags.text('invite')
  return {
    network: flags.text('network') ?? undefined,
    invite: invite === null ? undefined : resolve(invite),
    slot: flags.count('slot', 0, 65_535) ?? undefined,
    level: flags.choice('level', ['auto', 'stage', 'notify']) ?? undefined,
    name: flags.text('name') ?? undefined,
    channel: flags.text('channel') ?? undefined,
    app: { listen: listen.length === 0 ? undefined : listen },
    mirrors: { urls: mirrors.length === 0 ? undefined : mirrors },
    swarm: {
      host: flags.text('host') ?? undefined,
      port: flags.count('port', 0, 65_535) ?? undefined,
      peers: peers.length === 0 ? undefined : peers,
      bootstrap: bootstrap === null || isKeyword ? (bootstrap ?? undefined) : bootstrap.split(','),
      relay: flags.has('relay') ? true : undefined,
      relayThrough: flags.has('relay-through')
        ? flags.list('relay-through').flatMap((list) => list.split(','))
        : undefined,
      rendezvous: flags.has('rendezvous') ? true : undefined
    }
  }
}

/** `ota-node run`: this process becomes the launcher. */
export async function run(context: CommandContext): Promise<CommandResult> {
  const home = resolveHome(context)
  const { config } = await loadConfig(context)
  if (config.network === null && config.invite === null) {
    throw new OtaError('CONFIG_INVALID', 'no network is configured', {
      hint: 'pass --network JOIN or --invite FILE, or run: ota-node join JOIN'
    })
  }
  if (context.dryRun) return { message: `would run the home ${home}` }
  const { daemonFlags, runLauncher } = await import('../../../host/launcher/run.ts')
  const script = fileURLToPath(new URL('../../../../bin/ota-node.js', import.meta.url))
  const args = [script, 'daemon', ...daemonArgs(context, home)]
  const log = await createLog(context)
  await logIgnoredDropIns(context, log)
  const program = [process.execPath, ...daemonFlags, ...args]
  const { user, addresses } = await resolveLaunchPolicy(config, home)
  const selfUpdate = hasSelfUpdate(config) ? { script, version: VERSION } : null
  const exit = await runLauncher({ home, daemon: program, user, addresses, own: selfUpdate }, log)
  if (exit === 0) return {}
  // The daemon has already printed the error to the shared stderr.
  return { code: exit === EXIT.ERA_UNSUPPORTED ? 'ERA_UNSUPPORTED' : 'CONFIG_INVALID' }
}

type LaunchPolicy = Required<Pick<LaunchConfig, 'user' | 'addresses'>>

/**
 * Resolves the app's user and allowed addresses. The launcher never trusts the daemon for these.
 */
async function resolveLaunchPolicy({ app }: NodeConfig, home: string): Promise<LaunchPolicy> {
  const { addresses } = app
  if (app.user === null) return { user: null, addresses }
  const { findUser } = await import('../../../host/sandbox/privileges/app-user.ts')
  const user = await findUser(app.user)
  if (process.getuid?.() === 0) {
    const { createHome, withHomeAccess } =
      await import('../../../host/sandbox/privileges/home-access.ts')
    await createHome(home)
    return { user: await withHomeAccess(user, home), addresses }
  }
  throw new OtaError('CONFIG_INVALID', `[app] user = "${app.user}" needs a launcher run by root`, {
    hint: 'run as root, or remove [app] user to run the app as the same user as the daemon'
  })
}

/** These are passed as absolute paths, because the daemon's working directory is the home. */
const pathFlags = ['--home', '--config', '--invite']

/** Converts the arguments of `run` to those of `daemon`. */
function daemonArgs(context: CommandContext, home: string): readonly string[] {
  const { argv } = context.terminal
  const end = argv.indexOf('--')
  const args = end < 0 ? argv : argv.slice(0, end)
  const runIndex = args.indexOf('run')
  const others = withoutFlags([...args.slice(0, runIndex), ...args.slice(runIndex + 1)], pathFlags)
  const invite = context.flags.text('invite')
  const config = context.config === null ? [] : ['--config', resolve(context.config)]
  const inviteArgs = invite === null ? [] : ['--invite', resolve(invite)]
  const command = end < 0 ? [] : argv.slice(end)
  return [...others, '--home', home, ...config, ...inviteArgs, ...command]
}

/** `ota-node daemon`. */
export async function daemon(context: CommandContext): Promise<CommandResult> {
  const { config, origins } = await loadOnlineConfig(context)
  // Before loading, which otherwise spends CPU time on optimising the module loader.
  const { compileLess } = await import('../../../host/system/v8-flags.ts')
  compileLess()
  const { runDaemon } = await import('../../../daemon/run-daemon.ts')
  const { signal, rest } = context
  await runDaemon(resolveHome(context), config, {
    log: await createLog(context),
    signal,
    rest,
    origins
  })
  return {}
}

/** `ota-node seed`. */
export async function seed(context: CommandContext): Promise<CommandResult> {
  const { config } = await loadOnlineConfig(context)
  const { runSeeder } = await import('../../../daemon/run-seeder.ts')
  const { signal, out } = context
  const log = await createLog(context)
  await logIgnoredDropIns(context, log)
  await runSeeder(resolveHome(context), config, {
    log,
    signal,
    onOpen: (address) =>
      out.result('address', { address }, `seeding at ${address ?? 'no address yet'}`)
  })
  return {}
}

/** Logs to stderr: readable lines on a terminal, JSON lines otherwise. */
async function createLog({ terminal, out }: CommandContext): Promise<Log> {
  const { realClock } = await import('../../../host/system/clock.ts')
  const clock = realClock()
  if (terminal.stderr.isTTY === true && !out.options.json && !out.options.verbose) {
    const { terminalLog } = await import('../views/terminal-log.ts')
    return terminalLog(terminal.stderr, () => clock.wallMs())
  }
  return (event: string, facts: object = {}): void => {
    terminal.stderr.write(`${JSON.stringify({ ts: clock.wallMs(), event, ...facts })}\n`)
  }
}

async function logIgnoredDropIns(context: CommandContext, log: Log): Promise<void> {
  const warnings = await dropInWarnings(resolveConfigFile(context).file)
  for (const text of warnings) log('drop-in-ignored', { text })
}
