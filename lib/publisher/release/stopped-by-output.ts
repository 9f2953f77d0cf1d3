/** Tells which findings about a release's output and workers a `widen` would accept. */
import { equal, toHex, type Bytes } from '../../core/base/bytes.ts'
import type { PoolView } from '../../core/evidence/pool-view.ts'
import { acceptsErrorOutput } from '../../core/records/authority/control.ts'
import type { StatusReport } from '../../core/records/status-report.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'

interface Fleet {
  readonly pool: Pick<PoolView, 'memberOf' | 'reporters'>
  readonly statuses: readonly { readonly key: Bytes; readonly report: StatusReport }[]
}

/** A `widen` is then signed as a resume that accepts the output, since only a resume lifts a failure. */
export function isStoppedByOutput(
  { controls }: TrustState,
  release: Bytes,
  { pool, statuses }: Fleet
): boolean {
  if (controls.some(({ body }) => equal(body.release, release) && acceptsErrorOutput(body)))
    return false
  return statuses.some(
    ({ key, report: { target, rollout, reason, faults } }) =>
      pool.memberOf(key) !== null &&
      [target, rollout?.release].some((id) => id && equal(id, release)) &&
      [reason?.findingKind, faults?.regression?.findingKind].includes('output')
  )
}

/** Whether a node asks about a guess. A node that blocks the rollout without a status may be asking. */
export function hasOpenQuestion(release: Bytes, { pool, statuses }: Fleet): boolean {
  const serving = statuses.filter(({ report: { running } }) => running && equal(running, release))
  if (serving.some(({ report }) => report.faults?.finding?.state === 'question')) return true
  return pool
    .reporters(toHex(release))
    .some(
      ({ key, result }) => result.kind === 'doubt' && !serving.some((one) => equal(one.key, key))
    )
}
