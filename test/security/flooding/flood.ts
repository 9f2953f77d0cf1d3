/** Measures the cost of an evidence flood from one peer. */
import { alloc, type Bytes } from '../../../lib/core/base/bytes.ts'
import { frameStatementsMax } from '../../../lib/core/base/limits.ts'
import { HOUR, SECOND } from '../../../lib/core/base/units.ts'
import { Pool } from '../../../lib/core/evidence/pool.ts'
import type { EvidencePool } from '../../../lib/core/evidence/gossip-interface.ts'
import { Broadcast } from '../../../lib/net/gossip/evidence/broadcast.ts'
import type { Policy } from '../../../lib/core/records/authority/policy.ts'
import { encodeEvidence, sealEvidence } from '../../../lib/core/records/evidence/envelope.ts'
import { decodePush, encodePush } from '../../../lib/core/records/frames/evidence.ts'
import { compilePlan } from '../../../lib/core/rollout/plan/presets.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'
import type { TrustState } from '../../../lib/core/trust/state/trust-state.ts'
import { emptyTrustState } from '../../../lib/core/trust/state/derive-state.ts'
import { hash } from '../../../lib/core/trust/hash.ts'
import { admit } from '../../../lib/core/trust/intake/admit.ts'
import {
  foundNetwork,
  headUnder,
  idOfStatement,
  makeRelease,
  signRelease,
  testNowMs
} from '../../support/core/statements.ts'
import { EventQueue } from '../../bench/scale/event-queue.ts'
import { clockOf, hubOf, peerOf } from '../../bench/scale/real-gossip.ts'

export interface FloodResult {
  readonly offered: number
  /** Records examined; the rest exceeded the connection's rate limit. */
  readonly looked: number
  /** Records accepted. */
  readonly taken: number
  readonly verified: number
  /** Records stored before the flood. */
  readonly held: number
  readonly cpuMs: number
}

export interface Flood {
  readonly name: string
  /** Whether the report sets are full before the flood. */
  readonly isFull: boolean
  readonly play: (count: number) => FloodResult
}

const network = foundNetwork()
const nowMs = testNowMs + HOUR

/** The sets already hold the best-ranked reports, so the flood changes nothing. */
const overRank: Flood = {
  name: 'reports drawn behind the last place',
  isFull: true,
  play: (count) => {
    const items = reports(count)
    const member = { issuedMs: 0, operator: 'one', lag: 0 } as const
    let verified = 0
    const verify = (): boolean => ++verified > 0
    const pool = new Pool(trustState(), { verify, memberOf: () => member })
    for (const item of items) pool.offer(item, nowMs)
    verified = 0
    const flooded = offerAll(pool, items)
    return { ...flooded, verified }
  }
}

/** Keys without a slot, which must be dropped without signature verification. */
const strangers: Flood = {
  name: 'unsigned reports of strangers',
  isFull: false,
  play: (count) => {
    let verified = 0
    const pool = new Pool(trustState(), { verify: () => ++verified > 0, memberOf: () => null })
    const flooded = offerAll(pool, reports(count))
    return { ...flooded, verified }
  }
}

export const floods: readonly Flood[] = [overRank, strangers]

/** Pushes all items from one peer in full frames over one second. */
function offerAll(pool: Pool, items: readonly Bytes[]): Omit<FloodResult, 'verified'> {
  const held = pool.sets().reduce((sum, { count }) => sum + count, 0)
  const frames = Array.from({ length: Math.ceil(items.length / frameStatementsMax) }, (_, at) =>
    encodePush(items.slice(at * frameStatementsMax, (at + 1) * frameStatementsMax))
  )
  const calendar = new EventQueue<() => void>()
  const [clock, random] = [clockOf(calendar), new SeededRandom(1)]
  let [looked, taken] = [0, 0]
  const counting: EvidencePool = {
    sets: () => pool.sets(),
    get: (id) => pool.get(id),
    offer: (item) => {
      const offered = pool.offer(item, nowMs)
      looked += 1
      if (offered.answer === 'accepted') taken += 1
      return offered
    }
  }
  const spread = new Broadcast(hubOf(clock, random, counting), () => undefined)
  const peer = peerOf([0, 1], false, () => undefined)
  spread.joined(peer)
  for (const [at, frame] of frames.entries()) {
    calendar.at((at * SECOND) / frames.length, () => spread.handlePush(peer, decodePush(frame)))
  }
  const before = process.cpuUsage()
  calendar.play(10 * SECOND, (happen) => happen())
  const { user, system } = process.cpuUsage(before)
  spread.close()
  return { offered: items.length, looked, held, taken, cpuMs: (user + system) / 1_000 }
}

/** A plan whose lists are short, so that a small flood fills them too. */
function policy(): Policy {
  const plan = compilePlan('standard', { nodes: 3_000 })
  const stages = plan.plan.stages.map((stage) => ({
    ...stage,
    maxBaseline: 25,
    minBaseline: 5,
    maxCanaries: 25,
    minCanaries: 5
  }))
  return { ...plan, plan: { ...plan.plan, stages } }
}

function release() {
  const head = headUnder(1, network.id, testNowMs)
  return signRelease(network.id, makeRelease(network.id, { head, policy: policy() }))
}

function trustState(): TrustState {
  let all = emptyTrustState(network.id)
  for (const statement of [network.first, release()]) {
    const verdict = admit(all, statement, nowMs)
    if (verdict.tag === 'admitted') all = verdict.trustState
  }
  return all
}

/** Enrolments of `count` keys as controls of the first stage. */
function reports(count: number): readonly Bytes[] {
  const subject = idOfStatement(release()).slice(0, 16)
  const enrol = { arm: 'baseline', stratum: 1, dataMask: 0 } as const
  const draft = { subject, stage: 1, interval: 0, seq: 0, ttlS: 0 }
  return Array.from({ length: count }, (_, number) => {
    const key = hash([Uint8Array.of(7, number & 255, (number >> 8) & 255, number >> 16)])
    const body = { tag: 'enrol', enrol } as const
    const bare = encodeEvidence(network.id, key, nowMs / 1_000, { ...draft, body })
    return sealEvidence(bare, alloc(64)).wire
  })
}
