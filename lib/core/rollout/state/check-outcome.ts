import type { Code } from '../../base/error-codes.ts'

/** The result of one check. A failed check carries an error code. */
export interface CheckOutcome {
  readonly ok: boolean
  readonly text: string
  readonly have?: number
  readonly need?: number
  readonly code?: Code
}

export function result(ok: boolean, text: string): CheckOutcome {
  return { ok, text }
}
