import { unreachable } from '../../base/assert.ts'
import { equal } from '../../base/bytes.ts'
import { compareOrder } from '../../trust/belief/order.ts'
import { releaseOf } from '../../trust/belief/settle.ts'
import { isVotedDown } from '../assent/votes.ts'
import { isOld } from './completed.ts'
import type { ReleaseFacts } from './facts.ts'
import type { DecideInput } from './input.ts'
import type { Run } from './memory.ts'

/** Where the rollout of a release stands for this node. */
export type Status = 'new' | 'open' | 'resumed' | 'completed' | 'halted' | 'ended'

/** Own evidence first, then the majority of verdicts; a refusal stands above both. */
export function statusOf(input: DecideInput, facts: ReleaseFacts): Status {
  if (facts.aborted || facts.superseded) return 'ended'
  const run = input.memory.runs[facts.hex]
  if (run !== undefined) {
    const status = statusOfRun(run, facts.rollout.resume)
    // a vote that is lost ends it before it began; late news of votes may still open it
    const isWaiting = status === 'open' && run.phase === 'waiting'
    return isWaiting && isVotedDown(input, facts.hex, facts.rollout.policy) ? 'ended' : status
  }
  const { running } = input.node
  // the first release of a network has nothing to be compared with, and no rollout
  if (facts.first && (running === null || equal(running, facts.id))) return 'completed'
  const reading = input.pool.verdicts(facts.hex)
  if (reading.tag === 'completed') return 'completed'
  if (reading.tag === 'halted') return 'halted'
  return input.pool.isOpen && isOld(facts.known, input.nowMs) ? 'completed' : 'new'
}

function statusOfRun(run: Run, resume: number): Status {
  if (resume > run.resume && run.phase !== 'completed') return 'resumed'
  switch (run.phase) {
    case 'completed':
      return 'completed'
    case 'halted':
      return 'halted'
    case 'ended':
      return 'ended'
    case 'waiting':
    case 'shadow':
    case 'filling':
    case 'baking':
    case 'hold':
    case 'pending-halt':
    case 'stalled':
      return 'open'
    default:
      return unreachable(run.phase)
  }
}

/**
 * The one live rollout of the channel, or null. A newer release waits until the live one has ended;
 * then the highest waiting one starts and the lower ones are passed over for ever (S69).
 */
export function liveOf(input: DecideInput, releases: readonly ReleaseFacts[]): ReleaseFacts | null {
  const top = releases.findLast(({ hex }) => input.memory.runs[hex] !== undefined)
  const status = top === undefined ? 'new' : statusOf(input, top)
  const held = status === 'open' || status === 'resumed' ? top : undefined
  if (held !== undefined && !isIdle(input, held)) return held
  const candidates = releases.filter(
    (facts) => facts.equals === 0 && isAbove(input, facts, top) && statusOf(input, facts) === 'new'
  )
  // who was away finds the fleet at one that others have begun, not at the newest
  const begun = candidates.find(
    ({ hex }) => input.pool.fold(hex).n > 0 || input.pool.verdicts(hex).voters > 0
  )
  return begun ?? candidates[candidates.length - 1] ?? held ?? null
}

/**
 * Nobody starts a release after its `end`, or one that only tells: it is measured on until there is
 * a newer one, which need not wait.
 */
function isIdle({ nowMs }: DecideInput, { rollout }: ReleaseFacts): boolean {
  const { time, how } = rollout.policy
  return how.level === 'notify' || (time.endAtMs > 0 && nowMs >= time.endAtMs)
}

/** Releases that wait behind the live one. */
export function queuedBehind(
  input: DecideInput,
  releases: readonly ReleaseFacts[],
  live: ReleaseFacts | null
): readonly ReleaseFacts[] {
  if (live === null) return []
  return releases.filter(
    (facts) =>
      compareOrder(facts.known.body, live.known.body) > 0 && statusOf(input, facts) === 'new'
  )
}

function isAbove(input: DecideInput, facts: ReleaseFacts, top: ReleaseFacts | undefined): boolean {
  if (top !== undefined) return compareOrder(facts.known.body, top.known.body) > 0
  const { running } = input.node
  const known = running === null ? null : releaseOf(input.believed, running)
  return known === null || compareOrder(facts.known.body, known.body) >= 0
}

/** Whether a release is newer than what runs here: order never falls (S41). */
export function isNewer(input: DecideInput, facts: ReleaseFacts): boolean {
  const { running } = input.node
  if (running === null) return true
  const known = releaseOf(input.believed, running)
  return known === null || compareOrder(facts.known.body, known.body) > 0
}

/**
 * Whether something newer than this release runs here already: taken by hand, before the rollout of
 * this one had ended. Such a node belongs to neither side of the comparison.
 */
export function isPast({ node, believed }: DecideInput, { known }: ReleaseFacts): boolean {
  const running = node.running === null ? null : releaseOf(believed, node.running)
  return running !== null && compareOrder(running.body, known.body) > 0
}
