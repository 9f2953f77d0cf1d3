// Malformed records and signatures: type confusion, truncation, bit flips and invalid keys.
import test from 'brittle'
import sodium from 'sodium-native'
import { alloc, concat, copy, fromHex, fromText, type Bytes } from '../../lib/core/base/bytes.ts'
import { isOtaError } from '../../lib/core/base/errors.ts'
import { pathsInHome, type PublisherContext } from '../../lib/publisher/context.ts'
import { readInvite } from '../../lib/publisher/drafts/invite.ts'
import { readCard } from '../../lib/publisher/keys/card.ts'
import { toLine } from '../../lib/core/trust/z32-file.ts'
import { readAnswers, readRequest, draftFromStatement } from '../../lib/publisher/drafts/request.ts'
import {
  decodeInvite,
  encodeInvite,
  encodeMembership
} from '../../lib/core/records/authority/membership.ts'
import { decodeStatement, type Entry } from '../../lib/core/records/authority/statement.ts'
import { Writer } from '../../lib/core/records/codec/writer.ts'
import { encodeEvidence, sealEvidence } from '../../lib/core/records/evidence/envelope.ts'
import {
  cardCanonical,
  encodeAnswer,
  encodeCard,
  encodeInviteFile,
  encodeRequest
} from '../../lib/core/records/signer-exchange.ts'
import { readPolicyFile } from '../../lib/core/rollout/plan/read-policy-file.ts'
import type { TrustState } from '../../lib/core/trust/state/trust-state.ts'
import { emptyTrustState } from '../../lib/core/trust/state/derive-state.ts'
import { admit, type AdmissionVerdict } from '../../lib/core/trust/intake/admit.ts'
import { sign, type KeyPair } from '../../lib/core/trust/keys.ts'
import { verifyMembership } from '../../lib/core/trust/membership.ts'
import { verifyEvidence } from '../../lib/core/trust/sign.ts'
import { evidence, tsS } from '../support/core/records/evidence-samples.ts'
import { refusals } from '../support/core/records/invalid-vectors.ts'
import { decodeBody } from '../../lib/core/records/authority/statement-body.ts'
import { network, samples, startStates, signBytes } from './fuzz/corpus.ts'
import { MemoryDisk } from '../support/core/memory-disk.ts'
import { otherOrder } from '../support/core/malleable.ts'
import {
  idOf,
  keyOf,
  makeMembership,
  nodePair,
  person,
  testNowMs,
  wire
} from '../support/core/statements.ts'
import { refusalOf } from '../support/error-code.ts'

const initialState = startStates.find(({ name }) => name === 'trust 1')!.trustState
const sampleOf = (name: string) => samples.find((sample) => sample.name === name)!

test('S4 an invalid number in a policy is rejected with its path', (t) => {
  const fields: readonly (readonly [string, (value: unknown) => object])[] = [
    ['gate.treated', (value) => ({ gate: { treated: value } })],
    ['gate.controls', (value) => ({ gate: { controls: value } })],
    ['retry.host', (value) => ({ retry: { host: value } })],
    ['boots', (value) => ({ boots: value })]
  ]
  for (const [path, file] of fields) {
    for (const value of [-1, 1.5, '2', null]) {
      try {
        readPolicyFile({ plan: 'short', ...file(value) }, { nodes: 400 })
        t.fail(`${path} accepts ${String(value)}`)
      } catch (error) {
        if (!isOtaError(error)) throw error
        t.alike([error.code, error.facts['path']], ['POLICY_INVALID', path], String(value))
      }
    }
  }
})

/** A signed record type. `takes` checks whether its reader accepts the signatures. */
interface Signable {
  readonly name: string
  readonly canonical: Bytes
  readonly keyPairs: readonly KeyPair[]
  readonly takes: (signatures: readonly Bytes[]) => boolean | Promise<boolean>
}

