/** Verifies a set of signed records offline. */
import { compare, equal, isZero, toHex, type Bytes } from '../../../core/base/bytes.ts'
import { isOtaError } from '../../../core/base/errors.ts'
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
import { verifySingleSigner, findKeyLabel } from './single-signer-records.ts'
import { idInName, type InputRecord } from './read-records.ts'
import type { VerificationRow } from './result-row.ts'
import { keyPartType } from '../../../core/records/authority/key-record.ts'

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
  return {
    rows: [...statements.map(({ row }) => row), ...answers, ...others],
    trustState
  }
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
  const none = { source, bytes, statement: null, id: null, body: null, misnamed: false }
  try {
    const statement = decodeStatement(bytes)
    const id = statementId(statement.canonical)
    const named = idInName(source)
    return {
      ...none,
      statement,
      id,
      body: tryDecodeBody(statement),
      misnamed: named !== null && !equal(named, id)
    }
  } catch (error) {
    if (!isOtaError(error)) throw error
    return none
  }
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
  try {
    return { ...item, statement: merged, bytes: encodeStatement(merged) }
  } catch (error) {
    // The merged signatures exceed the limit, so use only this file's.
    if (!isOtaError(error, 'OVER_LIMIT')) throw error
    return item
  }
}

function tryDecodeBody(statement: Statement): Body | null {
  try {
    return decodeBody(statement)
  } catch (error) {
    if (!isOtaError(error)) throw error
    return null
  }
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
  const base = {
    source: item.source,
    what: describeStatement(item),
    id: item.id ?? id,
    have,
    need,
    signers
  }
  if (item.misnamed) {
    const reason = 'the file name does not match the statement id'
    return { ...base, verdict: 'refused', code: 'NOT_CANONICAL', reason, hint: null }
  }
  const hint = result.code === 'TRUST_GAP' && trustState === null ? noTrustHint : null
  return { ...base, verdict: verdictOf(result), code: result.code, reason: result.message, hint }
}

const noTrustHint = 'pass --network JOIN, --home DIR, or a folder that also contains the trusts'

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
