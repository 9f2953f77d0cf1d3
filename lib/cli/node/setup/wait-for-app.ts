/** Follows a started service until its app serves, or the reason why it does not is known. */
import { setTimeout as sleep } from 'node:timers/promises'
import { OtaError, orNull } from '../../../core/base/errors.ts'
import { MINUTE, SECOND } from '../../../core/base/units.ts'
import { checkDht } from '../../../daemon/doctor/network-checks.ts'
import { printable } from '../../../daemon/status/failure-details.ts'
import { isServing, isStartingLate, type NodeStatus } from '../../../daemon/status/node-status.ts'
import { queryStatus } from '../../../daemon/systemd/readiness.ts'
import { isActive, journalTail } from '../../../daemon/systemd/service-manager.ts'
import type { Code } from '../../../core/base/error-codes.ts'
import { escapeText } from '../../../core/base/format-text.ts'
import { probeFault } from '../../../core/records/node-faults.ts'
import type { WhyView } from '../../../daemon/node/views/views.ts'
import type { CommandContext } from '../../shared/program.ts'
import { resolveHome, askDaemon } from '../paths.ts'
import { formatDownloadProgress } from '../views/download-progress.ts'
import { formatWhy, type NodeWhy } from '../views/why.ts'
import { describeAlarm } from '../views/alarms.ts'

const pollMs = 500
/** How long a result waits for the first attempt to reach the DHT. */
const dhtMs = MINUTE / 3
const daemonStartMs = MINUTE
const withoutProgressMs = 5 * MINUTE

export interface StartedUnit {
  readonly unit: string
  /** Wall time before the start. */
  readonly sinceMs: number
}

/** Resolves when the daemon answers. Otherwise prints the unit's log and throws `APP_DOWN`. */
export async function waitForDaemon(
  context: CommandContext,
  started: StartedUnit
): Promise<NodeStatus> {
  const untilMs = performance.now() + daemonStartMs
  for (;;) {
    const status = await queryStatus(resolveHome(context))
    if (status !== null) return status
    if (performance.now() > untilMs || !(await isActive(started.unit))) break
    await sleep(pollMs, undefined, { signal: context.signal })
  }
  throw await failedStart(context, started)
}

/** Prints the unit's log, and returns the error to throw. */
export async function failedStart(
  context: CommandContext,
  { unit, sinceMs }: StartedUnit
): Promise<OtaError> {
  const log = (await journalTail(unit, sinceMs)).map(printable)
  const lines = log.map((line) => `| ${line}`)
  context.out.result('journal', { lines: log }, lines)
  return new OtaError('APP_DOWN', `the service ${unit} did not start`, {
    hint: `remove the cause and run setup again; for the whole log, see: journalctl -u ${unit}`
  })
}

/** Returns the last status and a message. Throws after printing what blocks the app. */
export async function waitForApp(
  context: CommandContext,
  started: StartedUnit
): Promise<{ readonly status: NodeStatus; readonly message: string }> {
  const { out, signal, timeoutMs } = context
  const beginMs = performance.now()
  let last = { progress: '', atMs: beginMs }
  let hasWarned = false
  for (; ; await sleep(pollMs, undefined, { signal })) {
    const status = await waitForDaemon(context, started)
    const dht = checkDht(status)
    if (dht?.state === 'warn' && !hasWarned) out.warn(`${dht.text}; ${dht.next}`)
    hasWarned ||= dht?.state === 'warn'
    // Null if the daemon has just restarted.
    const why = await orNull(() => askDaemon<NodeWhy>(context, '/why/'))
    if (why === null) continue
    const state = judgeStart(status, why)
    const nowMs = performance.now()
    const progress = `${state.phase} ${status.fetch?.bytes}`
    if (progress !== last.progress) last = { progress, atMs: nowMs }
    const isExpired = timeoutMs !== null && nowMs - beginMs >= timeoutMs
    if (!isExpired && nowMs - last.atMs < patienceMs(state, timeoutMs !== null)) {
      out.progress(state.phase, status.fetch ? formatDownloadProgress(status.fetch) : '')
      continue
    }
    const isDhtUnknown = status.reachesDht === null && nowMs - beginMs < dhtMs
    if (isDhtUnknown && !isExpired) continue
    if (state.code === null) return { status, message: state.message }
    const causes = { ...why, failures: status.failures ?? [] }
    const lines = why.release === null ? [] : formatWhy(causes, { long: false })
    const text = lines.map((line) => out.completeHints(line))
    out.result('why', { lines }, text)
    const hint = state.hint ?? 'see: ota-node why'
    throw new OtaError(state.code, state.message, {
      hint: `${hint}; the service ${started.unit} keeps running`
    })
  }
}

/** `--timeout` replaces the limits of states that may still end by themselves. */
function patienceMs({ finalAfterMs, code }: StartState, hasTimeout: boolean): number {
  if (hasTimeout && (finalAfterMs === null || code === 'NO_PEERS')) return Infinity
  return finalAfterMs ?? withoutProgressMs
}

