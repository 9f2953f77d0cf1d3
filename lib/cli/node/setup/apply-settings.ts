/** Brings changed settings into force in a running service, without interrupting its app. */
import * as json from '../../../core/records/json-format.ts'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { OtaError } from '../../../core/base/errors.ts'
import { MINUTE, SECOND } from '../../../core/base/units.ts'
import { readConfig } from '../../../host/config/read-config.ts'
import { hasSelfUpdate } from '../../../host/config/app-settings.ts'
import { detailLines, printable } from '../../../daemon/status/failure-details.ts'
import type { NodeStatus } from '../../../daemon/status/node-status.ts'
import { queryStatus } from '../../../daemon/systemd/readiness.ts'
import type { SettingsView } from '../../../host/deploy/settings-handover.ts'
import { runningPid } from '../../../host/launcher/process/pid-files.ts'
import type { CommandContext } from '../../shared/program.ts'
import { isOutOfDate, type HomePlan } from './prepare-home.ts'
import { waitForDaemon, type StartedUnit } from './wait-for-app.ts'

const pollMs = 250
/** Longer than the default `badFor`, so that an app that turns unhealthy at once is noticed. */
const watchMs = 15 * SECOND
/** An upgrade that is under way finishes first. */
const patienceMs = 15 * MINUTE

const texts = json.optional(json.nullable(json.array(json.string)))
const launchFile = json.struct({
  user: json.optional(json.nullable(json.struct({ name: json.string }))),
  addresses: texts,
  allowContainer: texts,
  capabilities: texts,
  own: json.opaque
})

export interface SettingsChange extends StartedUnit {
  readonly plan: HomePlan
  /** Puts the previous files back. Null if none has changed. */
  readonly revert: (() => Promise<void>) | null
}

/** Returns false if the service must be restarted instead. Throws if the app fails with them. */
export async function applySettings(
  context: CommandContext,
  change: SettingsChange
): Promise<boolean> {
  const { plan, revert } = change
  const status = await queryStatus(plan.home)
  const before = status?.running ? status.machine?.settings : undefined
  if (before === undefined || (await changesLauncher(plan)))
    return !(await isOutOfDate(plan, 'launch.json'))
  const isDue = before.state === 'failed' || (await isOutOfDate(plan, 'pids/daemon'))
  if (isDue) await replaceDaemon(context, change)
  const first = await waitForOutcome(context, change)
  const isUpgraded = first.state === 'failed' && (await awaitRetry(context, change, status))
  const { state, fault = '', failure } = isUpgraded ? await waitForOutcome(context, change) : first
  if (state !== 'failed') return state !== 'restart'
  const lines = failure === undefined ? [] : detailLines(failure)
  if (lines.length > 0) context.out.result('why', { lines }, lines)
  if (revert !== null) {
    await revert()
    await replaceDaemon(context, change)
  }
  const files = revert === null ? `correct ${plan.file} or its env file` : 'nothing was changed'
  throw new OtaError('HEALTH_FAILED', printable(fault), {
    hint: `the app keeps its previous settings; ${files}`
  })
}

/** Whether one of the settings differs that the launcher reads only when it starts. */
async function changesLauncher({ home, file }: HomePlan): Promise<boolean> {
  const { config } = await readConfig({ file, named: false, env: {}, flags: {} })
  const text = await readFile(join(home, 'run', 'launch.json'), 'utf8').catch(() => '')
  const launched = json.parseOr(launchFile, text, () => null)
  if (launched === null) return true
  const { user, addresses, allowContainer, capabilities, own } = launched
  const found = [user?.name, addresses, allowContainer ?? [], capabilities ?? [], Boolean(own)]
  const wanted = [
    config.app.user,
    config.app.addresses,
    config.app.allowContainer,
    config.app.capabilities,
    hasSelfUpdate(config)
  ]
  return JSON.stringify(found) !== JSON.stringify(wanted)
}

/** As `systemctl reload` does, which a unit from an earlier version may not support. */
export async function replaceDaemon(
  context: CommandContext,
  change: SettingsChange
): Promise<void> {
  const run = join(change.plan.home, 'run')
  const daemon = () => runningPid(join(run, 'pids'), 'daemon')
  const [old, launcher] = [daemon(), runningPid(run, 'launcher.pid')]
  context.out.progress('reloading the settings', '')
  if (launcher !== null && old !== null) {
    process.kill(launcher, 'SIGUSR2')
    while (daemon() === old) await sleep(pollMs, undefined, { signal: context.signal })
  }
  const { configMistake } = await waitForDaemon(context, change)
  if (configMistake?.isReloaded === true) throw new OtaError('CONFIG_INVALID', configMistake.text)
}

/**
 * New settings may suit only a release that had failed with the old ones, as when it has renamed a
 * flag. The node tries that release again. Returns whether it has been installed.
 */
async function awaitRetry(
  context: CommandContext,
  unit: StartedUnit,
  before: NodeStatus | null
): Promise<boolean> {
  const { out, signal, timeoutMs } = context
  const failed = before?.quarantine.map(({ release }) => release) ?? []
  const untilMs = performance.now() + (timeoutMs ?? patienceMs)
  for (let activeMs = performance.now(); ; await sleep(pollMs, undefined, { signal })) {
    const { running, state, app, quarantine } = await waitForDaemon(context, unit)
    const retried = failed.filter((release) => !quarantine.some((one) => one.release === release))
    const isNew = retried.includes(running?.release ?? '')
    if (isNew && state !== 'cutover' && app?.health === 'well') return true
    const nowMs = performance.now()
    if (state !== 'idle' && state !== 'waiting') activeMs = nowMs
    if (retried.length === 0 || nowMs - activeMs > watchMs || nowMs > untilMs) return false
    out.progress('trying the failed release with the new settings', '')
  }
}

async function waitForOutcome(context: CommandContext, unit: StartedUnit): Promise<SettingsView> {
  const { out, signal, timeoutMs, flags } = context
  const untilMs = performance.now() + (timeoutMs ?? patienceMs)
  let servingMs: number | null = null
  for (; ; await sleep(pollMs, undefined, { signal })) {
    const status = await waitForDaemon(context, unit)
    const view = status.machine?.settings ?? { state: 'restart' }
    const nowMs = performance.now()
    const isWell = view.state === 'trial' && status.app?.health === 'well'
    servingMs = isWell ? (servingMs ?? nowMs) : null
    if (!['unknown', 'pending', 'trial'].includes(view.state)) return view
    if (servingMs !== null && (nowMs - servingMs >= watchMs || nowMs > untilMs)) return view
    if (flags.has('no-wait') && view.state !== 'unknown') return view
    if (nowMs > untilMs) {
      throw new OtaError('TIMEOUT', 'the app does not have the new settings yet', {
        hint: 'the node applies them as soon as it can; see: ota-node status'
      })
    }
    out.progress(isWell ? 'watching the new process' : 'handing over to the new settings', '')
  }
}
