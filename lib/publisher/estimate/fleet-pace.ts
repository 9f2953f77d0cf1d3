/** Sums up what the nodes have reported about the things that set the pace of a rollout. */
import { medianBy } from '../../core/base/collections.ts'
import { formatDuration } from '../../core/base/quantities.ts'
import { HOUR, MINUTE, SECOND } from '../../core/base/units.ts'
import { workChecksOf } from '../../core/records/authority/pace-extension.ts'
import type { Policy } from '../../core/records/authority/policy.ts'
import type { RisePace } from '../../core/records/node-pace.ts'
import type { Traffic } from '../../core/rollout/plan/duration.ts'
import type { NodeRow } from '../fleet/types.ts'

export interface FleetPace {
  /** Null unless all nodes that are online have reported theirs. */
  readonly traffic: Traffic | null
  /** How long a node needs from its turn until the new version serves. */
  readonly handoverMs: number
  /** The reading whose rises each node awaits. It is `unknown` if there may be one. */
  readonly rises: RisePace | 'unknown' | null
  /** Set if most nodes are programs that embed the library. The gap is null if they record no metrics. */
  readonly programs: { readonly readingGapMs: number | null } | null
}

export const unknownPace: FleetPace = { traffic: null, handoverMs: 0, rises: null, programs: null }

export type PacedNode = Pick<NodeRow, 'state'> & Partial<Pick<NodeRow, 'kind' | 'pace'>>

/** A program downloads a release only in its turn. */
const programHandoverMs = 15 * SECOND

/** Medians, so that one node cannot change an estimate much. `mayRise`: the release has such a reading. */
export function fleetPace(nodes: readonly PacedNode[], { mayRise = false } = {}): FleetPace {
  const online = nodes.filter(({ state }) => state !== 'offline')
  const timings = online.flatMap(({ pace }) => pace?.timing ?? [])
  const rates = online.flatMap(({ pace, kind }) =>
    pace ? (pace.requestsPerHour * SECOND) / HOUR : kind === 'library' ? 0 : []
  )
  const arePrograms = 2 * online.filter(({ kind }) => kind === 'library').length > online.length
  const middle = (valueOf: (one: (typeof timings)[number]) => number) =>
    medianBy(timings, (a, b) => valueOf(a) - valueOf(b))
  const rises = middle((one) => one.rises?.gapMs ?? -1)?.rises ?? null
  const isUnknown = timings.length === 0 || rises?.gaps === 0
  const readingGapMs = middle((one) => one.readingGapMs ?? -1)?.readingGapMs ?? null
  const handoverMs = middle((one) => one.handoverMs ?? 0)?.handoverMs ?? 0
  return {
    traffic: rates.length > 0 && rates.length === online.length ? rates : null,
    handoverMs: arePrograms ? programHandoverMs : handoverMs,
    rises: !mayRise || arePrograms ? null : isUnknown ? 'unknown' : rises,
    programs: arePrograms ? { readingGapMs } : null
  }
}

export function rolloutPace(nodes: readonly PacedNode[], policy: Policy): FleetPace {
  const canTell = nodes.some(({ pace }) => pace?.timing)
  return fleetPace(nodes, { mayRise: canTell && workChecksOf(policy) === 'active' })
}

/** Completes "rises" or "as it does". */
export function describeRisePace({ gapMs }: RisePace): string {
  const unitMs = gapMs < 2 * MINUTE ? SECOND : MINUTE
  return `about every ${formatDuration(Math.max(1, Math.round(gapMs / unitMs)) * unitMs)}`
}
