import sodium from 'sodium-native'
import { alloc, concat, fromText, toHex, type Bytes } from '../../../lib/core/base/bytes.ts'
import { HOUR } from '../../../lib/core/base/units.ts'
import { armOf } from '../../../lib/core/evidence/stage-plan.ts'
import { drawPosition } from '../../../lib/core/evidence/draws.ts'
import { Pool } from '../../../lib/core/evidence/pool.ts'
import { rolloutsOf } from '../../../lib/core/evidence/rollouts.ts'
import { censusInterval } from '../../../lib/core/evidence/census/census-set.ts'
import {
  decodeEvidence,
  encodeEvidence,
  sealEvidence
} from '../../../lib/core/records/evidence/envelope.ts'
import {
  type EvidenceBody,
  type EvidenceDraft,
  EVIDENCE
} from '../../../lib/core/records/evidence/types.ts'
import { sign, type KeyPair } from '../../../lib/core/trust/keys.ts'
import {
  idOfStatement,
  makeMembership,
  nodePair,
  person,
  testNowMs
} from '../../support/core/statements.ts'
import type { FuzzRandom } from './random.ts'
import { mutateBytes, mutateValue, splice } from './mutate.ts'
import {
  attempt,
  assertSanity,
  tryEncode,
  type FuzzInput,
  type Outcome,
  type Target
} from './target.ts'
import { network, samples, startStates } from './corpus.ts'

/** Fuzzes the evidence pool with mutated reports, attestations, brakes and beacons. */
export const evidence: Target = { name: 'evidence', weight: 10, sanity, run }

const scene = startStates.find(({ name }) => name === 'trust 1 and its life')!
const nowMs = testNowMs + HOUR
const release = samples.find(({ name }) => name === 'release 2')!.statement
const releaseId = idOfStatement(release)
const rollout = rolloutsOf(scene.trustState).get(toHex(releaseId))!

/** Enrolled nodes: one canary, one control and one other. */
const nodes: readonly number[] = [reporter('canary'), reporter('baseline'), 3_999]
const memberships = nodes.map((node, slot) => makeMembership({ network: network.id, slot, node }))

function reporter(arm: 'canary' | 'baseline'): number {
  for (let node = 3_000; node < 3_900; node++) {
    const u = drawPosition(rollout.draw.seed, nodePair(node).key)
    if (armOf(rollout.stagePlan, 1, { u, population: 0, lag: 0 }) === arm) return node
  }
  throw new Error(`invalid fuzz setup: no node is drawn as ${arm}`)
}

interface EvidenceSample {
  readonly draft: EvidenceDraft
  readonly pair: KeyPair
}

const subject = releaseId.slice(0, 16)
const draft = (body: EvidenceBody, place: Partial<EvidenceDraft> = {}): EvidenceDraft => ({
  subject,
  stage: 1,
  interval: 0,
  seq: 0,
  ttlS: 0,
  body,
  ...place
})
const enrol = { arm: 'canary', stratum: 0, dataMask: 0 } as const
const outcome = { ...enrol, result: 'fail', cause: 'health', tries: 1, metrics: [] } as const
const census = {
  running: alloc(8),
  protoLow: 1,
  protoHigh: 1,
  eraBits: 0,
  migratable: false,
  platform: 0,
  flags: 0
}
const brake = { reason: 'outage', severity: 1, evidence: alloc(32), note: 'stop' } as const
const attest = { treeDigest: alloc(32).fill(4), recipe: alloc(32), environment: alloc(32) }
const beacon = { trustVersion: 1, trustId: network.id, digest: alloc(32).fill(9) }
const about = { subject: network.id.slice(0, 16), stage: 0, interval: censusInterval(nowMs) }

const corpus: readonly EvidenceSample[] = [
  { pair: nodePair(nodes[0]!), draft: draft({ tag: 'enrol', enrol }) },
  { pair: nodePair(nodes[0]!), draft: draft({ tag: 'outcome', outcome }, { seq: 1 }) },
  {
    pair: nodePair(nodes[1]!),
    draft: draft({ tag: 'enrol', enrol: { ...enrol, arm: 'baseline' } })
  },
  {
    pair: nodePair(nodes[2]!),
    draft: draft({ tag: 'census', census }, { ...about, ttlS: 7_200 })
  },
  {
    pair: nodePair(nodes[0]!),
    draft: draft({ tag: 'verdict', verdict: { word: 'halted' } }, { stage: 1, seq: 1 })
  },
  { pair: person(1), draft: draft({ tag: 'brake', brake }, { stage: 0, ttlS: 3_600 }) },
  { pair: person(31), draft: draft({ tag: 'attest', attest }, { stage: 0, seq: 1 }) },
  {
    pair: person(21),
    draft: draft({ tag: 'beacon', beacon }, { subject: alloc(16), stage: 0, seq: 12, ttlS: 86_400 })
  },
  {
    pair: person(1),
    draft: draft({ tag: 'vote', vote: { choice: -1, reason: '' } }, { stage: 0, ttlS: 86_400 })
  }
]

