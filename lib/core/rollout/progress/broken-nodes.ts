/**
 * Finds the nodes that a bad release has left broken. The next release starts on them, but a pass
 * there is measured against a broken version, and so says little about the healthy nodes.
 */
import { cached, once } from '../../base/memoize.ts'
import {
  dataFormatOf,
  preventsReturn,
  readsSchema,
  schemaReaderOf
} from '../../records/authority/data-format.ts'
import type { Release } from '../../records/authority/release.ts'
import { wasInService } from '../outcome/in-service.ts'
import { outcomeOf, type FleetKnowledge } from '../outcome/outcome.ts'
import { channelReleases, type ReleaseFacts } from '../state/release-facts.ts'
import { countResults } from '../../grounds/tally.ts'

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
  const failures = once(() => failedConversions(fleet, earlier))
  const stopped = new Map<string, ReleaseFacts | null>()
  const findStopped = (running: string): ReleaseFacts | null => {
    const facts = earlier.find(({ hex }) => hex.startsWith(running))
    return facts && (facts.aborted || outcomeOf('known', fleet, facts) === 'halted') ? facts : null
  }
  return ({ hex, running }) =>
    cached(stopped, running, () => findStopped(running)) ??
    failures().findLast(({ nodes }) => nodes.has(hex))?.facts ??
    null
}

/** The one-way releases since the release in service, each with the nodes on which it has failed. */
function failedConversions(fleet: FleetKnowledge, earlier: readonly ReleaseFacts[]) {
  if (!earlier.some(({ known }) => dataFormatOf(known.body)?.isOneWay === true)) return []
  const served = earlier.findLastIndex((facts) => !facts.aborted && wasInService(fleet, facts))
  const inService = earlier[Math.max(0, served)]
  const format = inService === undefined ? null : dataFormatOf(inService.known.body)
  return earlier
    .slice(served + 1)
    .filter(({ known }) => preventsReturn(dataFormatOf(known.body), format))
    .map((facts) => ({ facts, nodes: new Set(failedNodes(fleet, facts)) }))
}

function failedNodes({ pool }: FleetKnowledge, { hex }: ReleaseFacts): readonly string[] {
  return countResults(pool.reporters(hex)).everFailed.map((node) => node.hex)
}

/** `findBadReleases` for the releases of the channel that precede `facts`. */
export function badReleasesBefore(
  fleet: FleetKnowledge,
  facts: ReleaseFacts
): (node: RunningNode) => ReleaseFacts | null {
  const releases = channelReleases(fleet.trustState, facts.known.body.channel)
  const index = releases.findIndex(({ hex }) => hex === facts.hex)
  return findBadReleases(fleet, releases.slice(0, Math.max(0, index)))
}

/** Returns a function that tells whether a node is broken in the rollout of `facts`. */
export function findBrokenNodes(
  fleet: FleetKnowledge,
  facts: ReleaseFacts
): (node: RunningNode) => boolean {
  const badReleaseOf = badReleasesBefore(fleet, facts)
  return (node) => runsNamedRelease(facts, node) || badReleaseOf(node) !== null
}

/** Whether the node runs the release that `facts` fixes or rolls back. Older nodes know only that. */
export function runsNamedRelease({ repairs }: ReleaseFacts, { running }: RunningNode): boolean {
  return repairs?.startsWith(running) === true
}

/** Whether a release can take over the data that the bad one may have left. */
export function helpsNodesOf(release: Release, bad: Release): boolean {
  const format = dataFormatOf(bad)
  return format?.isOneWay !== true || readsSchema(schemaReaderOf(release), format.schema) === true
}
