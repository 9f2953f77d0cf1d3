/** Tests patch cores, their index and download route selection. */
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { packTree } from '../../../../lib/core/artifact/pack.ts'
import {
  decodePatchIndex,
  encodePatchIndex,
  type PatchIndexItem
} from '../../../../lib/core/artifact/patch/core-index.ts'
import { packPatches } from '../../../../lib/core/artifact/patch/pack-patches.ts'
import { rankRoutes } from '../../../../lib/core/artifact/download-routes.ts'
import { concat, equal, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { isOtaError } from '../../../../lib/core/base/errors.ts'
import type { Artifact } from '../../../../lib/core/records/authority/release.ts'
import {
  artifactOf,
  disk,
  noise,
  prose,
  writeTree,
  type TreeSpec
} from '../../../support/core/artifact/trees.ts'

async function packSpec(t: TestContext, spec: TreeSpec) {
  const folder = await writeTree(join(await t.tmp(), 'tree'), spec)
  const pack = await packTree(disk, folder, 'linux-x64')
  return { folder, pack, manifest: pack.manifest }
}

function release(version: number): TreeSpec {
  const program = prose(300_000).slice()
  for (let at = version * 37; at < program.length; at += 9_001) program[at] = 90 - version
  // A near-duplicate, which chunking misses but a solid stream compresses.
  const twin = concat([program.subarray(5), program.subarray(0, 5)])
  return { program: { exec: program }, twin, 'doc/readme': `version ${version}\n` }
}

test('a patch core serves recent releases and first installs', async (t) => {
  const old = [await packSpec(t, release(2)), await packSpec(t, release(1))]
  const now = await packSpec(t, release(3))
  const patches = await packPatches(disk, {
    to: { folder: now.folder, pack: now.pack },
    bases: old
  })
  if (patches === null) return t.fail('expected a patch core')
  const blocks: Bytes[] = []
  for await (const block of patches.blocks()) blocks.push(block)
  t.is(blocks.length, patches.core.blocks)
  t.is(
    blocks.reduce((sum, { byteLength }) => sum + byteLength, 0),
    patches.core.bytes
  )
  const items = decodePatchIndex(blocks[0] ?? new Uint8Array(0), patches.core.blocks)
  t.alike(
    items.map(({ kind }) => kind),
    ['patch', 'patch', 'solid']
  )
  for (const [index, cost] of patches.costs.entries()) {
    t.ok(equal(cost.treeDigest, old[index]?.pack.treeDigest ?? new Uint8Array(32)))
    t.ok(
      (cost.patchBytes ?? Infinity) < cost.chunkBytes / 10,
      `${cost.patchBytes} for ${cost.chunkBytes}`
    )
  }
})

test('no patch core is made when patches save nothing', async (t) => {
  const old = await packSpec(t, { blob: noise(200_000, 5) })
  const now = await packSpec(t, { blob: noise(200_000, 6) })
  const options = {
    to: { folder: now.folder, pack: now.pack },
    bases: [old]
  }
  t.is(await packPatches(disk, options), null)
})

const digest = (n: number): Bytes => new Uint8Array(32).fill(n)
const place = (startBlock: number, bytes: number, lgwin = 24) => ({ startBlock, bytes, lgwin })
const patchFrom = (n: number, bytes: number, startBlock = 1): PatchIndexItem => ({
  kind: 'patch',
  from: digest(n),
  chunkBytes: 500_000,
  place: place(startBlock, bytes)
})

function artifact(n: number): Artifact {
  const pack = { treeDigest: digest(n), entries: 1, bytes: 2_000_000 }
  const core = { key: digest(n), blocks: 40, bytes: 1_000_000 }
  return { ...artifactOf({ ...pack, core } as never), tree: core }
}

test('routes are sorted by cost and always include chunks', (t) => {
  const solid: PatchIndexItem = { kind: 'solid', place: place(2, 700_000, 27) }
  const items = [patchFrom(1, 9_000), solid]
  const base = { artifact: artifact(3), items, local: [digest(1)], others: [], lgwinMax: 27 }
  t.alike(
    rankRoutes(base).map(({ tag }) => tag),
    ['patch', 'chunks', 'solid']
  )
  t.alike(
    rankRoutes({ ...base, local: [] }).map(({ tag }) => tag),
    ['solid', 'chunks'],
    'a first install prefers the solid stream'
  )
  t.alike(
    rankRoutes({ ...base, local: [], lgwinMax: 24 }).map(({ tag }) => tag),
    ['chunks'],
    'unless its window is too large here'
  )
  t.alike(
    rankRoutes({ ...base, items: [], local: [] }).map(({ tag }) => tag),
    ['chunks']
  )
  const costly = {
    ...base,
    items: [{ ...patchFrom(1, 9_000), chunkBytes: 2_000 } as PatchIndexItem]
  }
  t.is(rankRoutes(costly)[0]?.tag, 'chunks', 'a few missing chunks cost less than a patch')
})

const step = (n: number) => ({ artifact: artifact(n), items: [patchFrom(n - 1, 1_000 * n)] })

const input = (last: number) => ({
  ...step(last),
  local: [digest(1)],
  others: [2, 3, 4, 5, 6].filter((n) => n < last).map(step),
  lgwinMax: 24
})

test('up to four patches can be chained', (t) => {
  const [chain] = rankRoutes(input(5))
  if (chain?.tag !== 'chain') return t.fail('a chain of four is cheapest')
  t.is(chain.steps.length, 4)
  t.alike(
    chain.steps.map((link) => link.artifact.treeDigest[0]),
    [2, 3, 4, 5]
  )
  t.is(chain.cost, 14_000 + 4 * 350)
  t.absent(
    rankRoutes(input(6)).some(({ tag }) => tag === 'chain'),
    'five are too many'
  )
})

test('S34 a malformed index is rejected', (t) => {
  const good = encodePatchIndex([patchFrom(1, 300_000), { kind: 'solid', place: place(3, 5) }])
  t.is(decodePatchIndex(good, 4).length, 2)
  const cases: [string, Bytes, number][] = [
    ['other blocks than signed', good, 5],
    ['bytes after its end', concat([good, digest(0)]), 4],
    ['a hole between routes', encodePatchIndex([patchFrom(1, 10, 2)]), 3],
    ['an empty route', encodePatchIndex([patchFrom(1, 0)]), 1],
    ['a window of 30 bits', encodePatchIndex([{ kind: 'solid', place: place(1, 5, 30) }]), 2],
    ['no item', encodePatchIndex([]), 1],
    [
      'ten items',
      encodePatchIndex(Array.from({ length: 10 }, (_, i) => patchFrom(1, 10, i + 1))),
      11
    ]
  ]
  for (const [label, bytes, blocks] of cases) {
    try {
      decodePatchIndex(bytes, blocks)
      t.fail(label)
    } catch (error) {
      t.ok(isOtaError(error, 'PATCH_FAILED') || isOtaError(error, 'BAD_TREE'), label)
    }
  }
  for (let cut = 0; cut < good.byteLength; cut += 1) {
    try {
      decodePatchIndex(good.subarray(0, cut), 4)
      t.fail(`cut to ${cut}`)
    } catch (error) {
      if (!isOtaError(error)) throw error
    }
  }
})
