import { equal } from '../base/bytes.ts'
import { behindText } from '../rollout/decide/behind.ts'
import type { KnownRelease } from '../trust/belief/known.ts'
import { releaseOf } from '../trust/belief/settle.ts'
import { toName } from '../trust/names.ts'
import type { Shown } from './shown.ts'
import type { QueuedView } from './views.ts'

/** The rollout that a release waits for, in words; null if it waits for none. */
export function queueText({ moment, decision }: Shown, { id }: KnownRelease): string | null {
  const isQueued = decision?.view.queued.some((other) => equal(other, id)) ?? false
  const live = decision?.view.release ?? null
  const before = isQueued && live !== null ? releaseOf(moment.believed, live) : null
  if (decision === null || before === null) return null
  return behindText(before, decision.memory, moment.nowMs)
}

/** What starts when the rollout under way has ended: the newest, as others are passed over. */
export function queuedView(shown: Shown): QueuedView | null {
  const { decision, moment, state } = shown
  const id = decision?.view.queued.at(-1) ?? null
  const known = id === null ? null : releaseOf(moment.believed, id)
  const text = known === null ? null : queueText(shown, known)
  if (known === null || text === null) return null
  const release = toName(known.id)
  // its operator took it out of its turn
  if ([state.pointer?.release, state.op?.release].includes(release)) return null
  return { release, label: known.body.label, text }
}
