import type { Code } from '../base/codes.ts'
import { firstAgainst, standings, type Moment } from '../rollout/decide/against.ts'
import { judgedOf } from '../rollout/decide/facts.ts'
import type { KnownRelease } from '../trust/belief/known.ts'

/** The result of the checks repeated before a release is unpacked and before it is activated. */
export type Guarded =
  | { readonly tag: 'confirmed' }
  | { readonly tag: 'withhold'; readonly why: string; readonly code: Code }
  | { readonly tag: 'halted'; readonly why: 'halted' | 'aborted' }

/**
 * Re-evaluates a release under the current trust (S6, S19): signatures, brakes, attestations,
 * freshness, abort and pause. The rollout decision applies the same checks, so it will not request
 * a withheld release again. Rollbacks are not guarded.
 */
export function judgeNow(
  moment: Moment,
  release: KnownRelease,
  context: { readonly first: boolean; readonly halted: boolean }
): Guarded {
  const status = judgedOf(moment.believed, release)
  if (status.aborted) return { tag: 'halted', why: 'aborted' }
  if (context.halted) return { tag: 'halted', why: 'halted' }
  const blocker = firstAgainst(standings(moment, status, context))
  if (blocker === null) return { tag: 'confirmed' }
  const { text, code = 'NOT_ELIGIBLE' } = blocker
  return { tag: 'withhold', why: text, code }
}

/** The result for a release whose statement is no longer known. */
export const unknownHere: Guarded = {
  tag: 'withhold',
  why: 'it is not known here',
  code: 'NOT_ELIGIBLE'
}
