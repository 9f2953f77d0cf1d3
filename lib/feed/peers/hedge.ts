import { SECOND } from '../../base/units.ts'

/** Nobody is late before this. */
const patienceMs = 2 * SECOND
/** A peer is late after so many times what it usually takes. */
const lateTimes = 3
/** What is asked anew may cost its bytes twice: it must save at least this. */
const worthMs = SECOND

/** A request on its way, or one that could be made. */
export interface Promised {
  /** What the peer usually takes; null: it has not answered yet. */
  readonly answerMs: number | null
}

/**
 * Whether a block that one peer was asked for `elapsedMs` ago is asked of another, which has
 * nothing else to do. `beside`: it is overdue, and whoever answers first has answered; on a machine
 * or a way where all take long, nothing is lost so, and patience doubles with each try. `instead`:
 * nothing else is left to ask for, and the other one is sure to be faster.
 */
export function hedged(
  first: Promised & { readonly elapsedMs: number; readonly tries: number },
  other: Promised,
  isEnd: boolean
): 'beside' | 'instead' | 'no' {
  const usualMs = first.answerMs ?? 0
  const lateMs = Math.max(patienceMs * 2 ** first.tries, lateTimes * usualMs)
  if (first.elapsedMs >= lateMs) return 'beside'
  const isSure = other.answerMs !== null && other.answerMs + worthMs < usualMs - first.elapsedMs
  return isEnd && isSure ? 'instead' : 'no'
}
