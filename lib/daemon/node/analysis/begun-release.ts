/** Tells which later release may already have changed what the running version depends on. */
import { equal, toHex, type Bytes } from '../../../core/base/bytes.ts'
import type { PoolView } from '../../../core/evidence/pool-view.ts'
import { isWithdrawn } from '../../../core/evidence/reports/reporter.ts'
import { resumeNumber } from '../../../core/trust/queries/release-permission.ts'
import { findHeldRelease } from '../../../core/trust/state/derive-state.ts'
import { admittedReleases } from '../../../core/trust/state/release-order.ts'
import type { TrustState } from '../../../core/trust/state/trust-state.ts'
import { fromZ32, toZ32 } from '../../../core/trust/z32.ts'
import type { PersistedState } from '../persisted-state.ts'

interface Sources {
  readonly trustState: TrustState
  readonly pool: Pick<PoolView, 'reporters'>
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
  const { trustState, pool, persisted, nodeKey } = sources
  const current = findHeldRelease(trustState, fromZ32(running))
  for (const { id } of current ? admittedReleases(trustState, current.body.channel) : []) {
    const release = toZ32(id)
    if (release === running) break
    const isHere = release in persisted.attempts || persisted.migration?.release === release
    // A resume discards the reports of the earlier canaries.
    const hasBegun =
      isHere ||
      resumeNumber(trustState, id) > 0 ||
      pool
        .reporters(toHex(id))
        .some((node) => node.arm === 'canary' && !isWithdrawn(node) && !equal(node.key, nodeKey))
    if (hasBegun) return { release, isHere }
  }
  return null
}
