import test from 'brittle'
import { alloc, fromHex } from '../../../../lib/core/base/bytes.ts'
import { censusMax } from '../../../../lib/core/evidence/census/census-set.ts'
import {
  summariseFleet,
  summariseSample,
  type SampledNode
} from '../../../../lib/core/evidence/census/fleet-summary.ts'
import { formatFleet } from '../../../../lib/cli/node/views/fleet-versions.ts'
import { labelFleet } from '../../../../lib/daemon/status/fleet-versions.ts'
import { SeededRandom } from '../../../../lib/publisher/sim/random.ts'
import { emptyTrustState } from '../../../../lib/core/trust/state/derive-state.ts'

const old = fromHex('0100000000000000')
const fresh = fromHex('0200000000000000')

const plain = { weight: 1, eraBits: 0, platform: 1, protoHigh: 1, flags: 0 }
const node = (running: Uint8Array, more: Partial<typeof plain> = {}): SampledNode => {
  const { weight, ...rest } = { ...plain, ...more }
  return { census: { running, protoLow: 1, migratable: true, ...rest }, weight }
}

test('a fully reported fleet is summarised by count and by weight', (t) => {
  const sample = [
    node(fresh, { weight: 6, eraBits: 1 }),
    node(old, { eraBits: 1, flags: 9 }),
    node(old, { platform: 2, protoHigh: 2, flags: 1 }),
    node(alloc(8), { weight: 2 })
  ]
  const fleet = summariseSample(sample, { nodes: 4, before: 9 })
  t.alike([fleet.nodes, fleet.errorNodes, fleet.before, fleet.sampled], [4, 0, 9, 4])
  const shares = fleet.versions.map(({ byCount, byWeight }) => [byCount.ppm, byWeight.ppm])
  t.alike(shares, [
    [500_000, 200_000],
    [250_000, 200_000],
    [250_000, 600_000]
  ])
  t.ok(fleet.versions.every(({ byCount }) => byCount.errorPpm === 0))
  t.alike(
    fleet.eras.map(({ name, byCount, byWeight }) => [name, byCount.ppm, byWeight.ppm]),
    [['0', 500_000, 700_000]]
  )
  const lines = formatFleet(labelFleet(fleet, emptyTrustState(alloc(32))))
  t.is(lines[0], '4 nodes, all counted, 9 in the hours before')
  t.ok(lines.some((line) => /nothing installed +25\.0 % +20\.0 %/.test(line)))
  t.ok(lines.some((line) => /linux-arm64 +25\.0 %/.test(line)))
  t.ok(
    lines.some((line) => /gossip up to 2 +25\.0 %/.test(line)),
    'nodes that do not need version 1'
  )
  t.ok(
    lines.some((line) => /^waits +held +50\.0 %/.test(line)),
    'reasons that nodes are blocked'
  )
  t.ok(lines.some((line) => /cannot build +25\.0 %/.test(line)))
})

test('a sample reports a margin of error with 95 % confidence', (t) => {
  const random = new SeededRandom(7)
  const [rounds, nodes, share] = [100, 50_000, 0.3]
  let [count, weight] = [0, 0]
  for (let round = 0; round < rounds; round++) {
    const sample = Array.from({ length: censusMax }, () => {
      const isNew = random.next() < share
      return node(isNew ? fresh : old, { weight: random.next() < 0.1 ? 20 : 1 })
    })
    const fleet = summariseSample(sample, { nodes, before: 0 })
    const part = fleet.versions.find(({ name }) => name.startsWith('02'))!
    const holds = ({ ppm, errorPpm }: typeof part.byCount): boolean =>
      Math.abs(ppm - share * 1e6) <= errorPpm
    count += holds(part.byCount) ? 1 : 0
    weight += holds(part.byWeight) ? 1 : 0
    if (part.byCount.errorPpm > 30_000) t.fail(`± ${part.byCount.errorPpm} ppm`)
  }
  t.ok(count >= 0.9 * rounds && count < rounds, `by count ${count} of ${rounds}`)
  t.ok(weight >= 0.9 * rounds && weight < rounds, `by weight ${weight} of ${rounds}`)
})

test('the summary is as old as its oldest record', (t) => {
  const records = [600_000, 60_000].map((signedMs) => ({ ...node(old, {}), key: old, signedMs }))
  const fleet = summariseFleet(records, { nodes: 2, before: 0 }, () => null)
  const lines = formatFleet(labelFleet(fleet, emptyTrustState(alloc(32))), 780_000)
  t.ok(lines.at(-1)?.startsWith('as of 12 min ago'))
})

test('no estimate without a census', (t) => {
  const fleet = summariseSample([], { nodes: 0, before: 0 })
  t.alike(fleet.versions, [])
  t.is(formatFleet(labelFleet(fleet, emptyTrustState(alloc(32)))).length, 1)
})

test('wait reasons keep their released JSON names', (t) => {
  const fleet = summariseSample([node(old, { flags: 0b11111 })], { nodes: 1, before: 0 })
  const { waits } = labelFleet(fleet, emptyTrustState(alloc(32)))
  t.alike(waits.map(({ name }) => name).toSorted(), [
    'asks its operator',
    'cannot build',
    'held',
    'pinned',
    'something in quarantine'
  ])
})
