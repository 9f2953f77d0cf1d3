/** The list of problems for `ota-node status`: what the publisher's list says about this node. */
import { releaseFacts, type ChannelFacts, type NodeFacts } from '../../core/problems/facts.ts'
import { listProblems } from '../../core/problems/list.ts'
import type { Problem } from '../../core/problems/problem.ts'
import { changeFacts } from '../../core/problems/variables.ts'
import type { FleetView } from '../../core/variables/current.ts'
import type { StatusReport } from '../../core/records/status-report.ts'
import { releaseInService } from '../../core/rollout/outcome/in-service.ts'
import type { FleetKnowledge } from '../../core/rollout/outcome/outcome.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import type { StatusView, WhyView } from '../node/views/views.ts'

export function ownProblems(
  status: StatusView,
  report: StatusReport,
  fleet: FleetKnowledge & Pick<ChannelFacts, 'names'> & { readonly pool: Pick<FleetView, 'trials'> }
): readonly Problem[] {
  const { channel, node: key, running, rollout, observation, variables } = status
  const inService = releaseInService(fleet, channel)
  const node = {
    ...reportedFacts(key, report.name, report),
    rollout,
    ...(observation && { observation }),
    ...(variables && { variables }),
    release: running?.release ?? null
  }
  const facts: ChannelFacts = {
    channel,
    releases: releaseFacts(fleet.trustState, channel),
    rollout: rolloutFacts(status),
    // The node times how long it has been behind, and so needs no other estimate.
    inService: inService && { release: toZ32(inService.id), forMs: 0 },
    changes: changeFacts({ ...fleet, trials: fleet.pool.trials }, channel),
    nodes: [node],
    ...(fleet.names && { names: fleet.names })
  }
  return listProblems({ channels: [facts], isLocal: true })
}

export function reportedFacts(key: string, name: string, report: StatusReport): NodeFacts {
  const { kind, state, reason, running, target, rates, rollout, faults = {} } = report
  return {
    key,
    name,
    kind,
    state,
    reason,
    faults,
    ...(report.observation && { observation: report.observation }),
    release: running && toZ32(running),
    target: target && toZ32(target),
    rates: rates && { ...rates, release: toZ32(rates.release) },
    rollout: rollout && { release: toZ32(rollout.release) }
  }
}

export function rolloutFacts({ rollout, treatment, node }: StatusView): ChannelFacts['rollout'] {
  if (rollout === null) return null
  const { release, phase, stage, aborted = false, retrying = 0 } = rollout
  const hasEnded = phase === 'halted' || phase === 'completed'
  const hasFailedHere = treatment?.release === release && treatment.tries > 0
  return {
    release,
    stage,
    outcome: aborted ? 'aborted' : hasEnded ? phase : null,
    retrying: new Set(retrying > 0 && hasFailedHere ? [node] : [])
  }
}

/** The releases among these that a hint must not tell the operator to apply. */
export function refusedReleases(explained: readonly WhyView[]): readonly string[] {
  const refused = explained.filter(({ isApplyRefused }) => isApplyRefused === true)
  return [...new Set(refused.flatMap(({ release }) => release ?? []))]
}
