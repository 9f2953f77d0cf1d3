/** `dashboard --install`: keeps the dashboard and its webhook running as a systemd service. */
import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { escapeText, formatTable } from '../../../core/base/format-text.ts'
import { shellQuote } from '../../../core/base/shell.ts'
import { fromText } from '../../../core/base/bytes.ts'
import { OtaError } from '../../../core/base/errors.ts'
import { sleep } from '../../../core/base/sleep.ts'
import { MINUTE, SECOND } from '../../../core/base/units.ts'
import { toZ32 } from '../../../core/trust/z32.ts'
import { unitFolder } from '../../../daemon/systemd/installed-services.ts'
import { environmentText, monitorUnit } from '../../../daemon/systemd/monitor-unit.ts'
import { planRestriction, privateProgramPath } from '../../../daemon/systemd/restricted-service.ts'
import {
  ensureUser,
  isActive,
  journalTail,
  requireServiceManager,
  systemctl,
  writeUnit
} from '../../../daemon/systemd/service-manager.ts'
import { Webhook, type WebhookOptions } from '../../../publisher/dashboard/webhook.ts'
import { privateAuthorities } from '../../shared/private-authorities.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { planMonitorHome, prepareMonitorHome, type MonitorHome } from './prepare-home.ts'
import { readDashboardUrl } from '../../../core/records/released-sentences.ts'

const program = [
  process.execPath,
  fileURLToPath(new URL('../../../../bin/ota-publish.js', import.meta.url))
]
/** The variables of this shell that the webhook and TCP peers need. systemd passes on none. */
const passedOn = /^(?:(?:https?|all|no)_proxy|OTA_WEBHOOK_SECRET)$/i

export async function installMonitor(
  context: CommandContext,
  webhook: WebhookOptions | null
): Promise<CommandResult> {
  const { out } = context
  if (!context.dryRun) await checkMachine()
  const home = await planMonitorHome(context)
  const { disk } = home.publisher
  const { unit, user, envFile, env } = planService(context, home, webhook)
  const name = unit.file.replace(/\.service$/, '')
  const data = { unit: unit.file, home: home.path }
  if (context.dryRun) {
    out.result('monitor', data, `# ${unitFolder}/${unit.file}\n${unit.text.trimEnd()}`)
    return { data, message: `would set up ${unit.file}` }
  }
  if (webhook !== null) await tryWebhook(context, home, webhook)
  else if (existsSync(envFile) && Buffer.from((await disk.read(envFile)) ?? []).includes('_URL=')) {
    throw new OtaError('USAGE', 'the monitor has a webhook, which this command would remove', {
      hint: `pass --webhook URL again, or first delete ${envFile}`
    })
  } else out.warn('without --webhook URL, the monitor tells nobody of a problem')
  if (!(await prepareMonitorHome(home)))
    out.warn("without --invite FILE, the monitor sees no node's name in a private network")
  await ensureUser(user)
  await disk.makeFolder(dirname(envFile), 0o755)
  const certificates = await saveAuthorities(context, home)
  await disk.writeDurable(envFile, fromText(environmentText({ ...env, ...certificates })))
  await writeUnit(disk, unitFolder, unit)
  await systemctl(['daemon-reload'])
  await systemctl(['enable', unit.file])
  const url = await start(context, home, name)
  const rows = formatTable([
    ['  log', `journalctl -u ${name}`],
    ['  stop', `systemctl disable --now ${name}`]
  ])
  return out.conclude(
    'monitor',
    { ...data, url },
    [`the monitor runs at ${url}`, ...rows].join('\n')
  )
}

async function checkMachine(): Promise<void> {
  if (!existsSync('/run/systemd/system')) {
    throw new OtaError('HOST_UNSUPPORTED', '--install needs systemd, which is not running here', {
      hint: 'under another supervisor, run the same command without --install'
    })
  }
  await requireServiceManager()
  const path = privateProgramPath(program)
  if (path === null) return
  throw new OtaError('NO_PERMISSION', `the monitor's user could not read ${path}`, {
    hint: `run: chmod -R o+rX ${shellQuote(path)}`
  })
}

function planService(
  { flags, terminal }: CommandContext,
  { name, path: home }: MonitorHome,
  webhook: WebhookOptions | null
) {
  const [user, envFile] = [`upswell-monitor-${name}`, `/etc/upswell/monitor-${name}.env`]
  const args = ['dashboard', '--home', home]
  for (const flag of ['listen', 'webhook-format']) {
    const value = flags.text(flag)
    if (value !== null) args.push(`--${flag}`, value)
  }
  for (const host of flags.commaList('allow-host')) args.push('--allow-host', host)
  const variables = Object.entries(terminal.env).filter(([key]) => passedOn.test(key))
  const restriction = planRestriction({ user, home, files: [] }, program)
  const unit = monitorUnit({ name, program, args, envFile, restriction })
  const env = { ...Object.fromEntries(variables), OTA_WEBHOOK_URL: webhook?.url.href }
  return { unit, user, envFile, env }
}

/** Copies this shell's private CA into the home, and returns the variable that names the copy. */
async function saveAuthorities(
  { out, terminal }: CommandContext,
  { publisher, path }: MonitorHome
): Promise<Record<string, string>> {
  const bytes = await privateAuthorities(terminal.env, (text) => out.warn(text))
  if (bytes === null) return {}
  const file = join(path, 'authorities.pem')
  await publisher.disk.writeDurable(file, bytes)
  return { NODE_EXTRA_CA_CERTS: file }
}

/** Otherwise a wrong URL would be noticed only by missing a problem. */
async function tryWebhook(
  { out }: CommandContext,
  { publisher, join: { network: id }, name }: MonitorHome,
  options: WebhookOptions
): Promise<void> {
  const webhook = await Webhook.open({ ...publisher, warn: (text) => out.warn(text) }, options)
  const [event, atMs, network] = ['test', publisher.clock.wallMs(), toZ32(id)]
  const text = `Upswell will report the problems of network ${name} here`
  const failure = await webhook.sendOnce({
    id: `test/${network}/${atMs}`,
    event,
    atMs,
    network,
    text
  })
  if (failure === null) return
  throw new OtaError('CONFIG_INVALID', `the webhook at ${options.url.host} failed: ${failure}`, {
    hint: 'nothing was changed; correct the URL, and run the command again'
  })
}

/** Returns the URL of the page. Prints the unit's log if it does not start. */
async function start(
  { out, signal, timeoutMs }: CommandContext,
  { publisher: { clock } }: MonitorHome,
  unit: string
): Promise<string> {
  out.progress(`starting ${unit}`, '')
  const [sinceMs, untilMs] = [clock.wallMs(), clock.steadyMs() + (timeoutMs ?? MINUTE)]
  await systemctl(['restart', `${unit}.service`], signal)
  do {
    await sleep(clock, SECOND / 2, signal)
    signal.throwIfAborted()
    const url = readDashboardUrl(await journalTail(unit, sinceMs, 1_000))
    if (url !== undefined) return url
  } while (clock.steadyMs() < untilMs && (await isActive(unit)))
  const lines = await journalTail(unit, sinceMs)
  out.result(
    'journal',
    { lines },
    lines.map((line) => `| ${escapeText(line)}`)
  )
  throw new OtaError('APP_DOWN', `the service ${unit} did not start`, {
    hint: `remove the cause and run the command again; for the whole log, see: journalctl -u ${unit}`
  })
}
