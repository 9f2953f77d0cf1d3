/**
 * Chooses the release for a node that runs none. That is normally the release in service, the newest whose
 * rollout has completed, or a newer one if it cannot be fetched or started.
 */
import { equal } from '../../base/bytes.ts'
import { expectedDuration } from '../plan/duration.ts'
import { authorityCheckInput } from '../progress/context.ts'
import { presenceIntervalMs, missedPresenceMax } from '../state/members.ts'
import { passesReleaseChecks } from '../approval/authority-checks.ts'
import { wasInService } from '../outcome/in-service.ts'
import { includesId, type DecideInput } from '../state/input.ts'
import { firstStepTo } from '../eligibility/intermediate-release.ts'
import { isCandidateRelease, isMeantForNode } from '../eligibility/operator-conditions.ts'
import type { DecisionState } from './release-action.ts'
import { hasFilesOf, type ReleaseFacts } from '../state/release-facts.ts'
import { rolloutStatus } from '../outcome/outcome.ts'
import { networkRules } from '../../evidence/modes.ts'

/**
 * The release to install, or the release whose unmet conditions explain the wait. If no release is
 * known to be in service, this is the newest release that was not stopped. A local failure never
 * leads to an older release, which might not work with today's data.
 */
export function firstRelease(state: DecisionState): ReleaseFacts | null {
  const { input } = state.builder
  const meant = state.releases.filter((facts) => isMeantForNode(input, facts))
  const checkInput = authorityCheckInput(input)
  const isPermitted = (facts: ReleaseFacts): boolean =>
    passesReleaseChecks(checkInput, facts) && isCandidateRelease(input, facts)
  const proven = meant.filter((facts) => isProven(state, facts))
  const unstopped = meant.filter(
    (facts) => !['halted', 'ended'].includes(rolloutStatus(input, facts))
  )
  const permitted = meant.filter(
    (facts) => (proven.includes(facts) || unstopped.includes(facts)) && isPermitted(facts)
  )
  const wanted = afterRollback(input, meant, proven.at(-1)) ?? permitted.at(-1) ?? unstopped.at(-1)
  if (wanted === undefined) return null
  const step = firstStepTo(input, wanted, proven.filter(isPermitted))
  if (step !== null) return step
  const index = meant.indexOf(wanted)
  const newer = permitted.filter((facts) => meant.indexOf(facts) > index)
  const imported = permitted.findLast(({ id }) => includesId(id, input.node.sources?.stored))
  // An import is the operator's choice. It may be older only if there is no peer to ask.
  const isChosen = imported !== undefined && (newer.includes(imported) || input.network.peers === 0)
  if (isChosen && !hasFailed(input, imported)) return imported
  const hasStartFailed = input.node.sources?.hasStartFailed === true
  // Nodes repeat their presence only during a rollout. Once the newest has stopped, silence says nothing.
  const isQuiet = hasStartFailed && unstopped.at(-1) !== meant.at(-1)
  const silenceMs = isQuiet ? Infinity : missedPresenceMax * presenceIntervalMs
  // A node that runs the release can supply it, and will try any newer one in its rollout.
  if (isServed(input, wanted, silenceMs)) return wanted
  // Seeders keep only recent releases, and a fleet in which no node works needs the newest fix.
  const others = hasStartFailed ? newer.slice(-1) : newer
  return leastRecentlyFailed(input, isPermitted(wanted) ? [wanted, ...others] : others) ?? wanted
}

/** A rollback withdraws the release in service at once, and returns to files that have worked. */
function afterRollback(
  input: DecideInput,
  releases: readonly ReleaseFacts[],
  inService: ReleaseFacts | undefined
): ReleaseFacts | undefined {
  if (inService === undefined) return undefined
  const end = releases.indexOf(inService) + 1
  const rollback = releases
    .slice(end)
    .findLast(
      ({ known, hex, aborted, equals }) =>
        known.body.supersedes !== null &&
        releases.slice(0, end).some((earlier) => hasFilesOf(known, earlier.known)) &&
        !aborted &&
        equals === 0 &&
        input.memory.runs[hex]?.phase !== 'halted'
    )
  return rollback ?? inService
}

/** The first release has had no rollout, so being first proves nothing among members. */
function isProven(state: DecisionState, facts: ReleaseFacts): boolean {
  const { input } = state.builder
  const status = rolloutStatus(input, facts)
  if (facts.aborted || status === 'halted') return false
  const isTrivial = facts.first && networkRules(input.pool).trustsReports
  if (status === 'completed' && !isTrivial) return true
  return wasInService(input, facts) || hasWaitedWithoutFailure(state, facts)
}

/**
 * Subscribers that only fetch never report, so an open network of them completes no rollout. They
 * take a release once its plan and `openHold` have passed without a failure.
 */
function hasWaitedWithoutFailure({ builder, wakeup }: DecisionState, facts: ReleaseFacts): boolean {
  const { hex, rollout } = facts
  if (facts.aborted || facts.superseded) return false
  const { pool } = builder.input
  const run = builder.getRun(hex)
  if (networkRules(pool).trustsReports || run === null || run.stage === 0) return false
  if (pool.reporters(hex).some(({ result }) => result.failures > 0)) return false
  if (rollout.rules.isIntermittent && pool.aggregate(hex).held > 0) return false
  const { policy } = rollout
  return wakeup.reached(
    run.seenMs + expectedDuration(policy).withoutTrafficMs + policy.gate.openBlockMs
  )
}

/** Whether the release runs on a node that has neither left nor been silent for `silenceMs`. */
function isServed(
  { network, pool, nowMs }: DecideInput,
  { hex }: ReleaseFacts,
  silenceMs: number
): boolean {
  return (
    network.peers > 0 &&
    [...pool.presence.values()].some(
      ({ running, state, heardMs }) =>
        state !== 'left' && hex.startsWith(running) && nowMs < heardMs + silenceMs
    )
  )
}

function hasFailed({ node }: DecideInput, { id }: ReleaseFacts): boolean {
  return includesId(id, node.sources?.failed)
}

/** Of equals, the first release wins and then the newest. */
function leastRecentlyFailed(
  { node }: DecideInput,
  releases: readonly ReleaseFacts[]
): ReleaseFacts | undefined {
  const order = (facts: ReleaseFacts): number =>
    node.sources?.failed.findIndex((id) => equal(id, facts.id)) ?? -1
  const [first, ...newer] = releases
  return (
    first && newer.reduceRight((best, facts) => (order(facts) < order(best) ? facts : best), first)
  )
}
