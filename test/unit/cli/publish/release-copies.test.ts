import test from 'brittle'
import {
  copyingEndsMs,
  copyLines,
  fewestCopies,
  findCopies,
  standingHalt
} from '../../../../lib/cli/publish/release/release-copies.ts'
import type { Artifact } from '../../../../lib/core/records/authority/release.ts'
import { toShortZ32 } from '../../../../lib/core/trust/z32.ts'
import type { NodeList } from '../../../../lib/publisher/fleet/types.ts'
import type { PublisherPeer } from '../../../../lib/publisher/network/publisher-peer.ts'

const [one, other] = [Buffer.alloc(32, 1), Buffer.alloc(32, 2)]
const list = { nodes: [] } as unknown as NodeList

function copiesOf(seeders: Record<string, readonly Buffer[]>) {
  const peer = { gossip: null, store: { seeders: ({ platform }: Artifact) => seeders[platform] } }
  const artifacts = Object.keys(seeders).map((platform) => ({ platform }) as Artifact)
  return findCopies(peer as unknown as PublisherPeer, artifacts, list)
}

test('--seeds counts the platform with the fewest copies, and names the peers of each', (t) => {
  t.is(fewestCopies(copiesOf({ 'linux-x64': [one, other], 'darwin-arm64': [other] })), 1)
  const lacking = copiesOf({ 'linux-x64': [one], 'darwin-arm64': [] })
  t.is(fewestCopies(lacking), 0)
  t.alike(copyLines(lacking, Buffer.alloc(32), list), [
    `full copies for linux-x64: peer ${toShortZ32(one)}`,
    'full copies for darwin-arm64: none'
  ])
})

test('after a halt, --seeds waits for as long as a peer downloads', (t) => {
  t.is(copyingEndsMs(Infinity, -Infinity), Infinity, 'no halt')
  t.is(copyingEndsMs(60_000, -Infinity), 85_000, 'a seeder may still connect')
  t.is(copyingEndsMs(60_000, 300_000), 325_000)
})

test('a halt stands while no peer is connected, and ends with a resume', (t) => {
  const halted = { result: 'halted' } as const
  t.is(standingHalt(null, halted, 'halted'), halted)
  t.is(standingHalt(halted, null, 'unknown'), halted)
  t.is(standingHalt(halted, null, 'filling'), null)
  t.is(standingHalt(null, null, 'unknown'), null)
})
