/**
 * The statuses that a signed statement can have on a node, and constructors for them. `admitted` means in
 * force. The trust chain is the succession of the network's signed lists of keys, which decide whose
 * signatures count.
 */

import type { Bytes } from '../../base/bytes.ts'
import type { Code } from '../../base/error-codes.ts'
import type { TrustChain, Checkpoint } from './chain.ts'
import type { ParsedStatement } from './known-statement.ts'
import type { QuorumCount } from './quorum.ts'
import type { Control } from '../../records/authority/control.ts'

/** The status of a statement under this node's current trust chain. */
export type StatementStatus =
  | { readonly tag: 'admitted' }
  /** Has its quorum and is relayed but not acted on: it is a proof, or needs a newer node. */
  | { readonly tag: 'kept'; readonly code: Code; readonly message: string }
  | {
      readonly tag: 'pending'
      readonly code: Code
      readonly message: string
      readonly have: number
      readonly need: number
    }
  | {
      readonly tag: 'refused'
      readonly code: Code
      readonly message: string
      /** It is valid, but no longer of use: too old to retain, or for a retired channel. */
      readonly isObsolete?: true
    }

export interface EvaluationContext {
  readonly network: Bytes
  readonly checkpoint: Checkpoint | null
  readonly chain: TrustChain
  /** All held statements, by hex id. */
  readonly items: ReadonlyMap<string, StatementItem>
  /** The admitted controls that retire a channel. */
  readonly retirements: readonly Control[]
}

export interface StatementItem {
  readonly parsed: ParsedStatement
  /**
   * True once it has reached its quorum on this node. Past effects are permanent: a resume's lifts
   * stay lifted and a proof stays a proof. Permission to install is still recounted.
   */
  readonly settled: boolean
}

export const admitted: StatementStatus = { tag: 'admitted' }

export function belowThreshold({ have, need }: QuorumCount, subject: string): StatementStatus {
  const message = `${subject} has ${have} of ${need} signatures`
  return { tag: 'pending', code: 'THRESHOLD_NOT_MET', message, have, need }
}

export function trustGap(
  { have, need }: Pick<QuorumCount, 'have' | 'need'>,
  message: string
): StatementStatus {
  return { tag: 'pending', code: 'TRUST_GAP', message, have, need }
}

export function unsupported(subject: string): Extract<StatementStatus, { tag: 'kept' }> {
  const message = `${subject} needs a newer node to be acted on`
  return { tag: 'kept', code: 'UNSUPPORTED', message }
}
