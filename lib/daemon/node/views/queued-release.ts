/** Describes releases that are waiting for an earlier rollout to end. */
import { equal } from '../../../core/base/bytes.ts'
import { describeQueueWait } from '../../../core/rollout/decide/rollout-view.ts'
import type { KnownRelease } from '../../../core/trust/state/known-statement.ts'
import { findStoredRelease } from '../../../core/trust/state/derive-state.ts'
import { toZ32 } from '../../../core/trust/z32.ts'
import type { NodeSnapshot } from './snapshot.ts'
import type { QueuedView } from './views.ts'

/** Describes the rollout that a release is queued behind; null if it is not queued. */
export function queueText(
  { authorityInput, decision }: NodeSnapshot,
  { id }: KnownRelease
): string | null {
  const isQueued = decision?.view.queued.some((other) => equal(other, id)) ?? false
  const live = decision?.view.release ?? null
  const blocking =
    isQueued && live !== null ? findStoredRelease(authorityInput.trustState, live) : null
  if (decision === null || blocking === null) return null
  return describeQueueWait(blocking, decision.memory, authorityInput, decision.view.next)
}

/** The newest queued release. Older ones will be skipped. */
export function queuedView(snapshot: NodeSnapshot): QueuedView | null {
  const { decision, authorityInput, state } = snapshot
  const id = decision?.view.queued.at(-1) ?? null
  const known = id === null ? null : findStoredRelease(authorityInput.trustState, id)
  const text = known === null ? null : queueText(snapshot, known)
  if (known === null || text === null) return null
  const release = toZ32(known.id)
  // The operator applied it out of turn.
  if ([state.pointer?.release, state.op?.release].includes(release)) return null
  const live = decision?.view.release ?? null
  return { release, label: known.body.label, text, ...(live !== null && { behind: toZ32(live) }) }
}
