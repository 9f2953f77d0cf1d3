import { fromText, type Bytes } from '../../../lib/core/base/bytes.ts'
import type { Code } from '../../../lib/core/base/error-codes.ts'
import { isOtaError } from '../../../lib/core/base/errors.ts'
import { encodeBody, type KnownBody } from '../../../lib/core/records/authority/statement-body.ts'
import {
  decodeStatement,
  type Entry,
  type Statement
} from '../../../lib/core/records/authority/statement.ts'
import { Writer } from '../../../lib/core/records/codec/writer.ts'
import type { TrustState } from '../../../lib/core/trust/state/trust-state.ts'
import { emptyTrustState } from '../../../lib/core/trust/state/derive-state.ts'
import { admit, type AdmissionVerdict } from '../../../lib/core/trust/intake/admit.ts'
import { laxTrust } from '../../support/core/records/unchecked-encoder.ts'
import { otherSignature, plusOrder } from '../../support/core/malleable.ts'
import { foundNetwork, testNowMs, wire } from '../../support/core/statements.ts'
import type { FuzzRandom } from './random.ts'
import { mutateBytes, mutateValue, splice } from './mutate.ts'
import { findAdmissionViolation } from './oracle.ts'
import { assertSanity, type FuzzInput, type Outcome, type Target } from './target.ts'
import {
  network,
  samples,
  startStates,
  signBytes,
  fullHistory,
  type Sample,
  type StartState
} from './corpus.ts'

/** Fuzzes statement decoding and admission. */
export const statements: Target = { name: 'statements', weight: 60, sanity, run }

const otherNetwork = foundNetwork({ name: 'elsewhere' })

function sanity(): void {
  let trustState = emptyTrustState(network.id)
  for (const statement of fullHistory) {
    const verdict = admit(trustState, statement, testNowMs)
    assertSanity(verdict.tag === 'admitted', `a good statement is ${verdict.tag}`)
    if (verdict.tag === 'admitted') trustState = verdict.trustState
  }
  assertSanity(
    findAdmissionViolation(emptyTrustState(network.id), trustState) === null,
    'the oracle rejects valid input'
  )
}

function run(random: FuzzRandom, offered: FuzzInput): Outcome {
  const scene = random.pick(startStates)
  const codes = new Set<Code>()
  const alarms = new Set<Code>()
  let { trustState } = scene
  // Sometimes submit several, to exercise signature merging and trust succession.
  for (let left = random.chance(1, 5) ? 3 : 1; left > 0; left--) {
    const sample = random.pick(samples)
    const bytes = random.pick(mutators)(sample, random, codes)
    offered.bytes = bytes
    offered.what = `${sample.name} on "${scene.name}"`
    const before = trustState
    const verdict = offer(before, bytes, scene)
    if (typeof verdict === 'string') codes.add(verdict)
    else {
      if ('code' in verdict) codes.add(verdict.code)
      if (verdict.tag === 'admitted' && verdict.alarm !== null) alarms.add(verdict.alarm)
      trustState = stateAfter(before, verdict)
      const fault = findAdmissionViolation(before, trustState)
      if (fault !== null) return { codes: [...codes], taken: true, fault }
    }
  }
  const isTaken = trustState.held.size > scene.trustState.held.size && codes.size === 0
  return { codes: [...codes], alarms: [...alarms], taken: isTaken, fault: null }
}

function offer(
  trustState: TrustState,
  bytes: Bytes,
  { nowMs }: StartState
): AdmissionVerdict | Code {
  try {
    return admit(trustState, decodeStatement(bytes), nowMs)
  } catch (error) {
    if (isOtaError(error)) return error.code
    throw error
  }
}

function stateAfter(before: TrustState, verdict: AdmissionVerdict): TrustState {
  if (verdict.tag === 'refused' || verdict.tag === 'known') return before
  return verdict.trustState ?? before
}

type Mutator = (sample: Sample, random: FuzzRandom, codes: Set<Code>) => Bytes

const unchanged: Mutator = ({ statement }) => wire(statement)

const mutators: readonly Mutator[] = [
  (sample, random, codes) => mutateBytes(unchanged(sample, random, codes), random),
  (sample, random, codes) => mutateBytes(unchanged(sample, random, codes), random),
  ({ statement }, random) => splice(wire(statement), wire(random.pick(samples).statement), random),
  mutateEntries,
  mutateEntries,
  mutateBody,
  mutateBody,
  mutateBody,
  mutateField,
  mutateField,
  mutateField,
  mutateEnvelope
]

