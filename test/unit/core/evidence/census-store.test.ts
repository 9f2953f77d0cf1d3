/** However many releases an hour has, the census keeps the newest entry of every node. */
import test from 'brittle'
import { alloc, toHex, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { HOUR, SECOND } from '../../../../lib/core/base/units.ts'
import { censusInterval } from '../../../../lib/core/evidence/census/census-set.ts'
import { CensusStore } from '../../../../lib/core/evidence/census/census-store.ts'
import { signEvidence } from '../../../../lib/core/trust/sign.ts'
import { SeededRandom } from '../../../../lib/publisher/sim/random.ts'
import { nodePair } from '../../../support/core/statements.ts'

const network = alloc(32).fill(255)
const startMs = 500_000 * HOUR
const releaseId = (number: number): Bytes => alloc(32).fill(number)
const plain = { protoLow: 1, protoHigh: 1, eraBits: 0, migratable: true, platform: 1, flags: 0 }
const body = { tag: 'census', census: { ...plain, running: alloc(8) } } as const

interface Census {
  readonly anchor: Bytes
  readonly nodes: readonly number[]
  readonly atMs: number
}

function receive(censuses: readonly Census[]) {
  const store = new CensusStore(network)
  const nowMs = Math.max(...censuses.map(({ atMs }) => atMs))
  for (const { anchor, nodes, atMs } of censuses) {
    const place = { subject: anchor.slice(0, 16), stage: 0, interval: censusInterval(atMs), seq: 0 }
    const draft = { ...place, ttlS: (3 * HOUR) / SECOND, body }
    for (const node of nodes) {
      const evidence = signEvidence(network, nodePair(node), draft, atMs / SECOND)
      store.read(evidence, anchor, nowMs)?.add(evidence.wire.slice(-32))
    }
  }
  const members = store.members(nowMs).map(({ hex, signedMs }) => [hex, signedMs])
  return { members: Object.fromEntries(members), sets: store.views().length }
}

/** Takes censuses in the order of their dates. */
function newestEntries(censuses: readonly Census[]) {
  return Object.fromEntries(
    censuses.flatMap(({ nodes, atMs }) => nodes.map((node) => [toHex(nodePair(node).key), atMs]))
  )
}

function releases(count: number, everyS: number, nodesOf: (index: number) => number[]): Census[] {
  return Array.from({ length: count }, (_, index) => ({
    anchor: releaseId(index),
    nodes: nodesOf(index),
    atMs: startMs + (index + 1) * everyS * SECOND
  }))
}

test('the older censuses of its peers do not displace the entry of a restarted node', (t) => {
  const all = releases(30, 60, (index) => (index === 29 ? [1] : [2]))
  t.alike(receive(all.toReversed()).members, newestEntries(all))
})

test('a node without an open rollout can join late in an hour of many releases', (t) => {
  const all = [
    { anchor: network, nodes: [1], atMs: startMs },
    ...releases(30, 60, () => [1]),
    { anchor: network, nodes: [2], atMs: startMs + HOUR - SECOND }
  ]
  t.alike(receive(all).members, newestEntries(all))
})

test('no order of arrival loses the newest entry of a node', (t) => {
  for (let seed = 1; seed <= 20; seed++) {
    const random = new SeededRandom(seed)
    const below = (limit: number): number => Math.floor(random.next() * limit)
    const all = releases(25 + below(50), 1 + below(120), () => {
      // Some channels have many releases, and others few.
      const channel = below(1 + below(8))
      return [2 * channel, 2 * channel + 1].slice(0, 1 + below(2))
    })
    const shuffled = all
      .map((census) => ({ ...census, order: seed % 4 === 0 ? 0 : random.next() }))
      .toSorted((a, b) => a.order - b.order)
    t.alike(receive(shuffled), { members: newestEntries(all), sets: 24 }, `seed ${seed}`)
  }
})

test('if every census has a newest entry, the oldest is evicted', (t) => {
  const all = releases(25, 60, (index) => [index])
  const { members } = receive([...all.slice(0, 24).toReversed(), all[24]!])
  t.alike(members, newestEntries(all.slice(1)))
})
