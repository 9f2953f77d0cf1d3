/** Verifies a set of signed records offline. */
import { compare, equal, isZero, toHex, type Bytes } from '../../../core/base/bytes.ts'
import { isOtaError, orNull } from '../../../core/base/errors.ts'
import { decodeBody } from '../../../core/records/authority/statement-body.ts'
import { decodeEntry, normaliseEntries } from '../../../core/records/authority/signature-entries.ts'
import {
  decodeStatement,
  encodeStatement,
  STATEMENT,
  type Body,
  type Statement
} from '../../../core/records/authority/statement.ts'
import type { TrustState } from '../../../core/trust/state/trust-state.ts'
import { emptyTrustState } from '../../../core/trust/state/derive-state.ts'
import { networkIdOf, statementId } from '../../../core/trust/ids.ts'
import {
  verifyOffline,
  type OfflineVerification
} from '../../../core/trust/intake/verify-offline.ts'
import { verify } from '../../../core/trust/keys.ts'
import { toShortZ32 } from '../../../core/trust/z32.ts'
import { escapeText } from '../../../core/base/format-text.ts'
import { keyPartType } from '../../../core/records/authority/key-record.ts'
import type { Code } from '../../../core/base/error-codes.ts'
import { decodeMembership } from '../../../core/records/authority/membership.ts'
import type { RoleName } from '../../../core/records/authority/roles.ts'
import { decodeEvidence } from '../../../core/records/evidence/envelope.ts'
import type { Evidence } from '../../../core/records/evidence/types.ts'
import {
  cardCanonical,
  decodeCard,
  decodeInviteFile,
  type InviteFile
} from '../../../core/records/signer-exchange.ts'
import { isInviteOf, revokedSlotsOf } from '../../../core/trust/revocations.ts'
import { roleMembers } from '../../../core/trust/state/quorum.ts'
import { findInviteError } from '../../../core/trust/invites.ts'
import { verifyMembership } from '../../../core/trust/membership.ts'
import { verifyEvidence } from '../../../core/trust/sign.ts'
import { idInName, type InputRecord } from './read-records.ts'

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

/** The results in trust order, and the trust state that the records produce together. */
export interface VerificationReport {
  readonly rows: readonly VerificationRow[]
  readonly trustState: TrustState | null
}

/**
 * Verifies records against `initial` and each other, regardless of input order. Answers are merged
 * into their requests, trusts are applied first by version, and pending statements are retried.
 * Expiry is not checked; the caller reports it.
 */
export function verifyRecords(
  records: readonly InputRecord[],
  initial: TrustState | null
): VerificationReport {
  const parsed = parseStatements(records)
  const start = initial ?? inferInitialState(parsed)
  const trustState = start === null ? null : admitAll(parsed, start)
  const rows = parsed.map((item) => ({ order: sortKey(item), row: statementRow(item, trustState) }))
  const answers = records.flatMap((record) =>
    record.tag === 'answer' ? [answerRow(record, parsed, trustState)] : []
  )
  const others = records.flatMap((record) => verifySingleSigner(record, trustState))
  const statements = rows.toSorted((a, b) => compareSortKeys(a.order, b.order))
  return { rows: [...statements.map(({ row }) => row), ...answers, ...others], trustState }
}

/** A statement with the signatures from all records that contain it. */
interface ParsedStatement {
  readonly source: string
  readonly bytes: Bytes
  readonly statement: Statement | null
  readonly id: Bytes | null
  readonly body: Body | null
  /** The file is named after a different statement id. */
  readonly misnamed: boolean
}

function parseStatements(records: readonly InputRecord[]): readonly ParsedStatement[] {
  const entries = records.flatMap((record) => (record.tag === 'answer' ? [record.answer] : []))
  const found = new Map<string, ParsedStatement>()
  const broken: ParsedStatement[] = []
  for (const record of records) {
    if (record.tag !== 'statement') continue
    const item = parseStatement(record.source, record.bytes)
    if (item.statement === null || item.id === null) {
      broken.push(item)
      continue
    }
    const { id, statement } = item
    const existing = found.get(toHex(id))
    const answers = entries.filter((answer) => equal(answer.statement, id))
    const extra = [...(existing?.statement?.entries ?? []), ...answers.map(({ entry }) => entry)]
    // A single file's signatures are checked as they are. Across files, the valid ones are merged.
    const all = extra.length > 0 ? mergeSignatures(item, statement, extra) : item
    const source = existing === undefined ? item.source : `${existing.source}, ${item.source}`
    found.set(toHex(id), { ...all, source, misnamed: item.misnamed || existing?.misnamed === true })
  }
  return [...found.values(), ...broken]
}

