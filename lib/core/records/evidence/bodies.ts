/** The binary format of each type of evidence body. */
import { refine, struct, type Codec, type Fail, type Infer } from '../codec/codec.ts'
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

/**
 * Evidence has no extensions (a new field needs a new type), so unknown values are `UNSUPPORTED`.
 */
const upTo = (max: number): Codec<number> => within(u8, { min: 0, max, code: 'UNSUPPORTED' })

const enrolFields = {
  arm: oneOf(['baseline', 'canary']),
  stratum: u8,
  dataMask: u16
}

const metric = struct({ checkpoint: u8, metric: u8, bucket: i16 })

/** A count byte and up to five metrics, in the given order. */
const metrics: Codec<readonly Infer<typeof metric>[]> = {
  write(writer, values) {
    checkMetrics(values.length, writer.reject)
    writer.u8(values.length)
    for (const value of values) metric.write(writer, value)
  },
  read(reader) {
    const count = reader.u8()
    checkMetrics(count, reader.reject)
    return Array.from({ length: count }, () => metric.read(reader))
  }
}

function checkMetrics(count: number, fail: Fail): void {
  if (count > 5) fail('OVER_LIMIT', `at most 5 metrics, have ${count}`)
}

const choice: Codec<-1 | 0 | 1> = {
  write: (writer, value) => writer.i8(value),
  read(reader) {
    const value = i8.read(reader)
    if (value === -1 || value === 0 || value === 1) return value
    return reader.fail('UNSUPPORTED', `unknown choice ${value}`)
  }
}

export const bodies = {
  enrol: struct(enrolFields),
  /** Cumulative: repeats the enrol fields. Its checkpoint is `seq - 1` of the statement. */
  outcome: struct({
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
    /** Failed attempts so far. */
    tries: u8,
    metrics
  }),
  census: struct({
    /** First 8 bytes of the running release's id; zeros: none. */
    running: fixed(8),
    protoLow: u8,
    protoHigh: u8,
    eraBits: u32,
    migratable: bool,
    platform: upTo(6),
    flags: upTo(31)
  }),
  verdict: struct({ word: oneOf(['widen-to', 'halted', 'completed']) }),
  /** A node's current state. Its subject is the release whose rollout it follows, or zeros. */
  presence: struct({
    /** `waiting` to start or rejoin that rollout, or `started`; `idle` without one; `left` as it stops. */
    state: oneOf(['idle', 'waiting', 'started', 'left']),
    /** First 8 bytes of the running release's id; zeros: none. */
    running: fixed(8)
  }),
  /** A server's latest word on a change of variables. */
  trial: struct({
    /** `skipped`: the server's own settings override the change. */
    result: oneOf(['trying', 'passed', 'failed', 'skipped']),
    /** `fleet`: it repeats a verdict whose reports are getting lost with their servers. */
    cause: oneOf(['none', 'start', 'health', 'errors', 'fleet'])
  }),
  attest: struct({ treeDigest: id, recipe: id, environment: id }),
  vote: struct({ choice, reason: note(64) }),
  brake: struct({
    reason: oneOf(['other', 'security', 'data-loss', 'outage']),
    severity: u8,
    evidence: id,
    note: note(96)
  }),
  beacon: refine(struct({ trustVersion: uint, trustId: id, digest: key }), (beacon, fail) => {
    if (beacon.trustVersion < 1) fail('NOT_CANONICAL', 'trust versions begin at 1')
  }),
  /** An endorsement by the external key named in a release's policy. */
  endorse: struct({
    /** The full id, so that an external signer need not rely on the 16-byte subject. */
    release: id,
    /** False if the endorsement is withdrawn. */
    given: bool
  })
}
