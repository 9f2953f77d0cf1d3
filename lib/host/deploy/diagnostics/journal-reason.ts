import type { Code } from '../../../core/base/error-codes.ts'
import { isOtaError } from '../../../core/base/errors.ts'
import type { Reason } from '../../../core/cutover/failure-reasons.ts'

/** Maps an `OtaError` to a journal reason; null for any other error. */
export function journalReasonOf(error: unknown): Reason | null {
  if (!isOtaError(error)) return null
  return REASONS[error.code] ?? 'unavailable'
}

const REASONS: Readonly<Partial<Record<Code, Reason>>> = {
  NO_SPACE: 'disk',
  NO_PERMISSION: 'denied',
  DISK_MISSING: 'mount',
  BAD_TREE: 'tree-rule',
  HASH_MISMATCH: 'tree-rule',
  NOT_CANONICAL: 'tree-rule',
  OVER_LIMIT: 'tree-rule',
  LENGTH_EXCEEDED: 'tree-rule',
  NOT_ELIGIBLE: 'not-eligible',
  UNSUPPORTED: 'not-eligible',
  CONFIG_INVALID: 'command'
}
