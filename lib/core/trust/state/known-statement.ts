/**
 * The types of decoded statements, the records that a network's signers issue. A trust lists the keys, a
 * control steers a rollout, an era schedules a fleet-wide change of behaviour, and a revoke ends an invite.
 */

import type { Bytes } from '../../base/bytes.ts'
import type { Code } from '../../base/error-codes.ts'
import type { Control } from '../../records/authority/control.ts'
import type { Era } from '../../records/authority/era.ts'
import type { Release } from '../../records/authority/release.ts'
import type { Revoke } from '../../records/authority/revoke.ts'
import type { Statement } from '../../records/authority/statement.ts'
import type { Trust } from '../../records/authority/trust.ts'
import type { VariableChange } from '../../records/authority/variables.ts'

/** A decoded statement with its verified signers. */
export interface KnownStatement<T> {
  readonly id: Bytes
  readonly body: T
  /** Holds only the valid entries of `signers`, in canonical order. */
  readonly statement: Statement
  /** Distinct eligible keys whose signatures were verified. */
  readonly signers: readonly Bytes[]
}

export type KnownTrust = KnownStatement<Trust>
export type KnownRelease = KnownStatement<Release>
export type KnownControl = KnownStatement<Control>
export type KnownEra = KnownStatement<Era>
export type KnownRevoke = KnownStatement<Revoke>
export type KnownChange = KnownStatement<VariableChange>
/** A statement this version cannot decode. It is stored and relayed but never acted on. */
export type KnownOther = KnownStatement<{ readonly type: number; readonly code: Code }>

export type ParsedStatement =
  | { readonly tag: 'trust'; readonly known: KnownTrust }
  | { readonly tag: 'release'; readonly known: KnownRelease }
  | { readonly tag: 'control'; readonly known: KnownControl }
  | { readonly tag: 'era'; readonly known: KnownEra }
  | { readonly tag: 'revoke'; readonly known: KnownRevoke }
  | { readonly tag: 'variables'; readonly known: KnownChange }
  | { readonly tag: 'other'; readonly known: KnownOther }