/** Mutates only the signatures. */
function mutateEntries({ statement, signers }: Sample, random: FuzzRandom): Bytes {
  const { entries, canonical } = statement
  const at = random.below(entries.length)
  const chosen = entries[at] ?? signBytes(canonical, 1)
  const rest = entries.filter((_, i) => i !== at)
  const n = random.pick(signers)
  const put = (more: readonly Entry[]): Bytes =>
    envelope(statement.network, statement.type, statement.body, more)
  switch (random.below(11)) {
    case 0:
      return put(entries.slice(0, random.below(entries.length)))
    case 1:
      return put([...rest, chosen, chosen, chosen].toReversed())
    case 2:
      return put(
        [...rest, otherSignature(statement, n === 0 ? 1 : n), chosen].slice(-entries.length)
      )
    case 3:
      return put([...rest, { ...chosen, alg: random.below(256) }])
    case 4:
      return put([...rest, plusOrder(chosen)])
    case 5:
      return put([...rest, { ...chosen, bytes: mutateBytes(chosen.bytes, random) }])
    case 6:
      return put([...rest, ...random.pick(samples).statement.entries])
    case 7:
      return put([...rest, signBytes(canonical, 60 + random.below(9))])
    case 8:
      return put(Array.from({ length: 1 + random.below(200) }, () => chosen))
    case 9:
      return put(entries.map((entry) => ({ ...entry, bytes: entry.bytes.slice(0, 96) })))
    default:
      return put(entries.map(() => plusOrder(chosen)))
  }
}

/** Mutates the body bytes and re-signs them in a valid envelope. */
function mutateBody({ statement, signers }: Sample, random: FuzzRandom): Bytes {
  const other = random.pick(samples).statement.body
  const body = random.chance(1, 4)
    ? splice(statement.body, other, random)
    : mutateBytes(statement.body, random)
  return signedBy(statement, { ...statement, body }, { signers, random })
}

/** Mutates a field, falling back to an unchecked encoder if needed. */
function mutateField(
  { statement, signers, body }: Sample,
  random: FuzzRandom,
  codes: Set<Code>
): Bytes {
  if (body === null) return mutateBody({ name: '', statement, signers, body }, random)
  const mutated = mutateValue(body, random)
  const written = writeBody(mutated, codes)
  return signedBy(statement, { ...statement, body: written ?? statement.body }, { signers, random })
}

function writeBody(body: KnownBody, codes: Set<Code>): Bytes | null {
  try {
    return encodeBody(body).bytes
  } catch (error) {
    if (!isOtaError(error)) throw error
    codes.add(error.code)
  }
  try {
    return body.tag === 'trust' ? laxTrust(body.trust) : null
  } catch (error) {
    if (!isOtaError(error)) throw error
    return null
  }
}

/** Changes the type or network around the same body. */
function mutateEnvelope({ statement, signers }: Sample, random: FuzzRandom): Bytes {
  const type = random.chance(1, 2) ? random.pick([1, 2, 3, 4, 5, 6, 60, 128, 200]) : statement.type
  const nets = [network.id, otherNetwork.id, new Uint8Array(32), statement.network]
  return signedBy(
    statement,
    { ...statement, type, network: random.pick(nets) },
    { signers, random }
  )
}

interface SigningOptions {
  readonly signers: readonly number[]
  readonly random: FuzzRandom
}

/** Signs with a quorum, too few keys, unknown keys or a mix, or keeps the old signatures. */
function signedBy(old: Statement, parts: Statement, { signers, random }: SigningOptions): Bytes {
  const head = canonicalOf(parts.network, parts.type, parts.body)
  const by = (keys: readonly number[]): readonly Entry[] =>
    keys.map((n) => signBytes(head, n === 0 ? 1 : n))
  const strangers = signers.map((_, i) => 70 + i)
  const choices = [
    () => by(signers),
    () => by(signers),
    () => by(signers.slice(1)),
    () => by(strangers),
    () => by([...signers.slice(1), ...strangers]),
    () => by([1, 2, 3, 4, 5, 11, 12]),
    () => old.entries
  ]
  return envelope(parts.network, parts.type, parts.body, random.pick(choices)())
}

/** Encodes canonical bytes without enforcing limits. */
function canonicalOf(net: Bytes, type: number, body: Bytes): Bytes {
  const writer = new Writer('lax statement')
  writer.raw(fromText('upswell/statement/1'))
  writer.raw(net)
  writer.u8(type)
  writer.uint(body.byteLength)
  writer.raw(body)
  return writer.finish()
}

function envelope(net: Bytes, type: number, body: Bytes, entries: readonly Entry[]): Bytes {
  const writer = new Writer('lax statement')
  writer.raw(canonicalOf(net, type, body))
  writer.uint(entries.length)
  for (const { alg, bytes } of entries) {
    writer.u8(alg)
    writer.uint(bytes.byteLength)
    writer.raw(bytes)
  }
  return writer.finish()
}