/** The state of a starting node. It becomes the result once it has lasted for `finalAfterMs`. */
interface StartState {
  /** What the node is doing, shown as progress. */
  readonly phase: string
  /** Null: only the overall timeout ends this state. */
  readonly finalAfterMs: number | null
  /** Null for a success. */
  readonly code: Code | null
  readonly message: string
  readonly hint?: string
}

const unknownCause = {
  text: 'found no peer',
  remedy:
    'another node, or the signer with ota-publish seed, must be online; allow outbound UDP, or pass --peers'
}

/** Conditions that only the operator lifts. */
const operatorConditions = ['level', 'hold', 'pin', 'consent']
/** A restart retries a failed release, and a peer sends releases after the trust. */
const settleMs = 5 * SECOND
const peerSearchMs = 90 * SECOND
/** A node moves out of a contested slot within ten seconds, and then restarts its daemon. */
const slotMs = 30 * SECOND

/** Decides from a node's status whether `setup` is finished. */
export function judgeStart(status: NodeStatus, why: WhyView): StartState {
  const { running, slot, worst, channel } = status
  const { sentence } = why
  const unknown = status.faults?.processes?.find(({ state }) => state === 'unknown')
  if (unknown !== undefined) {
    const message = `the release has no process "${escapeText(unknown.name)}"`
    const hint = 'run setup again with other --processes'
    return { ...failure('starting the app', 0, 'CONFIG_INVALID', message), hint }
  }
  const probe = probeFault(status.faults?.parts)
  if (running !== null && probe !== undefined) {
    // The app runs, so `setup` succeeds, with a warning.
    const message = `${escapeText(running.label) || 'the app'} is running, but cannot be probed`
    return { phase: 'starting the app', finalAfterMs: settleMs, code: null, message }
  }
  if (running !== null && isServing(status)) {
    const message = `${escapeText(running.label) || 'the app'} is serving`
    return slot?.state === 'doubled'
      ? { phase: 'claiming a slot', finalAfterMs: slotMs, code: null, message }
      : { phase: 'serving', finalAfterMs: 0, code: null, message }
  }
  if (running !== null && worst !== null && ['CRASH_LOOP', 'HEALTH_FAILED'].includes(worst)) {
    return failure('the app is failing', 6 * settleMs, worst, describeAlarm(worst))
  }
  if (running !== null)
    return failure('starting the app', null, 'TIMEOUT', 'the app is not healthy')
  if (isStartingLate(status)) {
    const hint =
      'it is left to finish; to follow it, run: ota-node logs -f; to start it again, run: ota-node restart'
    return {
      ...failure('the app is late', settleMs, 'APP_DOWN', 'the app did not start in time'),
      hint
    }
  }
  if (status.quarantine.some(({ release }) => release === why.release) && status.state === 'idle') {
    const hint =
      'the signers must release a fix, or correct the machine or settings and run setup again'
    return { ...failure('the app failed', settleMs, 'APP_DOWN', 'the app did not start'), hint }
  }
  if (status.state === 'waiting' && operatorConditions.includes(why.first ?? '')) {
    const hint = 'see: ota-node why; to approve the release, run: ota-node apply'
    return { ...failure('waiting for approval', settleMs, 'HELD', escapeText(sentence)), hint }
  }
  if (slot?.state === 'refused') {
    const hint = 'ask for a new invite, stop the service and run: ota-node reset-identity'
    const message = `the invite is not accepted: ${escapeText(slot.reason)}`
    return { ...failure('checking the invite', settleMs, 'NOT_ELIGIBLE', message), hint }
  }
  if (status.peers === 0 && status.fetch === null && ['idle', 'admitted'].includes(status.state)) {
    const { text, remedy: hint } = status.whyNoPeers ?? unknownCause
    return { ...failure('looking for peers', peerSearchMs, 'NO_PEERS', text), hint }
  }
  if (status.trust !== null && why.release === null && worst !== 'APP_DOWN') {
    const message = `channel ${channel} has no release yet; the node will install the first one`
    return { phase: 'looking for a release', finalAfterMs: 2 * settleMs, code: null, message }
  }
  return waitingState(status, why)
}

function waitingState({ state, fetch }: NodeStatus, { label, sentence }: WhyView): StartState {
  const message = `the app is not installed, ${escapeText(sentence)}`
  if (state === 'idle') {
    return failure('checking the release', peerSearchMs, 'NOT_ELIGIBLE', message)
  }
  const verb = fetch !== null || state === 'admitted' ? 'downloading' : 'starting'
  return failure(`${verb} ${escapeText(label)}`, null, 'TIMEOUT', message)
}

function failure(phase: string, afterMs: number | null, code: Code, message: string): StartState {
  return { phase, finalAfterMs: afterMs, code, message }
}
