/**
 * Finds the nodes that a bad release has left broken. The next release starts on them, but a pass
 * there is measured against a broken version, and so says little about the healthy nodes.
 */
import { isAtLeast } from '../../base/parse.ts'
import { cached } from '../../base/once.ts'
import type { Reporter } from '../../evidence/reports/reporter.ts'
import type { Rollout } from '../../evidence/rollouts.ts'
import { populationOf } from '../../evidence/stage-plan.ts'
import { dataFormatOf, oneWaySince, preventsReturn } from '../../records/authority/data-format.ts'
import type { Release } from '../../records/authority/release.ts'
import { wasInService } from '../outcome/in-service.ts'
import { outcomeOf, type FleetKnowledge } from '../outcome/outcome.ts'
import { channelReleases, type ReleaseFacts } from '../state/release-facts.ts'

export interface RunningNode {
  /** Its key. */
  readonly hex: string
  /** The hex id of the release that it runs, or the start of that. */
  readonly running: string
}

/**
 * Returns a function that finds the bad one among the `earlier` releases which a node is left with.
 * The node runs it although it was halted or aborted, or it has failed there and may have converted
 * the data.
 */
export function findBadReleases(
  fleet: FleetKnowledge,
  earlier: readonly ReleaseFacts[]
): (node: RunningNode) => ReleaseFacts | null {
  const served = earlier.findLastIndex((facts) => !facts.aborted && wasInService(fleet, facts))
  const inService = earlier[Math.max(0, served)]
  const format = inService === undefined ? null : dataFormatOf(inService.known.body)
  const failures = earlier
    .slice(served + 1)
    .filter(({ known }) => preventsReturn(dataFormatOf(known.body), format))
    .map((facts) => ({ facts, nodes: new Set(failedNodes(fleet, facts)) }))
  const stopped = new Map<string, ReleaseFacts | null>()
  const findStopped = (running: string): ReleaseFacts | null => {
    const facts = earlier.find(({ hex }) => hex.startsWith(running))
    return facts && (facts.aborted || outcomeOf('known', fleet, facts) === 'halted') ? facts : null
  }
  return ({ hex, running }) =>
    cached(stopped, running, () => findStopped(running)) ??
    failures.findLast(({ nodes }) => nodes.has(hex))?.facts ??
    null
}

function failedNodes({ pool }: FleetKnowledge, { hex }: ReleaseFacts): readonly string[] {
  const reporters = pool.reporters(hex)
  return reporters.filter(({ arm, live }) => arm === 'canary' && live.tries > 0).map((n) => n.hex)
}

/** Returns a function that tells whether a node goes first in the rollout of `facts`. */
export function findBrokenNodes(
  fleet: FleetKnowledge,
  facts: ReleaseFacts
): (node: RunningNode) => boolean {
  const isNamed = ({ running }: RunningNode): boolean => facts.repairs?.startsWith(running) === true
  if (!excludesOlderNodes(facts.known.body)) return isNamed
  const releases = channelReleases(fleet.trustState, facts.known.body.channel)
  const earlier = releases.slice(
    0,
    Math.max(
      0,
      releases.findIndex(({ hex }) => hex === facts.hex)
    )
  )
  const badReleaseOf = findBadReleases(fleet, earlier)
  return (node) => isNamed(node) || badReleaseOf(node) !== null
}

/**
 * Older nodes know only the release that the statement names. Nodes with two different orders would
 * wait for each other, so the others count only if no older node can install the release.
 */
export function excludesOlderNodes({ policy }: Pick<Release, 'policy'>): boolean {
  return isAtLeast(policy.targeting.requires.daemon.replace(/^>=\s*/, ''), oneWaySince)
}

/** Whether the reporter was broken before it took the release. */
export function wasBroken({ known }: Rollout, { stratum }: Pick<Reporter, 'stratum'>): boolean {
  // In a release for older nodes too, a node on a superseded release reports the same stratum.
  const isUnambiguous = known.body.supersedes === null || excludesOlderNodes(known.body)
  return populationOf(stratum) === 1 || ((stratum & 0x0f) === 3 && isUnambiguous)
}
