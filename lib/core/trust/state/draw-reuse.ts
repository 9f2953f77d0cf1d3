/**
 * A release's draw number selects the one-time random values from which the order of its rollout is derived.
 * A second release with that number would have a predictable order, so it is not put in force.
 */

import { equal, toHex } from '../../base/bytes.ts'
import type { RetainedStatement } from './trust-state.ts'
import { findTrust } from './chain.ts'
import { checkDraws } from './release-draw.ts'
import type { KnownRelease } from './known-statement.ts'
import { compareOrder } from './release-order.ts'
import { countSigners, hasQuorum } from './quorum.ts'
import type { EvaluationContext } from './statement-status.ts'

type Entry = [string, RetainedStatement]

/**
 * If two releases use one draw number, marks the one with the higher (epoch, seq, channel, id) as
 * `DRAW_REUSED`, regardless of arrival order. Both are kept as proof.
 */
export function markReusedDraws(entries: readonly Entry[], context: EvaluationContext): Entry[] {
  const first = new Map<number, KnownRelease>()
  for (const [, item] of entries) {
    if (item.parsed.tag !== 'release' || !hasDrawn(item.parsed.known, item, context)) continue
    const { drawNumber } = item.parsed.known.body
    if (drawNumber === null) continue
    const holder = first.get(drawNumber)
    if (holder === undefined || compareDraw(item.parsed.known, holder) < 0) {
      first.set(drawNumber, item.parsed.known)
    }
  }
  return entries.map(([hex, item]): Entry => {
    const { parsed, status } = item
    if (parsed.tag !== 'release' || parsed.known.body.drawNumber === null) return [hex, item]
    const holder = first.get(parsed.known.body.drawNumber)
    if (holder === undefined || equal(holder.id, parsed.known.id)) return [hex, item]
    if (status.tag !== 'admitted') return [hex, item]
    const message = `draw number ${parsed.known.body.drawNumber} belongs to another release`
    return [hex, { ...item, status: { tag: 'kept', code: 'DRAW_REUSED', message } }]
  })
}

/** A number is spent once a release has all values and a quorum, now or under its own trust. */
function hasDrawn(
  known: KnownRelease,
  { status, settled }: RetainedStatement,
  { chain }: EvaluationContext
): boolean {
  if (status.tag === 'admitted' || settled) return true
  const named = findTrust(chain.path, known.body.head.trustId)
  if (named === null || checkDraws(known, named.body).tag !== 'complete') return false
  return hasQuorum(countSigners(named.body, 'release', known))
}

function compareDraw(a: KnownRelease, b: KnownRelease): number {
  const order = compareOrder(a.body, b.body)
  if (order !== 0) return order
  if (a.body.channel !== b.body.channel) return a.body.channel < b.body.channel ? -1 : 1
  return toHex(a.id) < toHex(b.id) ? -1 : 1
}