function ofAuthority(name: string): Signable {
  const { statement, signers } = sampleOf(name)
  const keyPairs = signers.map(person)
  return {
    name,
    canonical: statement.canonical,
    keyPairs,
    takes: (signatures) => {
      const entries = signatures.map((signature, i): Entry => {
        return { alg: 1, bytes: concat([keyPairs[i]!.key, signature]) }
      })
      return admit(initialState, { ...statement, entries }, testNowMs).tag === 'admitted'
    }
  }
}

function ofEvidence(name: string): Signable {
  const { draft } = evidence[name]!
  const pair = nodePair(7)
  const unsigned = encodeEvidence(network.id, pair.key, tsS, draft)
  return {
    name,
    canonical: unsigned.canonical,
    keyPairs: [pair],
    takes: ([signature]) => verifyEvidence(sealEvidence(unsigned, signature!))
  }
}

const membership = makeMembership({ network: network.id, slot: 3, node: 8 })
const invitePair = nodePair(1_000_001)

function ofMembership(name: 'invite' | 'certificate'): Signable {
  const part = membership[name]
  return {
    name,
    canonical: part.canonical,
    keyPairs: [name === 'invite' ? person(4) : invitePair],
    takes: ([signature]) => {
      const signed = { ...part, signature: signature! }
      const other = { ...membership, [name]: signed }
      const whole = encodeMembership(other.invite, other.certificate)
      return verifyMembership(initialState, whole, testNowMs).tag === 'member'
    }
  }
}

const cardFields = { label: 'p7', key: keyOf(7), feed: idOf(9), draw: null }
const path = '/desk/paper'

async function contextWith(contents: Bytes): Promise<PublisherContext> {
  const disk = new MemoryDisk()
  await disk.writeDurable(path, toLine(contents))
  const clock = { wallMs: () => testNowMs, steadyMs: () => 0, after: () => () => {} }
  return {
    disk,
    clock,
    paths: pathsInHome('/desk'),
    random: { next: () => 0, fill: (bytes) => bytes }
  }
}

const card: Signable = {
  name: 'card',
  canonical: cardCanonical(cardFields),
  keyPairs: [person(7)],
  takes: async ([signature]) => {
    const context = await contextWith(encodeCard(cardFields, () => signature!))
    return await readCard(context, path).then(
      () => true,
      () => false
    )
  }
}

test('S7 a signature for one record type is invalid for every other', async (t) => {
  const kinds: readonly Signable[] = [
    ...['trust 2', 'release 1', 'pause', 'era', 'revoke', 'type 200'].map(ofAuthority),
    ...['enrol', 'outcome', 'census', 'verdict', 'attest', 'vote', 'brake', 'beacon'].map(
      ofEvidence
    ),
    ofMembership('invite'),
    ofMembership('certificate'),
    card
  ]
  let pairs = 0
  for (const expected of kinds) {
    for (const signedKind of kinds) {
      // The right keys sign the bytes of the other record.
      const taken = await expected.takes(
        expected.keyPairs.map((pair) => sign(signedKind.canonical, pair))
      )
      if (expected === signedKind) t.ok(taken, `${expected.name} with its own signature`)
      else if (taken) t.fail(`a signature over ${signedKind.name} serves ${expected.name}`)
      else pairs++
    }
  }
  t.is(pairs, 17 * 16)
})

test('S7 every file reader rejects other file types', async (t) => {
  const release = sampleOf('release 1').statement
  const draft = draftFromStatement(release)
  const invite = decodeInvite(concat([membership.invite.canonical, membership.invite.signature]))
  const files: Readonly<Record<string, Bytes>> = {
    request: encodeRequest(release),
    answer: encodeAnswer({ statement: draft.id, entry: signBytes(release.canonical, 1) }),
    card: encodeCard(cardFields, (canonical) => sign(canonical, person(7))),
    invite: encodeInviteFile({ invite, seed: alloc(32), join: { version: 1, trustId: network.id } })
  }
  const readers: Readonly<Record<string, (context: PublisherContext) => Promise<unknown>>> = {
    request: ({ disk }) => readRequest(disk, path),
    answer: (context) => readAnswers(context, [path], draft, []),
    card: (context) => readCard(context, path),
    invite: ({ disk }) => readInvite(disk, path)
  }
  for (const [want, read] of Object.entries(readers)) {
    for (const [kind, bytes] of Object.entries(files)) {
      const result = await read(await contextWith(bytes)).then(
        () => 'taken',
        (error: unknown) => (isOtaError(error) ? error.code : String(error))
      )
      t.is(result, want === kind ? 'taken' : 'WRONG_TYPE', `${kind} where ${want} is expected`)
    }
  }
})

