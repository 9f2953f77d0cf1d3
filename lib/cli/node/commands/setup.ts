/** `ota-node setup`: makes this machine a node, as a systemd service. */
import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { formatTable } from '../../../core/base/format-text.ts'
import { shellQuote } from '../../../core/base/shell.ts'
import { OtaError } from '../../../core/base/errors.ts'
import type { Disk } from '../../../core/base/ports.ts'
import { validateConfig } from '../../../host/config/read-config.ts'
import { persistMountOrNull } from '../../../host/system/persist-disk.ts'
import { checkSlot } from '../../../daemon/doctor/network-checks.ts'
import type { NodeStatus } from '../../../daemon/status/node-status.ts'
import {
  installedServices,
  unitFolder,
  type InstalledService
} from '../../../daemon/systemd/installed-services.ts'
import { databasesBefore } from '../../../daemon/systemd/stop-order.ts'
import { queryStatus } from '../../../daemon/systemd/readiness.ts'
import {
  isActive,
  ownProgram,
  requireServiceManager
} from '../../../daemon/systemd/service-manager.ts'
import { serviceUnit, type UnitFile } from '../../../daemon/systemd/unit-files.ts'
import { runningPid } from '../../../host/launcher/process/pid-files.ts'
import { realClock } from '../../../host/system/clock.ts'
import { realDisk } from '../../../host/system/disk.ts'
import { realRandom } from '../../../host/system/random.ts'
import { parseLabels, updateLabels } from '../../../daemon/node/operator/operator-settings.ts'
import { readHomeNetwork } from '../../../net/offline/read-trust-state.ts'
import { parseJoin } from '../../../core/trust/join-string.ts'
import { toZ32 } from '../../../core/trust/z32.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { readJoinRequest, type JoinRequest } from '../join-request.ts'
import { resolveHome, askDaemon } from '../paths.ts'
import { applySettings, type SettingsChange } from '../setup/apply-settings.ts'
import { leaveTakenSlot } from '../setup/leave-taken-slot.ts'
import { chooseService, userName, type ExistingService } from '../setup/choose-service.ts'
import {
  isLastingFile,
  modifiedMs,
  planHome,
  prepareHome,
  type HomePlan
} from '../setup/prepare-home.ts'
import {
  readBaseline,
  requireFreePorts,
  trySettings,
  type Baseline
} from '../setup/try-settings.ts'
import { waitForApp, waitForDaemon, type StartedUnit } from '../setup/wait-for-app.ts'
import { installUnit, restartUnit } from '../setup/install-unit.ts'
import { planSeeder, startSeeder } from '../setup/setup-seeder.ts'

export async function run(given: CommandContext): Promise<CommandResult> {
  const { flags, out } = given
  const disk = realDisk()
  const labels = flags.list('label').join(',')
  updateLabels({}, parseLabels(labels))
  if (!given.dryRun) await requireServiceManager()
  const { request, service, isNew } = await resolveTarget(given, disk)
  const { name, home } = service
  const config = given.config === null ? service.config : resolve(given.config)
  const context = { ...given, home, config }
  const options = { name, home: resolveHome(context), config, program: ownProgram }
  const seeder = flags.has('seed') ? await planSeeder(context, disk, options) : null
  const user = isNew && seeder === null ? userName(name) : null
  const plan = await planHome(context, disk, { request, user })
  const { allowActivate = [] } = plan
  const after = await databasesBefore({ name, folder: unitFolder, allowActivate })
  const order = { after, persistMount: await persistMountOrNull(options.home) }
  const unit = seeder?.unit ?? serviceUnit({ ...options, sockets: [], log: 'journal', ...order })
  const data = { service: name, unit: unit.file, home: plan.home, config: plan.file }
  if (context.dryRun) {
    const lines = [`# ${plan.file}`, plan.text, `# ${join(unitFolder, unit.file)}`, unit.text]
    out.result('setup', data, lines.join('\n').trimEnd())
    return { data, message: `would set up ${unit.file}` }
  }
  if (isNew) requireStopped(plan.home)
  if (isNew) await requireFreePorts(context)
  const baseline = isNew || seeder !== null ? null : await readBaseline(plan)
  const sinceMs = Date.now()
  const revert = await prepareHome(disk, plan)
  if (seeder !== null) {
    const line = `${name}: ${await startSeeder(context, disk, seeder, revert)}`
    out.result('setup', data, [line, `  log  journalctl -u ota-node@${name}`])
    return { data }
  }
  const started = await startService(context, disk, unit, { plan, revert, baseline })
  const first = await waitForDaemon(context, started)
  const setLabels = { method: 'POST', path: '/command/label', args: { labels } } as const
  if (labels !== '') await askDaemon(context, setLabels)
  const { status: last, message } = flags.has('no-wait')
    ? { status: first, message: 'the node is running' }
    : await waitForApp(context, started)
  const readSlot = async () => (await queryStatus(plan.home))?.slot ?? null
  const ports = { clock: realClock(), disk, random: realRandom(), signal: given.signal, readSlot }
  const status = { ...last, slot: await leaveTakenSlot(ports, plan, { slot: last.slot, sinceMs }) }
  const result = { ...data, running: status.running?.release ?? null }
  out.result('setup', result, [`${name}: ${message}`, ...(await summary(name, plan, status))])
  printWarnings(context, status)
  if (isNew) await warnOfSecondService(context, name)
  return { data: result }
}

