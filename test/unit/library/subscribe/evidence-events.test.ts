// Beacons, brakes and attestations produce one subscription event per change.
import test from 'brittle'
import { HOUR, MINUTE } from '../../../../lib/core/base/units.ts'
import { Pool } from '../../../../lib/core/evidence/pool.ts'
import type { EvidenceBody, EvidenceDraft } from '../../../../lib/core/records/evidence/types.ts'
import { EventStream } from '../../../../lib/library/subscribe/event-stream.ts'
import type { SubscriptionEvent } from '../../../../lib/library/subscribe/subscribe-types.ts'
import {
  currentFreshness,
  EvidenceEvents
} from '../../../../lib/library/subscribe/decision-events.ts'
import type { TrustState } from '../../../../lib/core/trust/state/trust-state.ts'
import { admittedReleases } from '../../../../lib/core/trust/state/release-order.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { signEvidence } from '../../../../lib/core/trust/sign.ts'
import { nodeOf } from '../../../support/core/authority.ts'
import {
  foundNetwork,
  idOf,
  idOfStatement,
  makeArtifact,
  makeRelease,
  person,
  signRelease,
  testNowMs
} from '../../../support/core/statements.ts'

const roles = { build: { members: [5, 6], threshold: 1 }, beacon: { members: [8], threshold: 1 } }
const network = foundNetwork({ roles })
const release = signRelease(network.id, makeRelease(network.id))
const name = toZ32(idOfStatement(release))

interface Fixture {
  readonly trustState: TrustState
  readonly pool: Pool
  /** Signs evidence as signer `n` and offers it to the pool at `atMs`. */
  readonly offer: (
    n: number,
    body: EvidenceBody,
    atMs: number,
    fields?: Partial<EvidenceDraft>
  ) => void
  /** Polls at `atMs` and returns the new events. */
  readonly poll: (atMs: number) => readonly SubscriptionEvent[]
}

async function setUp(): Promise<Fixture> {
  const node = await nodeOf(network)
  await node.take(release)
  const { trustState } = node.authority
  const pool = new Pool(trustState)
  pool.restore([], testNowMs)
  const events = new EventStream()
  const received: SubscriptionEvent[] = []
  for (const tag of ['freshness', 'brake', 'attested'] as const) {
    events.on(tag, (event) => received.push(event))
  }
  const emitter = new EvidenceEvents(events, 'linux-x64')
  return {
    trustState,
    pool,
    offer: (n, body, atMs, fields = {}) => {
      const subject = idOfStatement(release).slice(0, 16)
      const draft = { subject, stage: 0, interval: 0, seq: 1, ttlS: 86_400, body, ...fields }
      pool.offer(signEvidence(network.id, person(n), draft, Math.floor(atMs / 1_000)).wire, atMs)
    },
    poll: (atMs) => {
      received.length = 0
      emitter.update(pool, admittedReleases(trustState, 'stable'), atMs)
      return [...received]
    }
  }
}

const zeros = new Uint8Array(16)
const beaconOf = (digest = idOf(4)): EvidenceBody => ({
  tag: 'beacon',
  beacon: { trustVersion: 1, trustId: network.id, digest }
})
const brake: EvidenceBody = {
  tag: 'brake',
  brake: { reason: 'outage', severity: 0, evidence: idOf(6), note: '' }
}

test('S37 each freshness change is emitted once', async (t) => {
  const { offer, poll, pool } = await setUp()
  const states = (atMs: number): readonly string[] =>
    poll(atMs).flatMap((event) => (event.tag === 'freshness' ? [event.freshness.state] : []))
  offer(8, beaconOf(), testNowMs, { subject: zeros })
  t.alike(states(testNowMs), ['fresh'])
  t.alike(states(testNowMs + MINUTE), [], 'no change')
  t.alike(states(testNowMs + 2 * HOUR), ['stale'])
  t.alike(states(testNowMs + 25 * HOUR), ['frozen'])
  offer(8, beaconOf(), testNowMs + 26 * HOUR, { subject: zeros, seq: 2 })
  t.alike(states(testNowMs + 26 * HOUR), ['fresh'])
  t.is(currentFreshness(pool, testNowMs + 27 * HOUR - 1).ageMs! >= HOUR - 1_000, true)
})

test('S40 statements that most beacons name but no peer serves count as withheld', async (t) => {
  const { offer, poll, pool } = await setUp()
  offer(8, beaconOf(idOf(77)), testNowMs, { subject: zeros })
  const emitted = poll(testNowMs).find(({ tag }) => tag === 'freshness')
  t.is(emitted?.tag === 'freshness' && emitted.freshness.withheld, pool.claim(testNowMs)?.majority)
})

test('S104 an event is emitted when a brake starts and when it ends', async (t) => {
  const { offer, poll } = await setUp()
  const brakes = (atMs: number) =>
    poll(atMs).flatMap((event) =>
      event.tag === 'brake' ? [[event.release.id, event.untilMs] as const] : []
    )
  t.alike(brakes(testNowMs), [], 'no event without a brake')
  offer(1, brake, testNowMs, { ttlS: 3_600 })
  t.alike(brakes(testNowMs), [[name, testNowMs + HOUR]])
  t.alike(brakes(testNowMs + MINUTE), [])
  t.alike(brakes(testNowMs + HOUR + 1), [[name, null]])
})

test('a brake from a key without the role is ignored', async (t) => {
  const { offer, poll } = await setUp()
  offer(4, brake, testNowMs)
  t.alike(
    poll(testNowMs).filter(({ tag }) => tag === 'brake'),
    []
  )
})

test('S54 S55 attestations are reported by organisation, with disputes flagged', async (t) => {
  const { offer, poll } = await setUp()
  const attest = (n: number, treeDigest: Uint8Array): void => {
    const attestation = { treeDigest, recipe: idOf(2), environment: idOf(3) }
    offer(n, { tag: 'attest', attest: attestation }, testNowMs)
  }
  const emitted = () =>
    poll(testNowMs).flatMap((event) =>
      event.tag === 'attested' ? [[[...event.organisations], event.disputed] as const] : []
    )
  attest(5, makeArtifact().treeDigest)
  t.alike(emitted(), [[['org-5'], false]])
  attest(6, idOf(66))
  t.alike(emitted(), [[['org-5'], true]])
  t.alike(emitted(), [])
})
