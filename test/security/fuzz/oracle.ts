import sodium from 'sodium-native'
import { alloc, equal, isZero, toHex } from '../../../lib/core/base/bytes.ts'
import { encodeBody, type KnownBody } from '../../../lib/core/records/authority/statement-body.ts'
import { ROLE, type RoleName } from '../../../lib/core/records/authority/roles.ts'
import { encodeCanonical } from '../../../lib/core/records/authority/statement.ts'
import type { Trust } from '../../../lib/core/records/authority/trust.ts'
import { isCritical } from '../../../lib/core/records/codec/collections.ts'
import type { TrustState } from '../../../lib/core/trust/state/trust-state.ts'
import type { ParsedStatement, KnownTrust } from '../../../lib/core/trust/state/known-statement.ts'
import { checkProof } from '../../../lib/core/trust/draw.ts'
import { writtenTrusts } from './corpus.ts'

/**
 * An independent implementation of the admission rules, which verifies signatures directly with
 * libsodium. Returns the first violation among the changes from `before` to `after`, or null.
 * `pinned` lists trust ids that need no predecessor.
 */
export function findAdmissionViolation(
  before: TrustState,
  after: TrustState,
  pinned: ReadonlySet<string> = new Set()
): string | null {
  for (const [hex, held] of after.held) {
    const previous = before.held.get(hex)
    const isNew = previous?.status.tag !== held.status.tag || previous.parsed !== held.parsed
    if (!isNew || held.status.tag === 'refused') continue
    const { known } = held.parsed
    const violation =
      checkEncoding(held.parsed) ??
      (held.status.tag === 'pending'
        ? checkSigned(held.parsed)
        : checkAuthorized(held.parsed, after, held.status.tag))
    if (violation !== null) {
      return `${held.status.tag} ${held.parsed.tag} ${toHex(known.id).slice(0, 8)}: ${violation}`
    }
  }
  return checkChain(after, pinned)
}

/** A pending statement needs at least one valid signature (S99). */
function checkSigned({ known }: ParsedStatement): string | null {
  return signersOf(known).length > 0 ? null : 'stored without a valid signature'
}

/** Checks that the id is the hash of the bytes and that the encoding is canonical. */
function checkEncoding(any: ParsedStatement): string | null {
  const { id, statement } = any.known
  const hash = alloc(32)
  sodium.crypto_generichash_batch(hash, [statement.canonical])
  if (!equal(hash, id)) return 'its id is not the hash of its bytes'
  if (any.tag === 'other') return null
  const { type, bytes } = encodeBody(bodyOf(any))
  const again = encodeCanonical(statement.network, type, bytes)
  return equal(again, statement.canonical) ? null : 'non-canonical encoding'
}

function bodyOf(any: Exclude<ParsedStatement, { tag: 'other' }>): KnownBody {
  // The tag and body come from the same decoded statement.
  return { tag: any.tag, [any.tag]: any.known.body } as unknown as KnownBody
}

function checkAuthorized(
  any: ParsedStatement,
  { trust, trusts }: TrustState,
  status: string
): string | null {
  if (any.tag === 'trust') return null // See `checkChain`.
  if (trust === null) return 'there is no trust'
  const now = rolesOf(trust)
  if (any.tag === 'other') {
    const { type } = any.known.body
    const role = type === 1 ? 'root' : type === 128 ? 'enrol' : 'release'
    return type < 128 && status === 'admitted' ? 'unread' : checkThreshold(now, role, any)
  }
  if (any.tag === 'revoke') return checkThreshold(now, 'enrol', any) ?? checkExtensions(any, status)
  const { head } = any.known.body
  const named = trusts.find((candidate) => equal(candidate.id, head.trustId))
  if (named === undefined) return 'it names a trust that is not here'
  if (rolesOf(named).version !== head.trustVersion) return 'it names a trust by a wrong number'
  if (any.tag === 'control') return checkControl(any, { now, named: rolesOf(named) })
  if (any.tag === 'release') {
    if (any.known.body.epoch !== now.epoch) return 'it is of another epoch'
    if (status === 'kept' && checkThreshold(now, 'release', any) !== null)
      return checkThreshold(rolesOf(named), 'release', any)
    return (
      checkThreshold(now, 'release', any) ??
      checkDraw(any, rolesOf(named)) ??
      checkExtensions(any, status)
    )
  }
  return checkThreshold(now, 'release', any) ?? checkExtensions(any, status)
}

type Control = Extract<ParsedStatement, { tag: 'control' }>

