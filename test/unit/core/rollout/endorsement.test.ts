// A release can require endorsement by one external key in addition to the quorum.
import test from 'brittle'
import { toHex, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { HOUR, MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { Pool } from '../../../../lib/core/evidence/pool.ts'
import { readPolicyFile } from '../../../../lib/core/rollout/plan/read-policy-file.ts'
import type { TrustState } from '../../../../lib/core/trust/state/trust-state.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { signEvidence } from '../../../../lib/core/trust/sign.ts'
import { person } from '../../../support/core/statements.ts'
import { SimulatedFleet } from '../../../support/core/rollout/simulated-fleet.ts'

const auditor = 40

function policy(by: number | null) {
  const endorse = by === null ? null : { key: toZ32(person(by).key), name: 'Acme audit' }
  return readPolicyFile({ plan: 'small', endorse }, { nodes: 3 }).policy
}

interface EndorseOptions {
  readonly by?: number
  readonly network?: Bytes
  readonly given?: boolean
  readonly seq?: number
  readonly ttlMs?: number
}

function setup() {
  const fleet = new SimulatedFleet({ nodes: 3 })
  const first = fleet.installFirst(policy(null), 5 * SECOND)
  const release = fleet.release(2, policy(auditor))
  const endorse = (about: Bytes, options: EndorseOptions = {}) => {
    const { by = auditor, network = fleet.network.id, given = true, seq = 1, ttlMs = 0 } = options
    const body = { tag: 'endorse', endorse: { release: about, given } } as const
    const place = { subject: about.slice(0, 16), stage: 0, interval: 0, seq, ttlS: ttlMs / SECOND }
    const tsS = Math.floor(fleet.nowMs / SECOND)
    return signEvidence(network, person(by), { ...place, body }, tsS)
  }
  const condition = () =>
    fleet.nodes[0]?.decision?.conditions.find(({ id }) => id === 'endorsement') ?? null
  return { fleet, first, release, endorse, line: condition }
}

/** A pool that verifies signatures. */
function verifyingPool(trustState: TrustState): Pool {
  return new Pool(trustState)
}

test('no node upgrades until the named key endorses the release', (t) => {
  const { fleet, release, endorse, line: condition } = setup()
  fleet.run(2 * HOUR)
  t.is(fleet.running(release), 0)
  t.alike([condition()?.ok, condition()?.code], [false, 'NOT_ENDORSED'])
  t.is(condition()?.text, 'Acme audit has not endorsed it')
  t.is(fleet.deliver(endorse(release)), 'accepted')
  fleet.run(3 * HOUR)
  t.is(fleet.running(release), 3)
})

test('an endorsement with the wrong key, release, network or signature does not count', (t) => {
  const { fleet, first, release, endorse } = setup()
  const pool = verifyingPool(fleet.trustState)
  const offer = (wire: Uint8Array) => pool.offer(wire, fleet.nowMs).answer
  t.is(offer(endorse(release, { by: 1 }).wire), 'ignored', 'wrong key')
  t.is(offer(endorse(first).wire), 'ignored', 'that release needs no endorsement')
  t.is(offer(endorse(release, { network: toBytes(9) }).wire), 'rejected', 'another network')
  const forged = Uint8Array.from(endorse(release).wire)
  forged[forged.byteLength - 1] = (forged.at(-1) ?? 0) ^ 1
  t.is(offer(forged), 'rejected')
  t.is(pool.endorsement(toHex(release), fleet.nowMs).state, 'missing')
  t.is(offer(endorse(release).wire), 'accepted')
  t.is(pool.endorsement(toHex(release), fleet.nowMs).state, 'given')
})

test('an expired or withdrawn endorsement stops further upgrades', (t) => {
  const { fleet, release, endorse, line: condition } = setup()
  fleet.deliver(endorse(release, { ttlMs: 10 * MINUTE }))
  fleet.run(HOUR, () => fleet.running(release) === 1)
  t.is(fleet.running(release), 1)
  fleet.run(4 * HOUR)
  t.is(fleet.running(release), 1, 'upgraded nodes keep the release')
  t.is(condition()?.text, 'Acme audit endorsed it, but the endorsement has expired')
  fleet.deliver(endorse(release, { seq: 2 }))
  fleet.run(MINUTE)
  fleet.deliver(endorse(release, { seq: 3, given: false }))
  fleet.run(SECOND)
  t.is(condition()?.text, 'Acme audit has withdrawn its endorsement')
})

test('an endorsement survives a restart and is voided by a conflicting one', (t) => {
  const { fleet, release, endorse } = setup()
  const pool = verifyingPool(fleet.trustState)
  const hex = toHex(release)
  pool.offer(endorse(release).wire, fleet.nowMs)
  const restored = verifyingPool(fleet.trustState)
  restored.restore(pool.kept(), fleet.nowMs)
  t.is(restored.endorsement(hex, fleet.nowMs).state, 'given')
  restored.offer(endorse(release, { given: false }).wire, fleet.nowMs)
  t.is(restored.endorsement(hex, fleet.nowMs).state, 'contradicts')
})

function toBytes(fill: number): Bytes {
  return new Uint8Array(32).fill(fill)
}

test('an endorsement that expires or never comes stalls the rollout until it is given', (t) => {
  for (const hasExpired of [false, true]) {
    const { fleet, release, endorse } = setup()
    const view = () => fleet.step(fleet.nodes[0]!).view
    if (hasExpired) fleet.deliver(endorse(release, { ttlMs: 10 * MINUTE }))
    fleet.run(hasExpired ? 9 * MINUTE : 23 * HOUR)
    t.not(view().phase, 'stalled')
    fleet.run(hasExpired ? 2 * MINUTE : 2 * HOUR)
    t.alike([view().phase, view().waits.length], ['stalled', 1])
    fleet.deliver(endorse(release, { seq: 2 }))
    fleet.run(3 * HOUR)
    t.is(view().phase, 'completed')
  }
})

test('a release that awaits its endorsement gives way only to one that may start', (t) => {
  const { fleet, endorse } = setup()
  fleet.run(MINUTE)
  const next = fleet.release(3, policy(auditor))
  fleet.run(HOUR)
  t.alike(fleet.nodes[0]?.decision?.view.queued, [next])
  fleet.deliver(endorse(next))
  fleet.run(5 * MINUTE)
  t.is(fleet.running(next), 1)
})
