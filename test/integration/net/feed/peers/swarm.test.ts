/** Downloads in a swarm of real stores. */
import test from 'brittle'
import { packTree } from '../../../../../lib/core/artifact/pack.ts'
import { verifyTree } from '../../../../../lib/core/artifact/scan.ts'
import { fetchPeersMax } from '../../../../../lib/core/base/limits.ts'
import { KIB, MIB } from '../../../../../lib/core/base/units.ts'
import type { DownloadProgress } from '../../../../../lib/net/feed/download/progress.ts'
import { artifactOf, disk, noise, writeTree } from '../../../../support/core/artifact/trees.ts'
import { link, openStore, type Link, type TestStore } from '../../../../support/net/feed/stores.ts'

/** Allows for many stores in one process on a busy machine. */
const timeout = 150_000

const sum = (wires: readonly Link[]): number =>
  wires.reduce((all, { bytes }) => all + bytes.value, 0)

test('concurrent downloaders share blocks and offload the seed', { timeout }, async (t) => {
  const top = await t.tmp()
  const pack = await packTree(disk, await writeTree(`${top}/from`, { app: noise(6 * MIB, 5) }))
  const artifact = artifactOf(pack)
  const seed = await openStore(t, `${top}/seed`)
  await seed.store.buildTreeCore(pack)
  const nodes: TestStore[] = []
  const fromSeed: Link[] = []
  const between: Link[] = []
  for (let i = 0; i < 4; i += 1) {
    const node = await openStore(t, `${top}/${i}`)
    fromSeed.push(link(t, seed, node))
    for (const other of nodes) between.push(link(t, other, node))
    nodes.push(node)
  }
  await Promise.all(
    nodes.map(async ({ store }, i) => await store.fetchTree(artifact, { into: `${top}/into-${i}` }))
  )
  for (const i of nodes.keys()) await verifyTree(disk, `${top}/into-${i}`, artifact)
  const copies = (sum(fromSeed) + sum(between)) / pack.core.bytes
  const seeds = sum(fromSeed) / pack.core.bytes
  t.comment(
    `${copies.toFixed(2)} copies went over the wire for 4 nodes, ${seeds.toFixed(2)} from the seed`
  )
  t.ok(copies < 4 * 1.15, 'less than 15 % beyond the payload')
  t.ok(seeds < 3.8, 'some blocks came from other downloaders')
})

test('a download uses at most eight peers', { timeout }, async (t) => {
  const top = await t.tmp()
  const pack = await packTree(disk, await writeTree(`${top}/from`, { app: noise(5 * MIB, 6) }))
  const node = await openStore(t, `${top}/n`)
  for (let i = 0; i < fetchPeersMax + 3; i += 1) {
    const seed = await openStore(t, `${top}/${i}`, { writeBufferBytes: 256 * KIB })
    await seed.store.buildTreeCore(pack)
    link(t, seed, node)
  }
  const seen: DownloadProgress[] = []
  const options = {
    into: `${top}/into`,
    onProgress: (progress: DownloadProgress) => seen.push(progress)
  }
  await node.store.fetchTree(artifactOf(pack), options)
  await verifyTree(disk, `${top}/into`, artifactOf(pack))
  const max = Math.max(...seen.map(({ peers }) => peers))
  t.ok(max <= fetchPeersMax, `${max} peers at work`)
  t.ok(max >= 2)
})