async function warnOfSecondService({ out }: CommandContext, name: string): Promise<void> {
  const [first, ...more] = (await installedServices()).filter((one) => one.name !== name)
  if (first === undefined || more.length > 0) return
  out.warn(
    `this machine now has two services: add --service ${first.name} to scripts and cron jobs that run ota-node`
  )
}

interface Target {
  /** Null if the service exists and no invite is at hand. */
  readonly request: JoinRequest | null
  readonly service: InstalledService
  readonly isNew: boolean
}

async function resolveTarget(context: CommandContext, disk: Disk): Promise<Target> {
  const { flags, args } = context
  const argument = args[0] ?? flags.text('network') ?? flags.text('invite')
  const isSeeder = flags.has('seed')
  const [nodes, seeders] = [await installedServices(), await installedServices(unitFolder, 'seed')]
  const existing = await Promise.all((isSeeder ? seeders : nodes).map((one) => describe(disk, one)))
  // The same command still works after the invite was deleted.
  const deleted = existing.filter(
    ({ invite }) => argument !== null && invite === resolve(argument) && !existsSync(invite)
  )
  const channel = flags.text('channel')
  const inviteFlag = argument === flags.text('invite') ? null : flags.text('invite')
  const slot = flags.count('slot', 0, 65_535)
  const read = async (text: string) => await readJoinRequest(disk, text, { inviteFlag, slot })
  const request = argument === null || deleted.length > 0 ? null : await read(argument)
  const path = request?.invite?.path ?? deleted[0]?.invite ?? null
  const service = chooseService(
    {
      service: flags.text('service'),
      home: context.home === null ? null : resolveHome(context),
      invite: path !== null && isLastingFile(path) ? path : null,
      network: request === null ? (deleted[0]?.network ?? null) : toZ32(request.requested.network),
      channel,
      isSeeder
    },
    existing
  )
  const other = (isSeeder ? nodes : seeders).find(
    ({ name, home }) => name === service.name || home === service.home
  )
  if (other !== undefined) {
    throw new OtaError(
      'USAGE',
      `the service ${other.name} is ${isSeeder ? 'a node' : 'a seeder'}`,
      {
        hint: `${isSeeder ? 'leave out' : 'pass'} --seed, or name a new service with --service NAME`
      }
    )
  }
  const isNew = !existing.some(({ name }) => name === service.name)
  if (request !== null || !isNew || existsSync(service.home)) return { request, service, isNew }
  if (argument !== null) throw new OtaError('USAGE', `there is no file ${resolve(argument)}`)
  const names = existing.map(({ name }) => name).join(', ')
  throw new OtaError('USAGE', 'setup needs an invite file or a join string', {
    hint: names === '' ? 'see: ota-node help setup' : `or pass --service with one of: ${names}`
  })
}

async function describe(
  disk: Disk,
  service: InstalledService
): Promise<ExistingService & { readonly invite: string | null }> {
  const file = service.config ?? join(service.home, 'ota-node.toml')
  const flags = { app: { envFile: null } }
  const config = (await validateConfig({ file, named: false, env: {}, flags })).loaded?.config
  const id = config?.network
    ? parseJoin(config.network).network
    : await readHomeNetwork(disk, service.home)
  const [channel, invite] = [config?.channel ?? 'stable', config?.invite ?? null]
  return { ...service, network: id === null ? null : toZ32(id), channel, invite }
}

function requireStopped(home: string): void {
  const pid = runningPid(join(home, 'run'), 'launcher.pid')
  if (pid === null) return
  throw new OtaError('LOCKED', `"${home}" is run by process ${pid}, outside a service`, {
    hint: 'stop it first with: ota-node quit'
  })
}

/** Installs the unit, and restarts it unless it can take the settings as it runs. */
async function startService(
  context: CommandContext,
  disk: Disk,
  unit: UnitFile,
  files: Pick<SettingsChange, 'plan' | 'revert'> & { readonly baseline: Baseline | null }
): Promise<StartedUnit> {
  const started = await installUnit(context, disk, unit)
  const [path, change] = [join(unitFolder, unit.file), { ...started, ...files }]
  const isNewUnit = modifiedMs(path) > modifiedMs(join(change.plan.home, 'run', 'launch.json'))
  const isRunning = !isNewUnit && (await isActive(unit.file))
  await trySettings(context, change, async () => {
    if (!isRunning || !(await applySettings(context, change))) await restartUnit(context, started)
  })
  return started
}

async function summary(
  name: string,
  { home, invite }: HomePlan,
  { slot }: NodeStatus
): Promise<readonly string[]> {
  const flag = (await installedServices()).length > 1 ? ` --service ${name}` : ''
  const hasFile = invite !== null && isLastingFile(invite.path)
  const when = slot?.state === 'held' ? 'now' : 'once status shows a slot that counts'
  return formatTable([
    ['  home', home],
    ['  status', `ota-node status${flag}`],
    ['  log', `journalctl -u ota-node@${name}`],
    ...(hasFile ? [['  invite', `${invite.path} is a secret: delete it ${when}`]] : [])
  ])
}

function printWarnings({ out }: CommandContext, status: NodeStatus): void {
  const closed = status.machine?.data?.closedFolder ?? null
  if (closed !== null)
    out.warn(
      `other users cannot read the data; admit one with: setfacl -m u:USER:x ${shellQuote(closed)}`
    )
  for (const { kind, text } of status.problems ?? [])
    if (kind === 'parts') out.warn(`this node ${text}`)
  const { state, text, next, forOthers } = checkSlot(status)
  if (state === 'fail') out.warn(`${text}; ${next}`, forOthers)
}
