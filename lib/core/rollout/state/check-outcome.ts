import type { Code } from '../../base/error-codes.ts'
import type { QuarantineReason } from '../../records/journal-line.ts'

/**
 * Why a check has failed, where its id leaves that open. Four kinds are those of a node's reason.
 * `schema`: the release does not accept the node's data. `range`: the plan's `from` excludes the node.
 */
export type CheckKind = 'download' | 'follower-turn' | 'rolled-back' | 'egress' | 'schema' | 'range'

/** The result of one check. A failed check carries an error code. */
export interface CheckOutcome {
  readonly ok: boolean
  readonly kind?: CheckKind
  /** For a quarantine, the party at fault. */
  readonly fault?: QuarantineReason
  readonly text: string
  readonly have?: number
  readonly need?: number
  readonly code?: Code
}

export function result(ok: boolean, text: string, kind?: CheckKind): CheckOutcome {
  return ok || kind === undefined ? { ok, text } : { ok, text, kind }
}
