import { SECOND } from '../../../core/base/units.ts'

/** Minimum time before a request counts as late. */
const minHedgeDelayMs = 2 * SECOND
/** A request is late after this multiple of the peer's usual response time. */
const lateFactor = 3
/** Moving a request may transfer the block twice, so it must save at least this much. */
const minSavingMs = SECOND

export interface PeerLatency {
  /** Usual response time, or null before the first response. */
  readonly answerMs: number | null
}

/**
 * Decides whether a pending request should also go to an idle peer.
 * - `beside`: it is overdue, so race both peers. Keeping the original loses nothing when all peers
 * are slow. The delay doubles with each try.
 * - `instead`: all blocks are requested and the idle peer is clearly faster, so move it.
 */
export function decideHedge(
  pending: PeerLatency & { readonly elapsedMs: number; readonly tries: number },
  idlePeer: PeerLatency,
  isEndgame: boolean
): 'duplicate' | 'move' | 'no' {
  const usualMs = pending.answerMs ?? 0
  const lateMs = Math.max(minHedgeDelayMs * 2 ** pending.tries, lateFactor * usualMs)
  if (pending.elapsedMs >= lateMs) return 'duplicate'
  const isClearlyFaster =
    idlePeer.answerMs !== null && idlePeer.answerMs + minSavingMs < usualMs - pending.elapsedMs
  return isEndgame && isClearlyFaster ? 'move' : 'no'
}
