// Beside the quorum a release may name one key outside of the trust that must endorse it.
import test from 'brittle'
import { toHex, type Bytes } from '../../lib/base/bytes.ts'
import { HOUR, MINUTE, SECOND } from '../../lib/base/units.ts'
import { Pool } from '../../lib/crowd/pool.ts'
import { readPolicyFile } from '../../lib/rollout/plan/file.ts'
import type { Believed } from '../../lib/trust/belief/believed.ts'
import { toName } from '../../lib/trust/names.ts'
import { signEvidence } from '../../lib/trust/sign.ts'
import { person } from '../tools/people.ts'
import { World } from './world.ts'

const auditor = 40

function policy(by: number | null) {
  const endorse = by === null ? null : { key: toName(person(by).key), name: 'Acme audit' }
  return readPolicyFile({ plan: 'small', endorse }, { nodes: 3 }).policy
}

interface Wish {
  readonly by?: number
  readonly network?: Bytes
  readonly given?: boolean
  readonly seq?: number
  readonly ttlMs?: number
}

function play() {
  const world = new World({ nodes: 3 })
  const first = world.release(1, policy(null))
  world.installed(first)
  world.run(5 * SECOND)
  const release = world.release(2, policy(auditor))
  const endorse = (about: Bytes, wish: Wish = {}) => {
    const { by = auditor, network = world.network.id, given = true, seq = 1, ttlMs = 0 } = wish
    const body = { tag: 'endorse', endorse: { release: about, given } } as const
    const place = { subject: about.slice(0, 16), stage: 0, interval: 0, seq, ttlS: ttlMs / SECOND }
    const tsS = Math.floor(world.nowMs / SECOND)
    return signEvidence(network, person(by), { ...place, body }, tsS)
  }
  const line = () =>
    world.nodes[0]?.decision?.conditions.find(({ id }) => id === 'endorsement') ?? null
  return { world, first, release, endorse, line }
}

/** A pool that verifies, as a real node's does. */
function strict(believed: Believed): Pool {
  return new Pool(believed)
}

test('nobody starts a release that the named key has not endorsed', (t) => {
  const { world, release, endorse, line } = play()
  world.run(2 * HOUR)
  t.is(world.running(release), 0)
  t.alike([line()?.ok, line()?.code], [false, 'NOT_ENDORSED'])
  t.is(line()?.text, 'Acme audit has not endorsed it')
  t.is(world.hear(endorse(release)), 'accepted')
  world.run(3 * HOUR)
  t.is(world.running(release), 3)
})

test('another key, release or network, and a false signature, count for nothing', (t) => {
  const { world, first, release, endorse } = play()
  const pool = strict(world.believed)
  const offer = (wire: Uint8Array) => pool.offer(wire, world.nowMs).answer
  t.is(offer(endorse(release, { by: 1 }).wire), 'ignored', 'a signer is no auditor')
  t.is(offer(endorse(first).wire), 'ignored', 'that release names nobody')
  t.is(offer(endorse(release, { network: toBytes(9) }).wire), 'rejected', 'another network')
  const forged = Uint8Array.from(endorse(release).wire)
  forged[forged.byteLength - 1] = (forged.at(-1) ?? 0) ^ 1
  t.is(offer(forged), 'rejected')
  t.is(pool.endorsement(toHex(release), world.nowMs).state, 'missing')
  t.is(offer(endorse(release).wire), 'accepted')
  t.is(pool.endorsement(toHex(release), world.nowMs).state, 'given')
})

test('one that is over or taken back stops who has not started yet', (t) => {
  const { world, release, endorse, line } = play()
  world.hear(endorse(release, { ttlMs: 10 * MINUTE }))
  world.run(HOUR, () => world.running(release) === 1)
  t.is(world.running(release), 1)
  world.run(4 * HOUR)
  t.is(world.running(release), 1, 'who runs it stays')
  t.is(line()?.text, 'Acme audit endorsed it for a time that is over')
  world.hear(endorse(release, { seq: 2 }))
  world.run(MINUTE)
  world.hear(endorse(release, { seq: 3, given: false }))
  world.run(SECOND)
  t.is(line()?.text, 'Acme audit has taken its endorsement back')
})

test('it survives a restart, and two words under one number say nothing', (t) => {
  const { world, release, endorse } = play()
  const pool = strict(world.believed)
  const hex = toHex(release)
  pool.offer(endorse(release).wire, world.nowMs)
  const again = strict(world.believed)
  again.restore(pool.kept(), world.nowMs)
  t.is(again.endorsement(hex, world.nowMs).state, 'given')
  again.offer(endorse(release, { given: false }).wire, world.nowMs)
  t.is(again.endorsement(hex, world.nowMs).state, 'contradicts')
})

function toBytes(fill: number): Bytes {
  return new Uint8Array(32).fill(fill)
}
