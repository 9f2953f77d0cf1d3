import { compareOrder } from '../trust/state/release-order.ts'
import type { PreflightStore } from './preflight/preflight-store.ts'
import type { SetView } from './gossip-interface.ts'
import type { CensusStore } from './census/census-store.ts'
import { OVERHEAD_BYTES, type EvidenceUsage, type Evictable } from './evidence-budget.ts'
import type { RolloutEvidence } from './reports/rollout-evidence.ts'

export interface EvidenceStores {
  readonly rollouts: readonly RolloutEvidence[]
  readonly preflight: PreflightStore
  readonly censuses: readonly CensusStore[]
  /** Verdicts and role evidence. These are bounded by the number of keys and never evicted. */
  readonly permanent: readonly SetView[]
  /** The channel this node follows, or null to treat all channels alike. */
  readonly channel: string | null
}

/**
 * Measures the memory used by evidence and lists what may be evicted, in order: replaced records,
 * evidence on releases whose successor has reports, finished censuses, and reports on other
 * channels. Current evidence for this node's channel is never evicted.
 */
export function measureEvidence({
  rollouts,
  preflight,
  censuses,
  permanent,
  channel
}: EvidenceStores): EvidenceUsage {
  const ordered = rollouts.toSorted((a, b) => issuedMs(a) - issuedMs(b))
  const superseded = ordered.filter((evidence) =>
    ordered.some((other) => isSuperseded(evidence, other))
  )
  const otherChannels = ordered.filter(
    (evidence) => channel !== null && channelOf(evidence) !== channel
  )
  const preflightOf = (subset: readonly RolloutEvidence[]): readonly Evictable[] =>
    subset.flatMap(({ rollout }) => preflight.evictable(rollout.hex) ?? [])
  const reports = ordered.map((evidence) => evidence.reports())
  const all = [...reports, ...preflightOf(ordered), ...censuses]
  const permanentBytes = permanent.reduce(
    (sum, { count }) => sum + count * OVERHEAD_BYTES.rankedRecord,
    0
  )
  return {
    bytes: all.reduce((sum, { bytes }) => sum + bytes, permanentBytes),
    evictable: lazily([
      () => ordered.map((evidence) => evidence.replacedReports()),
      () => [...superseded.map((evidence) => evidence.reports()), ...preflightOf(superseded)],
      () => censuses.flatMap((store) => store.evictable()),
      () => otherChannels.map((evidence) => evidence.reports())
    ])
  }
}

/** Measures each group only when it is reached, as earlier evictions may have shrunk it. */
function* lazily(groups: readonly (() => readonly Evictable[])[]): Iterable<Evictable> {
  for (const group of groups) yield* group()
}

/** A channel has one live rollout, so reports on a later release supersede this one. */
function isSuperseded(evidence: RolloutEvidence, other: RolloutEvidence): boolean {
  const [release, next] = [evidence.rollout.known.body, other.rollout.known.body]
  return release.channel === next.channel && compareOrder(release, next) < 0 && other.isReported
}

function channelOf({ rollout }: RolloutEvidence): string {
  return rollout.known.body.channel
}

function issuedMs({ rollout }: RolloutEvidence): number {
  return rollout.known.body.head.issuedMs
}
