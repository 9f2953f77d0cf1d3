/** The kinds of evidence that halt a staged plan. */
import { PPM } from '../../base/units.ts'
import type { Bands } from '../../evidence/stage-bands.ts'
import type { Run } from '../decide/memory.ts'
import { evaluateGate, thresholds } from '../gate/evaluate.ts'
import { hasConfirmedFailures } from './confirmed-failures.ts'
import type { RolloutContext } from './context.ts'
import { hasRepeatedSilence } from './lost-canaries.ts'
import { countOnlineNodes } from './presence.ts'
import { hasFailedShadows } from './shadow-phase.ts'
import { hasFirstCommandFailed } from './solo-canary.ts'

/** Stages with at most this many treated nodes halt at the second failure. */
const failFastMax = 4

/** Whether the evidence calls for a halt. `confirmHalt` then checks that it is complete. */
export function hasHaltEvidence(context: RolloutContext, run: Run): boolean {
  const { input, facts } = context
  const { haltLg } = evaluateGate(input.pool.aggregate(facts.hex), facts.rollout)
  if (haltLg >= thresholds(facts.rollout).halt || hasConfirmedFailures(context)) return true
  if (hasFirstCommandFailed(context, run) || hasRepeatedSilence(context, run)) return true
  return failFast(context) || hasFailedEverywhere(context, run) || hasFailedShadows(context)
}

/**
 * Whether every node so far has failed, twice in total, and the stage has no other. The draw can
 * leave a first stage with too few nodes for the gate's test, whatever its expected size.
 */
function hasFailedEverywhere(context: RolloutContext, run: Run): boolean {
  const { input, facts } = context
  const { n, failed, stages } = input.pool.aggregate(facts.hex)
  if (facts.rollout.policy.gate.failFast === 'off' || n === 0 || failed < n) return false
  const online = countOnlineNodes(context, run, run.stage)
  if (online === null || (stages[run.stage]?.treated ?? 0) < online) return false
  return failedAttempts(context, () => true) >= 2
}

function failedAttempts(
  { input, facts }: RolloutContext,
  isCounted: (stage: number) => boolean
): number {
  return input.pool
    .reporters(facts.hex)
    .filter(({ arm, stage }) => arm === 'treated' && isCounted(stage))
    .reduce((sum, { live }) => sum + live.tries, 0)
}

/**
 * In tiny first stages, a second failed attempt is enough to halt. Controls are ignored because
 * they run the old version. In larger stages the rule would let the first reporters decide alone.
 */
function failFast(context: RolloutContext): boolean {
  const { policy, bands } = context.facts.rollout
  if (policy.gate.failFast === 'off') return false
  const isTiny = (stage: number) => isFailFastStage(bands, stage)
  return isTiny(1) && failedAttempts(context, isTiny) >= 2
}

function isFailFastStage({ list, nodes }: Bands, stage: number): boolean {
  const band = list[stage - 1]
  return (
    band !== undefined &&
    Math.min(band.maxTreated * PPM, nodes * band.widthPpm) <= failFastMax * PPM
  )
}
