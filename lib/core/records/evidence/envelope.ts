/** The envelope of evidence: its canonical (signed) form and its two wire forms. */
import { concat, equal, isZero, type Bytes } from '../../base/bytes.ts'
import { OtaError } from '../../base/errors.ts'
import { evidenceBodyBytesMax, evidenceBytesMax } from '../../base/limits.ts'
import { checkSize, decodeWhole, struct, encodeWhole, type Fail } from '../codec/codec.ts'
import { Reader } from '../codec/reader.ts'
import { blob, fixed, uint } from '../codec/primitives.ts'
import { Writer } from '../codec/writer.ts'
import {
  EVIDENCE,
  type Evidence,
  type EvidenceDraft,
  type EvidenceName,
  type EvidenceBody
} from './types.ts'
import { bodies } from './bodies.ts'

/** Domain tag of evidence; 18 bytes, no terminator. */
const EVIDENCE_TAG = 'upswell/evidence/1'
/** Wire version with the whole signer key. */
const VERSION_KEY = 1
/** Wire version with 8 bytes of the id of the signer's certificate in place of the key. */
const VERSION_REF = 0x81
const NETWORK_REF_BYTES = 8
const SIGNER_REF_BYTES = 8
const SIGNATURE_BYTES = 64
/** Size of the domain tag, network, type and signer at the start of the canonical form. */
const HEAD_BYTES = 18 + 32 + 1 + 32

export type UnsignedEvidence = Omit<Evidence, 'signature' | 'wire'>

const names = new Map<number, EvidenceName>(
  // Cast: the keys of EVIDENCE are its names.
  Object.entries(EVIDENCE).map(([name, type]) => [type, name as EvidenceName])
)

/** The fields shared by the canonical and wire forms. */
const tail = struct({
  subject: fixed(16),
  stage: uint,
  interval: uint,
  seq: uint,
  tsS: uint,
  ttlS: uint,
  body: blob(evidenceBodyBytesMax)
})

/**
 * Builds the canonical bytes for `signer` at `tsS` (unix seconds). Throws `NOT_CANONICAL` or
 * `OVER_LIMIT` for an invalid draft.
 */
export function encodeEvidence(
  network: Bytes,
  signer: Bytes,
  tsS: number,
  draft: EvidenceDraft
): UnsignedEvidence {
  const writer = new Writer(draft.body.tag)
  checkEvidenceHeader(draft, writer.reject)
  writeHead(writer, network, draft.body.tag, signer)
  // Fields are listed because V8 is slow to add to an object made by a spread.
  const { subject, stage, interval, seq, ttlS, body } = draft
  tail.write(writer, { subject, stage, interval, seq, tsS, ttlS, body: encodeBody(body) })
  const canonical = writer.finish()
  return { subject, stage, interval, seq, ttlS, body, network, signer, tsS, canonical }
}

/** Attaches the signature and builds the wire form with the full key. */
export function sealEvidence(unsigned: UnsignedEvidence, signature: Bytes): Evidence {
  const { subject, stage, interval, seq, ttlS, body, network, signer, tsS, canonical } = unsigned
  const head = Uint8Array.of(VERSION_KEY, EVIDENCE[body.tag])
  const tailBytes = canonical.subarray(HEAD_BYTES)
  const net = network.subarray(0, NETWORK_REF_BYTES)
  const wire = concat([head, net, signer, tailBytes, signature])
  return {
    subject,
    stage,
    interval,
    seq,
    ttlS,
    body,
    network,
    signer,
    tsS,
    canonical,
    signature,
    wire
  }
}

/** The short wire form, for peers that have the certificate. `ref` is its 8-byte id prefix. */
export function shortenEvidence(
  { body, network, canonical, signature }: Evidence,
  ref: Bytes
): Bytes {
  const head = Uint8Array.of(VERSION_REF, EVIDENCE[body.tag])
  const tailBytes = canonical.subarray(HEAD_BYTES)
  return concat([head, network.subarray(0, NETWORK_REF_BYTES), ref, tailBytes, signature])
}

/**
 * Decodes the wire form with the full key, without verifying the signature. Throws `OVER_LIMIT`,
 * `UNSUPPORTED`, `WRONG_NETWORK` or `NOT_CANONICAL`.
 */
export function decodeEvidence(wire: Bytes, network: Bytes): Evidence {
  const evidence = decodeEvidenceBy(wire, network, noSigner)
  if (evidence !== null) return evidence
  throw new OtaError('UNSUPPORTED', 'evidence must identify its signer by key, not by certificate')
}

const noSigner = (): null => null

/** Extracts the signer's key from the wire form without any validation. */
export function signerIn(wire: Bytes): Bytes {
  const start = 2 + NETWORK_REF_BYTES
  return wire.subarray(start, start + 32)
}

/**
 * Decodes either wire form. `signerOf` resolves an 8-byte certificate reference to a key. If it
 * cannot, the result is null and the caller should request the certificate. The result's `wire`
 * always has the full key. Throws like `decodeEvidence`.
 */
