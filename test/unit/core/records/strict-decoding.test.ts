/** Decoders accept only canonical encodings. */
import test from 'brittle'
import * as fc from 'fast-check'
import { concat, equal, fromHex, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { isOtaError } from '../../../../lib/core/base/errors.ts'
import { decodeBody, encodeBody } from '../../../../lib/core/records/authority/statement-body.ts'
import {
  decodeInvite,
  decodeMembership,
  encodeInvite
} from '../../../../lib/core/records/authority/membership.ts'
import { decodePolicy } from '../../../../lib/core/records/authority/policy.ts'
import {
  decodeStatement,
  encodeStatement
} from '../../../../lib/core/records/authority/statement.ts'
import {
  decodeEvidence,
  encodeEvidence,
  sealEvidence
} from '../../../../lib/core/records/evidence/envelope.ts'
import {
  cardCanonical,
  decodeAnswer,
  decodeCard,
  decodeInviteFile,
  decodeRequest,
  encodeAnswer,
  encodeCard,
  encodeInviteFile,
  encodeRequest
} from '../../../../lib/core/records/signer-exchange.ts'
import { goldens, type GoldenFile } from '../../../support/core/records/goldens.ts'
import type { Refusal } from '../../../support/core/records/invalid-vectors.ts'
import { network } from '../../../support/core/records/samples.ts'

/** Decodes and re-encodes. */
type RoundTrip = (bytes: Bytes) => Bytes

const statement: RoundTrip = (bytes) => {
  const read = decodeStatement(bytes)
  const body = decodeBody(read)
  if (body.tag === 'unknown') return encodeStatement(read)
  const { type, bytes: encoded } = encodeBody(body)
  return encodeStatement({ ...read, type, body: encoded })
}

const evidence: RoundTrip = (bytes) => {
  const { signer, tsS, signature, ...draft } = decodeEvidence(bytes, network)
  return sealEvidence(encodeEvidence(network, signer, tsS, draft), signature).wire
}

const membership: RoundTrip = (bytes) => {
  const { invite, certificate } = decodeMembership(bytes)
  const rest = [invite.signature, certificate.canonical, certificate.signature]
  return concat([encodeInvite(invite), ...rest])
}

const again: Readonly<Record<string, RoundTrip>> = {
  membership,
  request: (bytes) => encodeRequest(decodeRequest(bytes)),
  answer: (bytes) => encodeAnswer(decodeAnswer(bytes)),
  'invite file': (bytes) => encodeInviteFile(decodeInviteFile(bytes)),
  invite: (bytes) => {
    const read = decodeInvite(bytes)
    return concat([encodeInvite(read), read.signature])
  }
}

const card: RoundTrip = (bytes) => {
  const read = decodeCard(bytes)
  const written = encodeCard(read, () => read.signature)
  return equal(cardCanonical(read), written.subarray(0, -64)) ? written : bytes.subarray(1)
}

function readers(): readonly (readonly [string, Bytes, RoundTrip])[] {
  const rows = (file: GoldenFile, reader: RoundTrip | null) =>
    goldens(file).flatMap(({ name, hex }) => {
      const own = reader ?? (name.startsWith('card') ? card : again[name])
      return own === undefined ? [] : [[name, fromHex(hex), own] as const]
    })
  return [
    ...rows('statements', statement),
    ...rows('evidence', evidence),
    ...rows('membership', null),
    ...rows('people', null)
  ]
}

/** Returns the error code, or whether the bytes round-trip. */
function outcome(bytes: Bytes, reader: RoundTrip): string {
  try {
    return equal(reader(bytes), bytes) ? 'same' : 'DIFFERS'
  } catch (error) {
    if (isOtaError(error)) return error.code
    throw error
  }
}

const expectedCodes = ['NOT_CANONICAL', 'OVER_LIMIT', 'UNSUPPORTED', 'BAD_TRUST', 'POLICY_INVALID']

test('every prefix of every golden is refused', (t) => {
  let prefixes = 0
  for (const [name, bytes, reader] of readers()) {
    const accepted: number[] = []
    for (let size = 0; size < bytes.byteLength; size++) {
      if (!expectedCodes.includes(outcome(bytes.subarray(0, size), reader))) accepted.push(size)
      prefixes++
    }
    t.alike(accepted, [], name)
  }
  t.comment(`${prefixes} prefixes`)
  t.ok(prefixes > 10_000)
})

test('every flipped bit of every golden is refused or is another canonical record', (t) => {
  let flips = 0
  const allowed = new Set([...expectedCodes, 'WRONG_NETWORK', 'same'])
  for (const [name, bytes, reader] of readers()) {
    const wrong: string[] = []
    for (let bit = 0; bit < bytes.byteLength * 8; bit++) {
      const flipped = bytes.slice()
      flipped[bit >> 3]! ^= 1 << (bit & 7)
      const result = outcome(flipped, reader)
      if (!allowed.has(result)) wrong.push(`bit ${bit}: ${result}`)
      flips++
    }
    t.alike(wrong, [], name)
  }
  t.comment(`${flips} bit flips`)
  t.ok(flips > 80_000)
})

test('a byte after the end of any golden is refused', (t) => {
  for (const [name, bytes, reader] of readers()) {
    t.is(outcome(concat([bytes, Uint8Array.of(0)]), reader), 'NOT_CANONICAL', name)
  }
})

const claimed: Readonly<Record<Refusal['record'], RoundTrip>> = {
  statement,
  evidence,
  membership,
  policy: (bytes) => {
    decodePolicy(bytes)
    return bytes
  }
}

test('every must-fail vector is refused with its code', (t) => {
  // Cast: the file is written from `refusals()`, which a test compares.
  const vectors = goldens('refused') as unknown as readonly Refusal[]
  for (const { name, record, hex, code } of vectors) {
    t.is(outcome(fromHex(hex), claimed[record]), code, `${record}: ${name}`)
  }
  t.ok(vectors.length >= 160, `${vectors.length} vectors`)
})

test('random bytes never make a decoder throw anything but a coded error', async (t) => {
  const all = [...readers()]
  await fc.assert(
    fc.property(
      fc.nat(all.length - 1),
      fc.uint8Array({ maxLength: 200 }),
      fc.nat(),
      (i, noise, at) => {
        const [, bytes, reader] = all[i]!
        const from = at % bytes.byteLength
        const mixed = concat([bytes.subarray(0, from), noise, bytes.subarray(from + noise.length)])
        return [...expectedCodes, 'WRONG_NETWORK', 'same'].includes(outcome(mixed, reader))
      }
    ),
    { numRuns: 500 }
  )
  t.pass('500 mixtures')
})
