import type { ProcessExit } from './run-bounded.ts'

/** Why a data release's validation command failed; null if it passed. */
export function describeValidationFailure(end: ProcessExit, timeMs: number): string | null {
  if (end.timedOut) return `the validation command did not finish within ${timeMs / 1_000} s`
  if (end.overflowed) return 'the validation command printed more than 1 MiB'
  if (end.exit === 0) return null
  return end.exit === null
    ? `the validation command was killed by ${end.signal}`
    : `the validation command exited with code ${end.exit}`
}

export const modifiedByValidation = 'the validation command changed the files of the release'
