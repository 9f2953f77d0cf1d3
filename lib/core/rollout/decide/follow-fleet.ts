/** Aligns a node's runs with the fleet's, after it was new, offline or cut off. */
import { inServiceOf } from '../../records/authority/in-service-extension.ts'
import { isPaced } from '../../records/authority/pace-extension.ts'
import { isWatched } from '../stages/confirmed-failures.ts'
import {
  haltStageOf,
  isSettled,
  newRun,
  type NextWakeup,
  type RolloutContext
} from '../stages/context.ts'
import type { DecisionBuilder } from './decision-builder.ts'
import {
  knownOutcome,
  survivingOutcome,
  type Outcome,
  releaseInService,
  namedOutcome,
  followersOf
} from './in-service.ts'
import type { Run } from './memory.ts'
import type { ReleaseFacts } from './release-facts.ts'
import {
  fleetRelease,
  isNewer,
  newestBegun,
  rolloutStatus,
  runsNewerRelease
} from './release-queue.ts'
import { SECOND } from '../../base/units.ts'
import type { DecideInput } from './input.ts'
import { isShortLived } from './short-lived.ts'
import { isCensusOver, isGone, isOffline, livenessOf } from '../stages/liveness.ts'
import { channelMembers } from '../stages/channel-members.ts'
import { noRelease } from '../../evidence/census/census-set.ts'
import { equal } from '../../base/bytes.ts'

/** A larger fleet is not told the outcome of a staged plan by fewer nodes than this. */
const stagedVotersMin = 16

const askMs = 30 * SECOND

/** Statements arrive before the verdicts on them, so an empty node syncs before it picks a release. */
export function hasAskedPeers(
  { network, pool, self, nowMs }: DecideInput,
  releases: readonly ReleaseFacts[],
  wakeup: NextWakeup
): boolean {
  const { peers, changedMs } = network
  if (peers === 0 || changedMs === undefined || pool.isOpen || isShortLived(self)) return true
  // Statements arrive in any order.
  const named = releases.slice(-1).flatMap(({ known }) => inServiceOf(known.body).completed)
  const isComplete =
    network.lacksStatements?.() !== true &&
    named.every((id) => releases.some((facts) => equal(facts.id, id)))
  const isNewChannel = releases.length < 2 && releases.every(({ known }) => known.body.seq === 1)
  if ((isComplete && isNewChannel) || wakeup.reached(changedMs + askMs)) return true
  if (isComplete && network.settledSince(changedMs, { anyPeer: true })) return true
  return wakeup.reached(nowMs + SECOND)
}

export function followFleet(
  builder: DecisionBuilder,
  releases: readonly ReleaseFacts[],
  wakeup: NextWakeup
): void {
  // In an open network anyone can report, so a report on a newer release ends no rollout (S61).
  const begun = builder.input.pool.isOpen ? -1 : newestBegun(builder.input, releases)
  const { nowMs, node, self } = builder.input
  const inService = node.running === null ? releaseInService(builder.input, self.channel) : null
  const oldest = inService === null ? 0 : releases.indexOf(inService)
  releases.forEach((facts, index) => {
    const context = { input: builder.input, facts, wakeup }
    const run = builder.getRun(facts.hex)
    if (run !== null && run.resume !== facts.rollout.resume) return
    const outcome = outcomeToAdopt(context, run, {
      isPast: index < begun,
      isRelevant: index >= oldest
    })
    if (outcome !== null) {
      builder.setRun(facts.hex, {
        ...(run ?? newRun(facts.rollout.resume, nowMs)),
        phase: outcome,
        haltStage: outcome === 'halted' ? haltStageOf(context) : null,
        isCatchingUp: run?.phase !== 'completed' || run.isCatchingUp,
        learnedMs: nowMs
      })
    } else if (run === null) {
      // Nodes that install the first release have no rollout in which to confirm it.
      const isOnly = facts.first && releases.length === 1 && !builder.input.pool.isOpen
      if (isOnly && !isNewer(builder.input, facts) && node.busy === null) {
        const first = newRun(facts.rollout.resume, nowMs)
        builder.setRun(facts.hex, {
          ...first,
          phase: 'completed',
          isCatchingUp: true,
          learnedMs: 0
        })
      }
    } else if (index < begun && isOpen(run) && run.phase !== 'pending-halt') {
      // A pending halt is confirmed first, because only that rolls the canaries back.
      builder.setRun(facts.hex, { ...run, phase: 'ended' })
    }
  })
  // A release that this node picked before it had heard from the others may only be queued.
  const started = releases.findLastIndex(
    ({ hex }) => (builder.getRun(hex)?.phase ?? 'waiting') !== 'waiting'
  )
  const followed = fleetRelease(builder.input, releases, started)
  if (followed === null || builder.getRun(followed.hex) !== null) return
  for (const { hex } of releases.slice(releases.indexOf(followed) + 1)) builder.dropRun(hex)
}