function checkControl(any: Control, { now, named }: { now: Trust; named: Trust }): string | null {
  const { action, stage } = any.known.body
  if (action === 'pause' || action === 'abort') return checkThreshold(named, 'release', any)
  if (action === 'widen' && (stage < 1 || stage > 64)) return 'no plan has such a stage'
  return checkThreshold(now, 'release', any)
}

function checkExtensions(any: ParsedStatement, status: string): string | null {
  if (status !== 'admitted' || any.tag === 'other') return null
  return isCritical(any.known.body.ext) ? 'unsupported critical extension' : null
}

function checkDraw(any: Extract<ParsedStatement, { tag: 'release' }>, named: Trust): string | null {
  const { drawSigners, drawNumber } = any.known.body
  const members = named.roles.find(({ role }) => role === ROLE.draw)?.members ?? []
  for (const key of drawSigners) {
    const draw = members.find((candidate) => equal(candidate.key, key))?.draw
    if (!draw || drawNumber === null) return 'it names a draw signer that the trust does not list'
    const claim = { key, ...draw, drawNumber }
    const isShown = any.known.statement.entries.some(
      ({ bytes }) =>
        equal(bytes.subarray(0, 32), key) &&
        bytes.byteLength > 97 &&
        checkProof(bytes.slice(bytes.byteLength - 416), claim) !== null
    )
    if (!isShown) return 'a named draw value is missing'
  }
  return null
}

/** Prefers the original sample to the decoded body, to avoid relying on the decoder. */
function rolesOf({ id, body }: KnownTrust): Trust {
  return writtenTrusts.get(toHex(id)) ?? body
}

/** Returns a violation if valid signatures do not meet the role's threshold. */
function checkThreshold(trust: Trust, name: RoleName, { known }: ParsedStatement): string | null {
  const role = trust.roles.find((candidate) => candidate.role === ROLE[name])
  if (role === undefined) return `there is no role ${name}`
  const keys = new Set(role.members.map(({ key }) => toHex(key)))
  const have = signersOf(known).filter((hex) => keys.has(hex)).length
  return have >= role.threshold ? null : `${have} of ${role.threshold} signatures of role ${name}`
}

// Cached because the same statements recur in every run.
const signers = new WeakMap<object, readonly string[]>()

function signersOf(known: ParsedStatement['known']): readonly string[] {
  const found = signers.get(known) ?? verified(known)
  signers.set(known, found)
  return found
}

function verified({ statement }: ParsedStatement['known']): readonly string[] {
  const found = new Set<string>()
  for (const { alg, bytes } of statement.entries) {
    if (alg !== 1 || bytes.byteLength < 96) continue
    const [key, signature] = [bytes.slice(0, 32), bytes.slice(32, 96)]
    if (sodium.crypto_sign_verify_detached(signature, statement.canonical, key)) {
      found.add(toHex(key))
    }
  }
  return [...found]
}

/** Each trust must be the fully signed first trust, a pinned one or a valid successor. */
function checkChain(
  { network, checkpoint, trust, trusts }: TrustState,
  pinned: ReadonlySet<string>
): string | null {
  const sound: KnownTrust[] = []
  for (const candidate of [...trusts, ...(trust === null ? [] : [trust])]) {
    const own = rolesOf(candidate)
    const any = { tag: 'trust', known: candidate } as const
    const isPinned =
      pinned.has(toHex(candidate.id)) || (checkpoint !== null && equal(candidate.id, checkpoint.id))
    const isFirst = equal(candidate.id, network)
    const isFollowing = sound.some((before) => {
      const old = rolesOf(before)
      const isLater = own.version > old.version && own.epoch >= old.epoch && own.name === old.name
      return (
        isLater &&
        checkThreshold(old, 'root', any) === null &&
        checkThreshold(own, 'root', any) === null
      )
    })
    if (isFirst && (!isZero(candidate.statement.network) || !isProven(own, candidate))) {
      return 'trust 1 without the signature of each of its keys'
    }
    const isSound =
      isFirst || isFollowing || (isPinned && checkThreshold(own, 'root', any) === null)
    if (!isSound && !sound.includes(candidate))
      return `trust ${own.version} without its root signatures`
    sound.push(candidate)
  }
  return null
}

function isProven(trust: Trust, known: KnownTrust): boolean {
  const keys = new Set(trust.roles.flatMap(({ members }) => members.map(({ key }) => toHex(key))))
  const signed = new Set(signersOf(known))
  return [...keys].every((key) => signed.has(key))
}
