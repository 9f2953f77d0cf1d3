/**
 * Verifies a statement's incoming signatures and merges them with those already stored. A trust is one
 * version of the network's list of keys and roles. A draw signer adds a random value for the rollout order to
 * its signature, with a Merkle proof against a root in the trust.
 */

import { copy, equal, toHex, type Bytes } from '../../base/bytes.ts'
import { memoize } from '../../base/memoize.ts'
import {
  decodeEntry,
  encodeEntry,
  normaliseEntries
} from '../../records/authority/signature-entries.ts'
import type { Member, RoleName } from '../../records/authority/roles.ts'
import {
  STATEMENT,
  type Entry,
  type Signature,
  type Statement
} from '../../records/authority/statement.ts'
import type { TrustState } from '../state/trust-state.ts'
import { checkProof } from '../draw.ts'
import { findDrawClaim } from '../state/release-draw.ts'
import { verify } from '../keys.ts'
import type { ParsedStatement, KnownTrust } from '../state/known-statement.ts'
import { trustKeys, roleMembers } from '../state/quorum.ts'
import { namedTrust } from '../state/derive-state.ts'
import { unlinkedAncestors } from '../state/unlinked-ancestors.ts'
import { keyPartType } from '../../records/authority/key-record.ts'

/** The set of keys whose signatures may count on a statement. */
export interface KeySet {
  readonly size: number
  has(key: Bytes): boolean
}

/**
 * The keys eligible to sign a statement: its role under the current and the referenced trust, plus
 * its draw signers. For a trust: every key it lists, plus the root keys of possible predecessors.
 */
export function eligibleKeys(trustState: TrustState, parsed: ParsedStatement): KeySet {
  const { trust } = trustState
  switch (parsed.tag) {
    case 'trust':
      return keySet(trustKeys(parsed.known.body), ...chainTrusts(trustState).map(roleKeys('root')))
    case 'other':
      if (parsed.known.body.type === keyPartType) return keySet(roleKeys('enrol')(trust))
      return parsed.known.body.type === STATEMENT.trust
        ? keySet(...chainTrusts(trustState).map(roleKeys('root')))
        : keySet(roleKeys('release')(trust))
    case 'revoke':
      return keySet(roleKeys('enrol')(trust))
    case 'release':
    case 'control':
    case 'variables':
    case 'era': {
      const named = namedTrust(trustState, parsed.known.body.head.trustId)
      const trusts = named === trust || named === null ? [trust] : [trust, named]
      const drawSigners = parsed.tag === 'release' ? parsed.known.body.drawSigners : []
      const lists = trusts.map(roleKeys('release'))
      return drawSigners.length > 0 ? keySet(...lists, drawSigners) : keySet(...lists)
    }
    default:
      return keySet()
  }
}

export function enrolKeysOfChain(trustState: TrustState): KeySet {
  return keySet(...chainTrusts(trustState).map(roleKeys('enrol')))
}

function chainTrusts({ network, trust, trusts, fork, held }: TrustState): readonly KnownTrust[] {
  const ancestors = unlinkedAncestors(network, trusts, held)
  return [...new Set([...ancestors, ...trusts, ...fork, ...(trust ? [trust] : [])])]
}

/** The union of `lists`, none of which may contain duplicates. */
function keySet(...lists: readonly (readonly Bytes[])[]): KeySet {
  const [first = []] = lists
  if (lists.length === 1 && first.length <= 16) {
    return { size: first.length, has: (key) => first.some((other) => equal(other, key)) }
  }
  const hexKeys = new Set(lists.flatMap(toHexKeys))
  return { size: hexKeys.size, has: (key) => hexKeys.has(toHex(key)) }
}

// Key lists are immutable and needed for every statement, so cache them.
const keysOf = memoize((members: readonly Member[]) => members.map(({ key }) => key))
const toHexKeys = memoize((keys: readonly Bytes[]) => keys.map(toHex))

function roleKeys(name: RoleName): (trust: KnownTrust | null) => readonly Bytes[] {
  return (trust) => (trust === null ? [] : keysOf(roleMembers(trust.body, name)))
}