function isOpen({ phase }: Run): boolean {
  return phase !== 'completed' && phase !== 'halted' && phase !== 'ended'
}

/** `isPast`: the fleet has begun a newer release. `isRelevant`: none that is newer is in service. */
function outcomeToAdopt(
  context: RolloutContext,
  run: Run | null,
  { isPast, isRelevant }: { readonly isPast: boolean; readonly isRelevant: boolean }
): Outcome | null {
  const { input, facts } = context
  if (run?.phase === 'halted' || run?.phase === 'pending-halt') return null
  if (input.node.running === null && run?.phase !== 'completed')
    return facts.first || !isRelevant ? null : knownOutcome(input, facts)
  if (runsNewerRelease(input, facts) && (run === null || !isOpen(run))) return null
  if (facts.first && run === null) return null
  const outcome = survivingOutcome(input, facts)
  const { bands, policy } = facts.rollout
  if (run?.phase === 'completed') {
    const mayHalt = bands.small && isPaced(policy) && isWatched(context, run)
    return outcome === 'halted' && mayHalt ? outcome : null
  }
  if (outcome === null) {
    // A revocation needs only an enrol key, which must not be able to widen a rollout.
    const named = namedOutcome(facts, input.trustState.releases)
    return named ?? (run !== null && isInstalledEverywhere(context, run) ? 'completed' : null)
  }
  if (outcome === 'halted' && bands.small) return outcome
  const voters = input.pool.finalVerdicts(facts.hex)[outcome]
  const nodes = Math.min(bands.nodes, input.pool.census(input.nowMs).nodes)
  if (!bands.small && voters.length < Math.min(stagedVotersMin, Math.floor(nodes / 4))) return null
  if (isPast || run?.phase === 'ended') return outcome
  // Until it has synced, the node does not know who else still follows the rollout.
  if (run === null || rolloutStatus(input, facts) !== 'open' || !isSettled(context, run.seenMs))
    return null
  // A node decides from its own evidence (S105), unless that is lost or nobody is left to add to it.
  const isLast =
    input.pool.presence.size > 0 &&
    followersOf(input, facts).every(({ key }) => equal(key, input.self.nodeKey))
  const lacksEvidence =
    run.phase === 'waiting' ||
    run.phase === 'stalled' ||
    run.isCatchingUp ||
    input.pool.aggregate(facts.hex).n === 0
  return lacksEvidence || isLast ? outcome : null
}

/** Servers that found no release in service install the newest, and then none is left to report. */
function isInstalledEverywhere(context: RolloutContext, run: Run): boolean {
  const { input, facts } = context
  const { presence } = input.pool
  if (!isOpen(run) || run.phase === 'waiting' || presence.size === 0) return false
  const reporters = input.pool.reporters(facts.hex).filter(({ arm }) => arm === 'treated')
  if (reporters.some((node) => node.live.tries > 0 || !isGone(livenessOf(context, run, node))))
    return false
  const running = channelMembers(input, facts.rollout)
    .filter((member) => !isOffline(context, run, member))
    .map(({ hex }) => presence.get(hex)?.running)
  const runsIt = (prefix: string | undefined): boolean => facts.hex.startsWith(prefix ?? '-')
  if (!running.some(runsIt) || !running.every((prefix) => runsIt(prefix) || prefix === noRelease))
    return false
  return isCensusOver(context, run) && isSettled(context, run.startMs)
}
