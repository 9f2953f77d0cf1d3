/** Tells which later release may already have changed what the running version depends on. */
import { equal, toHex, type Bytes } from '../../../core/base/bytes.ts'
import { networkRules } from '../../../core/evidence/modes.ts'
import { maxClockSkewMs } from '../../../core/evidence/gossip-interface.ts'
import type { PoolView } from '../../../core/evidence/pool-view.ts'
import { isWithdrawn, type Reporter } from '../../../core/evidence/reports/reporter.ts'
import { dateOf } from '../../../core/rollout/state/failures.ts'
import { resumeNumber } from '../../../core/trust/queries/release-permission.ts'
import { findStoredRelease } from '../../../core/trust/state/derive-state.ts'
import { admittedReleases } from '../../../core/trust/state/release-order.ts'
import type { TrustState } from '../../../core/trust/state/trust-state.ts'
import { fromZ32, toZ32 } from '../../../core/trust/z32.ts'
import type { PersistedState } from '../persisted-state.ts'

interface Sources {
  readonly trustState: TrustState
  readonly pool: Pick<PoolView, 'reporters' | 'isOpen'>
  readonly persisted: Pick<PersistedState, 'attempts' | 'migration'>
  readonly nodeKey: Bytes
}

export interface BegunRelease {
  readonly release: string
  /** Whether this node has begun its release command or its handover. */
  readonly isHere: boolean
}

/** The newest release after `running` that this node or another canary has begun, or null. */
export function findBegunRelease(running: string, sources: Sources): BegunRelease | null {
  const { trustState, persisted } = sources
  const current = findStoredRelease(trustState, fromZ32(running))
  for (const { id } of current ? admittedReleases(trustState, current.body.channel) : []) {
    const release = toZ32(id)
    if (release === running) break
    const isHere = release in persisted.attempts || persisted.migration?.release === release
    // A resume discards the reports of the earlier canaries.
    const hasBegun =
      isHere ||
      resumeNumber(trustState, id) > 0 ||
      sources.pool.reporters(toHex(id)).some((node) => isOtherCanary(node, sources))
    if (hasBegun) return { release, isHere }
  }
  return null
}

function isOtherCanary(node: Reporter, { nodeKey }: Sources): boolean {
  return node.arm === 'canary' && !isWithdrawn(node) && !equal(node.key, nodeKey)
}

/**
 * When the first other canary enrolled, if that is longer ago than clocks may differ, as for a node
 * that was cut off. Otherwise Infinity. In an open network, anyone could claim such a date.
 */
export function missedStartMs(release: string, sources: Sources, nowMs: number): number {
  const { pool, trustState } = sources
  if (!networkRules(pool).trustsReports) return Infinity
  const firstMs = pool
    .reporters(toHex(fromZ32(release)))
    .filter((node) => isOtherCanary(node, sources))
    .flatMap(({ reports }) => reports)
    .reduce((least, report) => Math.min(least, dateOf(report, trustState.network)), Infinity)
  return firstMs < nowMs - maxClockSkewMs ? firstMs : Infinity
}
