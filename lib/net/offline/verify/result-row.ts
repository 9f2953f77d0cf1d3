import type { Bytes } from '../../../core/base/bytes.ts'
import type { Code } from '../../../core/base/error-codes.ts'

/** The result of verifying one record. */
export interface VerificationRow {
  /** File, or file and line, that it came from. */
  readonly source: string
  /** A description with untrusted text escaped: `trust 2`, `release stable 1.3 "1.2.0"`. */
  readonly what: string
  /** Null if the record is unreadable or has no id. */
  readonly id: Bytes | null
  /** `kept`: has a quorum but is not applied. `pending`: may still become valid. */
  readonly verdict: 'admitted' | 'kept' | 'pending' | 'refused'
  /** Null if the record is valid. */
  readonly code: Code | null
  readonly reason: string
  /** The number of valid signatures, out of `need` required. */
  readonly have: number
  readonly need: number
  readonly signers: readonly string[]
  readonly hint: string | null
}