export function decodeEvidenceBy(
  wire: Bytes,
  network: Bytes,
  signerOf: (ref: Bytes) => Bytes | null
): Evidence | null {
  checkSize(wire.byteLength, { what: 'evidence', bytesMax: evidenceBytesMax })
  const reader = new Reader(wire, 'evidence')
  const version = reader.u8()
  if (version !== VERSION_KEY && version !== VERSION_REF) {
    reader.fail('UNSUPPORTED', `wire version ${version}`)
  }
  const name = names.get(reader.u8())
  if (name === undefined) return reader.fail('UNSUPPORTED', 'unknown type')
  if (!equal(reader.raw(NETWORK_REF_BYTES), network.subarray(0, NETWORK_REF_BYTES))) {
    reader.fail('WRONG_NETWORK', 'made for another network')
  }
  const short = version === VERSION_REF
  const signer = short ? signerOf(reader.raw(SIGNER_REF_BYTES)) : reader.raw(32)
  if (signer === null) return null
  const rest = reader.raw(Math.max(0, reader.remaining - SIGNATURE_BYTES))
  const signature = reader.raw(SIGNATURE_BYTES)
  return sealEvidence(readParts(name, network, signer, rest), signature)
}

function readParts(
  name: EvidenceName,
  network: Bytes,
  signer: Bytes,
  rest: Bytes
): UnsignedEvidence {
  const fields = decodeWhole(tail, rest, { what: name, bytesMax: evidenceBytesMax })
  const draft: EvidenceDraft = { ...fields, body: decodeBody(name, fields.body) }
  const writer = new Writer(name)
  checkEvidenceHeader(draft, writer.reject)
  writeHead(writer, network, name, signer)
  writer.raw(rest)
  return { ...draft, network, signer, tsS: fields.tsS, canonical: writer.finish() }
}

function encodeBody(body: EvidenceBody): Bytes {
  return encodeWhole<unknown>(bodies[body.tag], Reflect.get(body, body.tag), body.tag)
}

function decodeBody(tag: EvidenceName, bytes: Bytes): EvidenceBody {
  const options = { what: tag, bytesMax: evidenceBodyBytesMax }
  // Cast: the codec of that tag has read the body.
  return { tag, [tag]: decodeWhole<unknown>(bodies[tag], bytes, options) } as EvidenceBody
}

function writeHead(writer: Writer, network: Bytes, name: EvidenceName, signer: Bytes): void {
  writer.tag(EVIDENCE_TAG)
  fixed(32).write(writer, network)
  writer.u8(EVIDENCE[name])
  fixed(32).write(writer, signer)
}

/**
 * Checks that stage, interval, seq and subject are valid for the body's type. Unused fields must be
 * zero, or one report could be published under several ids.
 */
function checkEvidenceHeader(draft: EvidenceDraft, fail: Fail): void {
  const { body, stage, interval, seq } = draft
  const requireZero = (name: string, value: number): void => {
    if (value !== 0) fail('NOT_CANONICAL', `${name} of ${body.tag} must be 0, got ${value}`)
  }
  switch (body.tag) {
    case 'enrol':
      return requireZero('seq', seq)
    case 'outcome':
      return checkOutcome(draft, fail)
    case 'census':
      requireZero('stage', stage)
      if (seq > 1) fail('NOT_CANONICAL', `seq of census must be 0 or 1, got ${seq}`)
      return
    case 'verdict':
      if (seq !== stage) fail('NOT_CANONICAL', `seq of verdict must equal its stage, got ${seq}`)
      return
    case 'presence':
    case 'trial':
      requireZero('stage', stage)
      return requireZero('interval', interval)
    case 'attest':
      return requireZero('interval', interval)
    case 'vote':
    case 'brake':
      return requireZero('stage', stage)
    case 'endorse':
      requireZero('stage', stage)
      requireZero('interval', interval)
      if (!equal(draft.subject, body.endorse.release.subarray(0, 16))) {
        fail('NOT_CANONICAL', 'subject of endorse must be a prefix of its release id')
      }
      return
    case 'beacon':
      requireZero('stage', stage)
      requireZero('interval', interval)
      if (!isZero(draft.subject)) fail('NOT_CANONICAL', 'a beacon must not have a subject')
  }
}

/** Stage 0 is the shadow phase: one report per canary, and the only use of `unable`. */
function checkOutcome({ body, stage, seq }: EvidenceDraft, fail: Fail): void {
  if (body.tag !== 'outcome') return
  if (seq === 0) fail('NOT_CANONICAL', 'seq of outcome must be its checkpoint + 1, got 0')
  if (stage > 0 && body.outcome.result === 'unable') {
    fail('NOT_CANONICAL', 'result unable is valid only in the shadow stage')
  }
  if (stage === 0 && (seq !== 1 || body.outcome.arm !== 'canary')) {
    fail('NOT_CANONICAL', 'a shadow outcome must have seq 1 and arm canary')
  }
}