/** The result of merging untrusted signature entries. */
export interface MergedSignatures {
  /** All valid entries of eligible keys, old and new, in canonical order. */
  readonly entries: readonly Entry[]
  readonly signers: readonly Bytes[]
  /** Number of invalid signatures attributed to eligible keys. */
  readonly bad: number
  /** Whether any entry was dropped as invalid, ineligible or duplicate. */
  readonly isStripped: boolean
  /** Number of draw proofs that do not match their root. */
  readonly badProofs: number
}

/**
 * Merges valid entries with those already held, which are not verified again. Entries with unknown
 * keys or algorithms are dropped without verification.
 */
export function mergeSignatures(
  trustState: TrustState,
  parsed: ParsedStatement,
  entries: readonly Entry[],
  eligible = eligibleKeys(trustState, parsed)
): MergedSignatures {
  const { statement } = parsed.known
  const valid: Entry[] = [...statement.entries]
  let bad = 0
  let badProofs = 0
  for (const entry of entries) {
    const signature = decodeEntry(entry)
    if (signature === null || !eligible.has(signature.key)) continue
    const isHeld = valid.some((other) => sameSignature(other, entry))
    if (isHeld && signature.proof === null) continue
    if (!isHeld && !verify(statement.canonical, signature.signature, signature.key)) {
      bad++
      continue
    }
    const proof = validProof(trustState, parsed, signature)
    if (signature.proof !== null && proof === null) badProofs++
    valid.push(proof === signature.proof ? entry : encodeEntry({ ...signature, proof }))
  }
  const normalised = normaliseEntries(valid)
  const isStripped = normalised.length < statement.entries.length + entries.length
  return { entries: normalised, signers: normalised.map(entryKey), bad, badProofs, isStripped }
}

/**
 * Returns the statement with the merged entries. If any were dropped, the rest is copied so that
 * the received buffer can be freed.
 */
export function withEntries(
  parsed: ParsedStatement,
  { entries, signers, isStripped }: Pick<MergedSignatures, 'entries' | 'signers' | 'isStripped'>
): ParsedStatement {
  const { statement: before } = parsed.known
  const statement = isStripped ? copyStatement(before, entries) : { ...before, entries }
  // The cast is safe: the body, which determines the tag, is unchanged.
  return { ...parsed, known: { ...parsed.known, statement, signers } } as ParsedStatement
}

/**
 * Returns the proof if its signer is a named draw signer and it matches the root, otherwise null.
 */
function validProof(
  trustState: TrustState,
  parsed: ParsedStatement,
  { key, proof }: Signature
): Bytes | null {
  if (proof === null || parsed.tag !== 'release') return null
  const named = namedTrust(trustState, parsed.known.body.head.trustId)
  const claim = named && findDrawClaim(parsed.known.body, key, named.body)
  return claim !== null && checkProof(proof, claim) !== null ? proof : null
}

/** Compares key and signature (the first 96 bytes), ignoring any draw proof. */
function sameSignature({ bytes: a }: Entry, { bytes: b }: Entry): boolean {
  for (let i = 0; i < 96; i++) if (a[i] !== b[i]) return false
  return true
}

function copyStatement(statement: Statement, entries: readonly Entry[]): Statement {
  const canonical = copy(statement.canonical)
  return {
    ...statement,
    canonical,
    body: canonical.subarray(canonical.byteLength - statement.body.byteLength),
    entries: entries.map(({ alg, bytes }) => ({ alg, bytes: copy(bytes) }))
  }
}

function entryKey({ bytes }: Entry): Bytes {
  return bytes.slice(0, 32)
}

/** Compares two entry lists that are in canonical order. */
export function sameEntries(a: readonly Entry[], b: readonly Entry[]): boolean {
  return (
    a.length === b.length &&
    a.every((entry, index) => {
      const other = b[index]
      return other !== undefined && equal(entry.bytes, other.bytes)
    })
  )
}