function parseStatement(source: string, bytes: Bytes): ParsedStatement {
  const statement = orNull(() => decodeStatement(bytes))
  if (statement === null) return { source, bytes, statement, id: null, body: null, misnamed: false }
  const id = statementId(statement.canonical)
  const named = idInName(source)
  const body = orNull(() => decodeBody(statement))
  return { source, bytes, statement, id, body, misnamed: named !== null && !equal(named, id) }
}

function mergeSignatures(
  item: ParsedStatement,
  statement: Statement,
  extra: Statement['entries']
): ParsedStatement {
  const valid = [...statement.entries, ...extra].filter((entry) => {
    const signature = decodeEntry(entry)
    return signature !== null && verify(statement.canonical, signature.signature, signature.key)
  })
  const merged = { ...statement, entries: normaliseEntries(valid) }
  // If the merged signatures exceed the limit, only this file's are used.
  const bytes = orNull(() => encodeStatement(merged), 'OVER_LIMIT')
  return bytes === null ? item : { ...item, statement: merged, bytes }
}

/** Infers the network from a first trust, preferring one that other statements refer to. */
function inferInitialState(parsed: readonly ParsedStatement[]): TrustState | null {
  const networkIds = parsed.flatMap(({ statement }) =>
    statement !== null && statement.type === STATEMENT.trust && isZero(statement.network)
      ? [networkIdOf(statement)]
      : []
  )
  const named = networkIds.find((id) =>
    parsed.some(({ statement }) => statement !== null && equal(statement.network, id))
  )
  const network = named ?? networkIds.toSorted(compare)[0]
  return network === undefined ? null : emptyTrustState(network)
}

/** Admission takes several passes, because a checkpoint can precede the trusts leading to it. */
const maxRounds = 8

function admitAll(parsed: readonly ParsedStatement[], start: TrustState): TrustState {
  const ordered = parsed.toSorted((a, b) => compareSortKeys(sortKey(a), sortKey(b)))
  let trustState = start
  for (let round = 0; round < maxRounds; round++) {
    const before = trustState
    for (const { bytes } of ordered)
      trustState = verifyOffline(bytes, trustState).trustState ?? trustState
    if (trustState === before || statusFingerprint(trustState) === statusFingerprint(before)) break
  }
  return trustState
}

function statusFingerprint({ held }: TrustState): string {
  return [...held].map(([hex, { status }]) => `${hex}${status.tag}`).join()
}

type SortKey = readonly [group: number, a: number, b: number, id: Bytes]

const none = new Uint8Array()

function sortKey({ body, id }: ParsedStatement): SortKey {
  const last = id ?? none
  if (body === null) return [8, 0, 0, last]
  switch (body.tag) {
    case 'trust':
      return [0, body.trust.version, 0, last]
    case 'release':
      return [1, body.release.epoch, body.release.seq, last]
    case 'control':
      return [2, body.control.head.issuedMs, 0, last]
    case 'era':
      return [3, body.era.seq, 0, last]
    case 'revoke':
      return [4, body.revoke.head.issuedMs, 0, last]
    case 'variables':
    case 'unknown':
    default:
      return [5, 0, 0, last]
  }
}

function compareSortKeys(a: SortKey, b: SortKey): number {
  return a[0] - b[0] || a[1] - b[1] || a[2] - b[2] || compare(a[3], b[3])
}

function statementRow(item: ParsedStatement, trustState: TrustState | null): VerificationRow {
  const result = verifyOffline(item.bytes, trustState)
  const { have, need, signers, id } = result
  const what = describeStatement(item)
  const base = { source: item.source, what, id: item.id ?? id, have, need, signers }
  if (item.misnamed) {
    const reason = 'the file name does not match the statement id'
    return { ...base, verdict: 'refused', code: 'NOT_CANONICAL', reason, hint: null }
  }
  const hint = result.code === 'TRUST_GAP' && trustState === null ? noTrust.hint : null
  return { ...base, verdict: verdictOf(result), code: result.code, reason: result.message, hint }
}