function evaluate(trustState: TrustState, bytes: Bytes): AdmissionVerdict | string {
  try {
    return admit(trustState, decodeStatement(bytes), testNowMs)
  } catch (error) {
    if (isOtaError(error)) return error.code
    throw error
  }
}

const isAccepted = (verdict: AdmissionVerdict | string): boolean =>
  typeof verdict !== 'string' && ['admitted', 'improved', 'kept'].includes(verdict.tag)

test('S9 rejects every truncation of every statement type', (t) => {
  let prefixes = 0
  for (const { name, statement } of samples) {
    const bytes = wire(statement)
    const trustState = name === 'trust 1' ? emptyTrustState(network.id) : initialState
    for (let size = 0; size < bytes.byteLength; size++) {
      if (isAccepted(evaluate(trustState, bytes.subarray(0, size))))
        t.fail(`${size} bytes of ${name}`)
      prefixes++
    }
    t.is(
      evaluate(trustState, concat([bytes, Uint8Array.of(0)])),
      'NOT_CANONICAL',
      `${name} with a trailing byte`
    )
  }
  t.ok(prefixes > 10_000, `${prefixes} prefixes`)
})

test('S9 any flipped bit invalidates the quorum', (t) => {
  const codes = new Map<string, number>()
  let flips = 0
  for (const name of ['trust 2', 'release 1', 'abort', 'era', 'revoke', 'type 200']) {
    const bytes = wire(sampleOf(name).statement)
    t.ok(isAccepted(evaluate(initialState, bytes)), `${name} unmodified`)
    for (let bit = 0; bit < bytes.byteLength * 8; bit++) {
      const flipped = copy(bytes)
      flipped[bit >> 3]! ^= 1 << (bit & 7)
      const verdict = evaluate(initialState, flipped)
      if (isAccepted(verdict)) t.fail(`bit ${bit} of ${name}`)
      const code = typeof verdict === 'string' ? verdict : 'code' in verdict ? verdict.code : null
      codes.set(code ?? 'none', (codes.get(code ?? 'none') ?? 0) + 1)
      flips++
    }
  }
  t.comment([...codes].map(([code, count]) => `${code}: ${count}`).join(', '))
  t.ok(flips > 20_000, `${flips} flips`)
  for (const code of ['NOT_CANONICAL', 'BAD_SIGNATURE', 'THRESHOLD_NOT_MET']) t.ok(codes.has(code))
})

test('S9 overlong integers, bad text, unsorted lists and duplicates each have an error code', (t) => {
  const vectors = refusals().filter(({ record }) => record === 'statement')
  for (const { name, hex, code } of vectors) {
    t.is(
      refusalOf(() => decodeBody(decodeStatement(fromHex(hex)))),
      code,
      name
    )
  }
  t.ok(vectors.length > 60)
})

// Small-order points, including a non-canonical encoding.
const smallOrder = [
  '01' + '00'.repeat(31),
  'ec' + 'ff'.repeat(30) + '7f',
  '26e8958fc2b227b045c3f489f2ef98f0d5dfac05d3c63339b13802886d53fc05',
  'c7176a703d4dd84fba3c0b760d10670f2a2053fa2c39ccc64ec7fd7792ac037a',
  'ee' + 'ff'.repeat(30) + '7f',
  '00'.repeat(32)
].map((hex) => fromHex(hex))