const nowS = Math.floor(nowMs / 1_000)

function sealed(
  { draft: fields, pair }: EvidenceSample,
  signingPair: KeyPair = pair,
  tsS = nowS
): Bytes {
  const unsigned = encodeEvidence(network.id, pair.key, tsS, fields)
  return sealEvidence(unsigned, sign(unsigned.canonical, signingPair)).wire
}

const good = corpus.map((sample) => sealed(sample))

/** A pool with the three members in it; each run has its own. */
function poolNow(): Pool {
  const pool = new Pool(scene.trustState)
  for (const sample of memberships) pool.offer(sample.wire, nowMs)
  return pool
}

function sanity(): void {
  const pool = poolNow()
  for (const [i, wire] of good.entries()) {
    const { tag } = corpus[i]!.draft.body
    const { answer } = pool.offer(wire, nowMs)
    // Votes and verdicts are not required to be accepted here.
    const isCollected = tag !== 'vote' && tag !== 'verdict'
    assertSanity(!isCollected || answer === 'accepted', `good evidence ${tag} is ${answer}`)
  }
}

async function run(random: FuzzRandom, offered: FuzzInput): Promise<Outcome> {
  const at = random.below(corpus.length)
  const bytes = mutated(random, at)
  offered.what = corpus[at]!.draft.body.tag
  offered.bytes = bytes
  const pool = poolNow()
  const { answer } = pool.offer(bytes, nowMs)
  const isTaken = answer === 'accepted' || answer === 'duplicate'
  const fault = isTaken ? findViolation(bytes) : null
  // The pool returns no error code, so get it from the decoder.
  const read = await attempt(
    () => decodeEvidence(bytes, network.id),
    () => null
  )
  return { codes: read.codes, taken: isTaken, fault }
}

/** Returns a violation unless an authorized key signed exactly these bytes. */
function findViolation(wire: Bytes): string | null {
  if (wire[0] === 0x75) return null // Memberships have their own target.
  const signer = wire.slice(10, 42)
  const type = wire[1] ?? 0
  const head = [fromText('upswell/evidence/1'), network.id, Uint8Array.of(type), signer]
  const canonical = concat([...head, wire.subarray(42, wire.byteLength - 64)])
  const signature = wire.slice(-64)
  if (!sodium.crypto_sign_verify_detached(signature, canonical, signer)) return 'invalid signature'
  const authorized = authorizedKeys(type).map(toHex)
  return authorized.includes(toHex(signer)) ? null : 'unauthorized signer'
}

function authorizedKeys(type: number): readonly Bytes[] {
  const signers: ReadonlyMap<number, readonly number[]> = new Map([
    [EVIDENCE.brake, [1, 2, 3]],
    [EVIDENCE.beacon, [21, 22]],
    [EVIDENCE.attest, [31, 32, 33]]
  ])
  const listed = signers.get(type)
  const pairs = listed === undefined ? nodes.map(nodePair) : listed.map(person)
  return pairs.map(({ key }) => key)
}

function mutated(random: FuzzRandom, at: number): Bytes {
  switch (random.below(6)) {
    case 0:
    case 1:
      return mutateBytes(good[at]!, random)
    case 2:
      return splice(good[at]!, random.pick(good), random)
    default:
      return resealed(random, corpus[at]!)
  }
}

/** Mutates fields or dates and re-signs, sometimes with the wrong key. */
function resealed(random: FuzzRandom, sample: EvidenceSample): Bytes {
  const signingPairs = [sample.pair, sample.pair, nodePair(1), person(9)]
  const signers = [sample.pair, sample.pair, nodePair(nodes[1]!), nodePair(77), person(1)]
  const times = [nowS, nowS, nowS + 299, nowS + 301, 0, nowS + 10 * 365 * 86_400, 2 ** 53 - 1]
  const pair = random.pick(signers)
  const signingPair = random.chance(1, 3) ? random.pick(signingPairs) : pair
  const other = mutateValue(sample.draft, random)
  const bytes = tryEncode(() => sealed({ draft: other, pair }, signingPair, random.pick(times)))
  return bytes ?? mutateBytes(sealed({ ...sample, pair }, signingPair), random)
}