function verdictOf({ code, id, trustState }: OfflineVerification): VerificationRow['verdict'] {
  if (code === null) return 'admitted'
  const status = id === null ? null : trustState?.held.get(toHex(id))?.status.tag
  return status === 'pending' || status === 'kept' ? status : 'refused'
}

function describeStatement({ body, statement }: ParsedStatement): string {
  switch (body?.tag) {
    case 'trust':
      return `trust ${body.trust.version}`
    case 'release': {
      const { channel, epoch, seq, label } = body.release
      return `release ${channel} ${epoch}.${seq} "${escapeText(label)}"`
    }
    case 'control':
      return `${body.control.action} of ${toShortZ32(body.control.release)}`
    case 'era':
      return `era "${escapeText(body.era.name)}" ${body.era.action}`
    case 'revoke':
      return `revoke of invite ${toShortZ32(body.revoke.invite)}`
    case 'variables':
      return `change ${body.variables.seq} of the variables of ${body.variables.channel}`
    case 'unknown':
    case undefined:
    default:
      if (statement?.type === keyPartType) return 'key record'
      return statement === null ? 'statement' : `statement of type ${statement.type}`
  }
}

/** Checks an answer's signature, and that a known trust lists its key. */
function answerRow(
  { source, answer }: Extract<InputRecord, { readonly tag: 'answer' }>,
  parsed: readonly ParsedStatement[],
  trustState: TrustState | null
): VerificationRow {
  const what = `answer to ${toShortZ32(answer.statement)}`
  const base = { source, what, id: answer.statement, have: 0, need: 1, signers: [], hint: null }
  const canonical =
    parsed.find(({ id }) => id !== null && equal(id, answer.statement))?.statement?.canonical ??
    trustState?.held.get(toHex(answer.statement))?.parsed.known.statement.canonical
  if (canonical === undefined) {
    const hint = 'verify a folder that contains both the request and the answer'
    const reason = 'the request for this answer is missing'
    return { ...base, verdict: 'refused', code: 'WRONG_TYPE', reason, hint }
  }
  const signature = decodeEntry(answer.entry)
  if (signature === null || !verify(canonical, signature.signature, signature.key)) {
    const reason = 'the signature does not verify'
    return { ...base, verdict: 'refused', code: 'BAD_SIGNATURE', reason }
  }
  const label = findKeyLabel(trustState, signature.key)
  if (label === null) {
    const reason = `key ${toShortZ32(signature.key)} is not listed in any known trust`
    return { ...base, verdict: 'refused', code: 'BAD_KEY', reason }
  }
  const reason = 'the signature verifies'
  return { ...base, verdict: 'admitted', code: null, reason, have: 1, signers: [label] }
}

type CheckResult = Pick<VerificationRow, 'what' | 'code' | 'reason'> &
  Partial<Pick<VerificationRow, 'id' | 'signers' | 'hint'>>

/** Returns no rows for statements and answers, which `verifyRecords` handles. */
function verifySingleSigner(
  record: InputRecord,
  trustState: TrustState | null
): readonly VerificationRow[] {
  if (record.tag === 'statement' || record.tag === 'answer') return []
  const { source } = record
  const result =
    record.tag === 'unreadable'
      ? { what: 'file', code: record.code, reason: record.message, hint: record.hint }
      : checkRecord(record, trustState)
  const have = result.code === null ? 1 : 0
  const verdict = result.code === null ? 'admitted' : 'refused'
  return [{ source, verdict, have, need: 1, id: null, signers: [], hint: null, ...result }]
}

type DecodableRecord = Exclude<InputRecord, { readonly tag: 'answer' | 'unreadable' }>

function checkRecord({ tag, bytes }: DecodableRecord, trustState: TrustState | null): CheckResult {
  try {
    if (tag === 'card') return checkCard(bytes)
    if (tag === 'invite') return checkInviteFile(decodeInviteFile(bytes), trustState)
    if (tag === 'membership') return checkMembership(bytes, trustState)
    return checkEvidence(bytes, trustState)
  } catch (error) {
    if (!isOtaError(error)) throw error
    return { what: tag, code: error.code, reason: error.message }
  }
}

function checkCard(bytes: Bytes): CheckResult {
  const card = decodeCard(bytes)
  const what = `card of "${escapeText(card.label)}"`
  if (!verify(cardCanonical(card), card.signature, card.key)) {
    return { what, code: 'BAD_SIGNATURE', reason: 'the card is not signed by its key' }
  }
  return { what, code: null, reason: `signed by key ${toShortZ32(card.key)}`, id: card.key }
}