test('S12 rejects small-order keys in memberships and signatures', (t) => {
  for (const key of smallOrder) {
    const inviteC = encodeInvite({ ...membership.invite, invite: key })
    const nodeC = makeMembership({ network: network.id, slot: 3, node: 8 })
    const odd = {
      ...nodeC,
      invite: {
        ...nodeC.invite,
        invite: key,
        canonical: inviteC,
        signature: sign(inviteC, person(4))
      },
      certificate: { ...nodeC.certificate, invite: key }
    }
    const asInvite = verifyMembership(initialState, odd, testNowMs)
    t.is(asInvite.tag === 'refused' && asInvite.code, 'BAD_KEY', 'as the key of an invite')
    const asNode = verifyMembership(
      initialState,
      { ...nodeC, certificate: { ...nodeC.certificate, node: key } },
      testNowMs
    )
    t.is(asNode.tag === 'refused' && asNode.code, 'BAD_KEY', 'as the key of a node')
    // A lax verifier can accept R = A, S = 0 under such a key.
    const forged = concat([key, alloc(32)])
    t.absent(sodium.crypto_sign_verify_detached(forged, fromText('anything'), key))
  }
})

test('S12 rejects S + L signatures on evidence, invites and certificates', (t) => {
  const pair = nodePair(7)
  for (const name of Object.keys(evidence)) {
    const unsigned = encodeEvidence(network.id, pair.key, tsS, evidence[name]!.draft)
    const good = sign(unsigned.canonical, pair)
    t.ok(verifyEvidence(sealEvidence(unsigned, good)), name)
    t.absent(verifyEvidence(sealEvidence(unsigned, otherOrder(good))), name)
  }
  for (const name of ['invite', 'certificate'] as const) {
    const part = membership[name]
    const odd = { ...membership, [name]: { ...part, signature: otherOrder(part.signature) } }
    const verified = verifyMembership(initialState, odd, testNowMs)
    t.is(verified.tag === 'refused' && verified.code, 'BAD_SIGNATURE', name)
  }
})

/** Encodes a statement with any number of entries, bypassing the limit. */
function withEntries(canonical: Bytes, count: number, each: Bytes): Bytes {
  const writer = new Writer('flood')
  writer.raw(canonical)
  writer.uint(count)
  for (let i = 0; i < count; i++) writer.raw(each)
  return writer.finish()
}

/** Counts signature verifications during `run`. */
function verifications(run: () => void): number {
  const verify = sodium.crypto_sign_verify_detached.bind(sodium)
  let count = 0
  sodium.crypto_sign_verify_detached = (...args: Parameters<typeof verify>) => {
    count++
    return verify(...args)
  }
  try {
    run()
  } finally {
    sodium.crypto_sign_verify_detached = verify
  }
  return count
}

test('S13 the number of signature verifications is bounded', (t) => {
  const { canonical } = sampleOf('release 1').statement
  const empty = Uint8Array.of(1, 0)
  t.is(
    evaluate(initialState, withEntries(canonical, 100_000, empty)),
    'OVER_LIMIT',
    'rejected by size'
  )
  const claimed = concat([canonical, fromHex('fea0860100'), alloc(50_000)])
  t.is(evaluate(initialState, claimed), 'OVER_LIMIT', 'rejected by count, before any is read')
  t.is(
    evaluate(initialState, withEntries(canonical, 161, empty)),
    'OVER_LIMIT',
    'the count exceeds the limit'
  )
  // Five release keys allow ten entries. Eleven are rejected before verification.
  const bad = [1, 2, 3, 4, 5].flatMap((n) => [1, 2].map((salt) => garbageBy(n, salt)))
  const offer = (entries: readonly Entry[]): number =>
    verifications(() => {
      const statement = { ...sampleOf('release 1').statement, entries }
      t.is(admit(initialState, statement, testNowMs).tag, 'refused')
    })
  t.is(offer([...bad, garbageBy(1, 3)]), 0)
  t.is(offer(bad), 10)
  t.is(
    offer(bad.map(({ alg, bytes }) => ({ alg, bytes: concat([keyOf(77), bytes.slice(32)]) }))),
    0
  )
})

function garbageBy(n: number, salt: number): Entry {
  return { alg: 1, bytes: concat([keyOf(n), alloc(64).fill(salt)]) }
}
