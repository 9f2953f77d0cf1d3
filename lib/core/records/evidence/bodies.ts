/** The binary format of each type of evidence body. */
import { unreachable } from '../../base/assert.ts'
import type { Bytes } from '../../base/bytes.ts'
import { evidenceBodyBytesMax } from '../../base/limits.ts'
import { decodeWhole, encodeWhole, refine, struct, type Codec, type Fail } from '../codec/codec.ts'
import {
  bool,
  fixed,
  i16,
  i8,
  id,
  key,
  note,
  oneOf,
  u16,
  u32,
  u8,
  uint,
  within
} from '../codec/primitives.ts'
import type {
  Attest,
  Beacon,
  Brake,
  Census,
  Endorse,
  Enrol,
  EvidenceBody,
  EvidenceName,
  Metric,
  Outcome,
  Verdict,
  Vote,
  Presence
} from './types.ts'

/**
 * Evidence has no extensions (a new field needs a new type), so unknown values are `UNSUPPORTED`.
 */
const upTo = (max: number): Codec<number> => within(u8, { min: 0, max, code: 'UNSUPPORTED' })

const enrolFields = {
  arm: oneOf(['control', 'canary']),
  stratum: u8,
  dataMask: u16
}
const enrol: Codec<Enrol> = struct(enrolFields)

const metric: Codec<Metric> = struct({ checkpoint: u8, metric: u8, bucket: i16 })

/** A count byte and up to five metrics, in the given order. */
const metrics: Codec<readonly Metric[]> = {
  write(writer, values) {
    checkMetrics(values.length, (code, reason) => writer.fail(code, reason))
    writer.u8(values.length)
    for (const value of values) metric.write(writer, value)
  },
  read(reader) {
    const count = reader.u8()
    checkMetrics(count, (code, reason) => reader.fail(code, reason))
    return Array.from({ length: count }, () => metric.read(reader))
  }
}

function checkMetrics(count: number, fail: Fail): void {
  if (count > 5) fail('OVER_LIMIT', `at most 5 metrics, have ${count}`)
}

const outcome: Codec<Outcome> = struct({
  ...enrolFields,
  result: oneOf(['ok', 'fail', 'unable']),
  cause: oneOf([
    'none',
    'crash-loop',
    'health',
    'taken-back',
    'egress',
    'migration',
    'hand-over',
    'shadow'
  ]),
  tries: u8,
  metrics
})

const census: Codec<Census> = struct({
  running: fixed(8),
  protoLow: u8,
  protoHigh: u8,
  eraBits: u32,
  migratable: oneOf<boolean>([false, true]),
  platform: upTo(6),
  flags: upTo(31)
})

const verdict: Codec<Verdict> = struct({ word: oneOf(['widen-to', 'halted', 'completed']) })

const presence: Codec<Presence> = struct({
  state: oneOf(['idle', 'waiting', 'started', 'left']),
  running: fixed(8)
})

const attest: Codec<Attest> = struct({ treeDigest: id, recipe: id, environment: id })

const choice: Codec<Vote['choice']> = {
  write: (writer, value) => writer.i8(value),
  read(reader) {
    const value = i8.read(reader)
    if (value === -1 || value === 0 || value === 1) return value
    return reader.fail('UNSUPPORTED', `unknown choice ${value}`)
  }
}

const vote: Codec<Vote> = struct({ choice, reason: note(64) })

const brake: Codec<Brake> = struct({
  reason: oneOf(['other', 'security', 'data-loss', 'outage']),
  severity: u8,
  evidence: id,
  note: note(96)
})

const beacon: Codec<Beacon> = refine(
  struct({ trustVersion: uint, trustId: id, digest: key }),
  ({ trustVersion }, fail) => {
    if (trustVersion < 1) fail('NOT_CANONICAL', 'trust versions begin at 1')
  }
)

const endorse: Codec<Endorse> = struct({ release: id, given: bool })

/** The bytes of a body, without type or length. Throws `NOT_CANONICAL`, `OVER_LIMIT`. */
export function encodeEvidenceBody(body: EvidenceBody): Bytes {
  switch (body.tag) {
    case 'enrol':
      return encodeWhole(enrol, body.enrol, 'enrol')
    case 'outcome':
      return encodeWhole(outcome, body.outcome, 'outcome')
    case 'census':
      return encodeWhole(census, body.census, 'census')
    case 'verdict':
      return encodeWhole(verdict, body.verdict, 'verdict')
    case 'presence':
      return encodeWhole(presence, body.presence, 'presence')
    case 'attest':
      return encodeWhole(attest, body.attest, 'attest')
    case 'vote':
      return encodeWhole(vote, body.vote, 'vote')
    case 'brake':
      return encodeWhole(brake, body.brake, 'brake')
    case 'beacon':
      return encodeWhole(beacon, body.beacon, 'beacon')
    case 'endorse':
      return encodeWhole(endorse, body.endorse, 'endorse')
    default:
      return unreachable(body)
  }
}

/** Throws `NOT_CANONICAL`, `OVER_LIMIT`, or `UNSUPPORTED` for an unlisted value. */
export function decodeEvidenceBody(name: EvidenceName, bytes: Bytes): EvidenceBody {
  const options = { what: name, bytesMax: evidenceBodyBytesMax }
  switch (name) {
    case 'enrol':
      return { tag: name, enrol: decodeWhole(enrol, bytes, options) }
    case 'outcome':
      return { tag: name, outcome: decodeWhole(outcome, bytes, options) }
    case 'census':
      return { tag: name, census: decodeWhole(census, bytes, options) }
    case 'verdict':
      return { tag: name, verdict: decodeWhole(verdict, bytes, options) }
    case 'presence':
      return { tag: name, presence: decodeWhole(presence, bytes, options) }
    case 'attest':
      return { tag: name, attest: decodeWhole(attest, bytes, options) }
    case 'vote':
      return { tag: name, vote: decodeWhole(vote, bytes, options) }
    case 'brake':
      return { tag: name, brake: decodeWhole(brake, bytes, options) }
    case 'beacon':
      return { tag: name, beacon: decodeWhole(beacon, bytes, options) }
    case 'endorse':
      return { tag: name, endorse: decodeWhole(endorse, bytes, options) }
    default:
      return unreachable(name)
  }
}
