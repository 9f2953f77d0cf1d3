/** Determines which nodes a rollout waits for, and whether a newer release should wait with it. */
import { isWithdrawn, type Reporter } from '../../evidence/reports/reporter.ts'
import { checkpointsInBake } from '../../evidence/reports/rollout-evidence.ts'
import type { Run } from '../decide/memory.ts'
import type { ReleaseFacts } from '../decide/release-facts.ts'
import { bandAt, type RolloutContext } from './context.ts'
import { nodeNames } from './node-names.ts'
import { finalReportsAwaited, reportDueMs, smallPlanProgress } from './small-plan-progress.ts'
import { hasMissedTurn } from './small-plan-queue.ts'

/** Up to this fleet size a single failure is a reason to publish a fix, not background noise. */
const singleFailureNodesMax = 200

/**
 * Whether the rollout has failed or cannot finish, so that a queued release replaces it. A pending
 * halt is confirmed first, because only that rolls the canaries back.
 */
export function yieldsTo(
  context: RolloutContext,
  run: Run,
  queued: readonly ReleaseFacts[]
): boolean {
  const { input, facts } = context
  if (queued.length === 0) return false
  if (run.phase === 'stalled') return true
  if (run.phase !== 'filling' && run.phase !== 'baking' && run.phase !== 'hold') return false
  const { bands } = facts.rollout
  const treated = input.pool.reporters(facts.hex).filter(({ arm }) => arm === 'treated')
  const failures = treated.filter(({ live }) => live.tries > 0)
  // Peers may have moved on before a retry succeeded.
  const hasBegun = queued.some(({ hex }) => input.pool.fold(hex).n > 0)
  const hasFailed = failures.some(({ live }) => hasBegun || live.result === 'fail' || live.seq < 2)
  if (hasFailed && (bands.small || bands.nodes <= singleFailureNodesMax)) return true
  if (treated.length > 0 && treated.every(isWithdrawn)) return true
  if (run.stood) return false
  if (bands.small) return run.phase === 'hold' || isSmallPlanIdle(context, run)
  const isSilent = () => input.pool.fold(facts.hex).silence(input.nowMs).treated > 0
  return run.phase === 'hold' && (run.held || isSilent())
}

/** Whether every node has had its turn and no further report is expected. */
function isSmallPlanIdle(context: RolloutContext, run: Run): boolean {
  const { wakeup } = context
  const progress = smallPlanProgress(context, run)
  const { inFlight, required, waiting, good } = progress
  const awaited = good.length > 0 ? required : waiting
  return (
    inFlight.length === 0 &&
    awaited.every(({ hex }) => hasMissedTurn(context, run, hex)) &&
    finalReportsAwaited(context, progress).every(({ receivedMs }) =>
      wakeup.reached(receivedMs + reportDueMs(context, 2))
    ) &&
    // An empty queue at the start only means that the census is incomplete.
    (progress.members > 0 || wakeup.reached(run.startMs + reportDueMs(context, 1)))
  )
}

/** Names the nodes that an open rollout is waiting for, or returns null. */
export function describeAwaited(context: RolloutContext, run: Run): string | null {
  if (run.phase !== 'filling' && run.phase !== 'baking' && run.phase !== 'hold') return null
  const describe = (nodes: Parameters<typeof nodeNames>[1], action: string): string | null =>
    nodes.length === 0 ? null : `waiting for ${nodeNames(context.input, nodes)} to ${action}`
  if (!context.facts.rollout.bands.small) return describe(stillBaking(context, run), 'report')
  const progress = smallPlanProgress(context, run)
  const { retrying, inFlight, required, waiting, silent, withdrawn, free } = progress
  return (
    describe(retrying, 'retry') ??
    describe(inFlight, 'report') ??
    describe(
      required.length > 0 && run.phase !== 'hold' ? waiting.slice(0, free) : [],
      'upgrade'
    ) ??
    describe([...silent, ...finalReportsAwaited(context, progress)], 'report') ??
    describe(withdrawn, 'recover from a host fault') ??
    describe(waiting, 'upgrade')
  )
}

function stillBaking(context: RolloutContext, run: Run): readonly Reporter[] {
  const { input, facts } = context
  const lastSeq = checkpointsInBake(facts.rollout, bandAt(context, run.stage)?.bakeMs ?? 0)
  return input.pool
    .reporters(facts.hex)
    .filter(({ arm, stage }) => arm === 'treated' && stage === run.stage)
    .filter(({ live }) => live.result !== 'fail' && live.seq < lastSeq)
    .filter((reporter) => !isWithdrawn(reporter))
}
