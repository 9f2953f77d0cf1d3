import { type ProcessExit, describeExit } from './run-bounded.ts'

/** Why a data release's validation command failed; null if it passed. */
export function describeValidationFailure(end: ProcessExit, timeMs: number): string | null {
  if (end.overflowed && !end.timedOut) return 'the validation command printed more than 1 MiB'
  return end.exit === 0 && !end.timedOut
    ? null
    : `the validation command ${describeExit(end, timeMs)}`
}

export const modifiedByValidation = 'the validation command changed the files of the release'
