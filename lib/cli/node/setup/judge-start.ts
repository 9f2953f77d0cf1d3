/** Decides from a node's status whether `setup` is finished. */
import type { Code } from '../../../core/base/error-codes.ts'
import { escapeText } from '../../../core/base/format-text.ts'
import { SECOND } from '../../../core/base/units.ts'
import { isServing } from '../../../daemon/status/app-state.ts'
import type { NodeStatus } from '../../../daemon/status/node-status.ts'
import type { WhyView } from '../../../daemon/node/status/views.ts'
import { describeAlarm } from '../views/alarms.ts'

/** The state of a starting node. It becomes the result once it has lasted for `finalAfterMs`. */
export interface StartState {
  /** What the node is doing, shown as progress. */
  readonly phase: string
  /** Null: only the overall timeout ends this state. */
  readonly finalAfterMs: number | null
  /** Null for a success. */
  readonly code: Code | null
  readonly message: string
  readonly hint?: string
}

/** Conditions that only the operator lifts. */
const operatorConditions = ['level', 'hold', 'pin', 'consent']
/** A restart retries a failed release, and a peer sends releases after the trust. */
const settleMs = 5 * SECOND
const peerSearchMs = 90 * SECOND
/** A node moves out of a contested slot within ten seconds, and then restarts its daemon. */
const slotMs = 30 * SECOND

export function judgeStart(status: NodeStatus, why: WhyView): StartState {
  const { running, slot, worst, channel } = status
  const { sentence } = why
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
  if (status.quarantine.some(({ release }) => release === why.release) && status.state === 'idle') {
    const hint = 'release a fix, or correct the machine or settings and run setup again'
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
    const hint =
      'another node, or the signer with ota-publish seed, must be online; allow outbound UDP, or pass --peers'
    return { ...failure('looking for peers', peerSearchMs, 'NO_PEERS', 'found no peer'), hint }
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