/**
 * Checks the enrol key's signature and that the seed matches the invite's key. Given a trust state,
 * also checks that the invite is valid in that network.
 */
function checkInviteFile(file: InviteFile, trustState: TrustState | null): CheckResult {
  const { invite } = file
  const what = `invite for ${invite.slots} slots`
  const id = invite.invite
  const error = findInviteError(file)
  if (error !== null) return { what, id, code: error.code, reason: error.message }
  const rejection = trustState === null ? null : checkInviteAgainstTrust(invite, trustState)
  if (rejection !== null) return { what, id, ...rejection }
  const signers = trustState?.trust ? signerLabels(trustState, 'enrol', invite.enrol) : []
  return { what, id, code: null, reason: 'signed by an enrol key', signers }
}

function checkInviteAgainstTrust(
  { network, enrol, invite }: InviteFile['invite'],
  { network: expectedNetwork, trust, revokes }: TrustState
): { readonly code: Code; readonly reason: string } | null {
  if (!equal(network, expectedNetwork)) {
    return { code: 'WRONG_NETWORK', reason: 'the invite belongs to another network' }
  }
  if (trust !== null && !isInviteOf(trust.body, { invite, enrol })) {
    return { code: 'NOT_ELIGIBLE', reason: 'not signed by an enrol key of the current trust' }
  }
  const isRevoked = revokedSlotsOf({ revokes, trust }, invite) === null
  return isRevoked ? { code: 'NOT_ELIGIBLE', reason: 'the invite is revoked' } : null
}

function checkMembership(bytes: Bytes, trustState: TrustState | null): CheckResult {
  const membership = decodeMembership(bytes)
  const { slot, node, issuedMs } = membership.certificate
  const what = `certificate of slot ${slot}`
  if (trustState === null) return { what, id: node, ...noTrust }
  const verified = verifyMembership(trustState, membership, issuedMs)
  if (verified.tag === 'refused')
    return { what, id: node, code: verified.code, reason: verified.message }
  return { what, id: node, code: null, reason: `node ${toShortZ32(node)} has slot ${slot}` }
}

/** The role required to sign each kind of evidence. */
const roles: Partial<Record<Evidence['body']['tag'], RoleName>> = {
  attest: 'build',
  brake: 'brake',
  beacon: 'beacon'
}

function checkEvidence(bytes: Bytes, trustState: TrustState | null): CheckResult {
  if (trustState === null) return { what: 'evidence', ...noTrust }
  const evidence = decodeEvidence(bytes, trustState.network)
  const { body, signer, canonical } = evidence
  const what = body.tag
  const id = statementId(canonical)
  if (!verifyEvidence(evidence)) {
    return { what, id, code: 'BAD_SIGNATURE', reason: 'the signature does not verify' }
  }
  const role = roles[body.tag]
  if (role === undefined) return { what, id, code: null, reason: 'signed by its node' }
  const signers = signerLabels(trustState, role, signer)
  if (signers.length === 0) {
    const reason = `key ${toShortZ32(signer)} does not have role ${role}`
    return { what, id, code: 'BAD_KEY', reason }
  }
  return { what, id, code: null, reason: `signed by a key with role ${role}`, signers }
}

const noTrust = {
  code: 'TRUST_GAP',
  reason: 'no trust is available to verify the signer',
  hint: 'pass --network JOIN, --home DIR, or a folder that also contains the trusts'
} as const

function signerLabels({ trust }: TrustState, role: RoleName, key: Bytes): readonly string[] {
  const members = trust === null ? [] : roleMembers(trust.body, role)
  return members.filter((member) => equal(member.key, key)).map(({ label }) => label)
}

/** Returns a key's label in any known trust, or null. */
function findKeyLabel(trustState: TrustState | null, key: Bytes): string | null {
  const trusts = [...(trustState?.held.values() ?? [])].flatMap(({ parsed }) =>
    parsed.tag === 'trust' ? [parsed.known.body] : []
  )
  for (const { roles: all } of trusts.toReversed()) {
    const found = all.flatMap(({ members }) => members).find((member) => equal(member.key, key))
    if (found !== undefined) return found.label
  }
  return null
}
