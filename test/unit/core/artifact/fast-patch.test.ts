/** Tests the default way of making patches: the hash matcher, stable windows and their cache. */
import { writeFile } from 'node:fs/promises'
import test, { type TestContext } from 'brittle'
import * as fc from 'fast-check'
import { packTree } from '../../../../lib/core/artifact/pack.ts'
import { chunkDownloadBytes } from '../../../../lib/core/artifact/patch/chunk-download.ts'
import type { WindowEncoder } from '../../../../lib/core/artifact/patch/encode-window.ts'
import { extractBase } from '../../../../lib/core/artifact/patch/extract-base.ts'
import { findStreamsQuickly } from '../../../../lib/core/artifact/patch/hash-matcher.ts'
import { inTurn, makePatch, splitAround } from '../../../../lib/core/artifact/patch/make-patch.ts'
import { packPatches } from '../../../../lib/core/artifact/patch/pack-patches.ts'
import { alignSparsely } from '../../../../lib/core/artifact/patch/sparse-align.ts'
import { encodeStreams } from '../../../../lib/core/artifact/patch/streams.ts'
import { rangesToSearch } from '../../../../lib/core/artifact/patch/unchanged-runs.ts'
import type { PatchWindow } from '../../../../lib/core/artifact/patch/windows.ts'
import { unpackTree } from '../../../../lib/core/artifact/unpack.ts'
import { memoryCache } from '../../../../lib/core/artifact/work-cache.ts'
import { concat, equal } from '../../../../lib/core/base/bytes.ts'
import { noop } from '../../../../lib/core/base/noop.ts'
import { KIB, MIB } from '../../../../lib/core/base/units.ts'
import {
  disk,
  noise,
  packFolder,
  prose,
  writeTree,
  type TreeSpec
} from '../../../support/core/artifact/trees.ts'
import { applyStreams } from './apply-streams.ts'

async function treeOf(t: TestContext, spec: TreeSpec) {
  const folder = await writeTree(await t.tmp(), spec)
  return { folder, manifest: (await packTree(disk, folder)).manifest }
}

const findStreamsSparsely: typeof findStreamsQuickly = (source, target, onProgress) =>
  encodeStreams(source, target, alignSparsely(source, target, onProgress))

test('the sparse search follows moved and relinked code past new data', async (t) => {
  const source = noise(400 * KIB)
  for (const [every, cut] of [
    [61, 150_001],
    [23, 7],
    [200, 399_000]
  ] as const) {
    const relinked = source.map((byte, at) => (at % every === 0 ? byte + 1 : byte))
    const target = concat([relinked.subarray(cut), noise(50_000, 2), relinked.subarray(0, cut)])
    const streams = findStreamsSparsely(source, target, noop)
    t.ok(equal(await applyStreams(source, target.length, streams), target))
    t.ok(streams.extra.length < 53_000, `${streams.extra.length} literal bytes`)
    t.ok(streams.differences.length < source.length / every + 500)
  }
})

test('a base that is left without a patch is listed with its few chunks, and not extracted', async (t) => {
  const top = await t.tmp()
  const big = noise(MIB)
  const old = await packFolder(await writeTree(`${top}/old`, { big }))
  const folder = await writeTree(`${top}/now`, { big: big.with(500_000, (big[500_000] ?? 0) ^ 1) })
  const next = { folder, pack: (await packFolder(folder)).pack }
  const [into, signal] = [`${top}/base`, new AbortController().signal]
  const base = await extractBase(disk, { ...old, next, into, signal, isWorthPatching: () => false })
  t.is(await disk.stat(into), null)
  const patches = await packPatches(disk, { to: next, bases: [base], compression: 'fast' })
  t.is(patches?.core.blocks, 1, 'only the index')
  t.is(patches?.costs[0]?.patchBytes, null)
  t.ok((patches?.costs[0]?.chunkBytes ?? Infinity) < 300 * KIB)
})

test('any mix of moved, edited and new data round-trips', async (t) => {
  const old = concat([prose(9_000), noise(9_000), new Uint8Array(3_000)])
  const part = fc.tuple(fc.nat(old.length), fc.nat(6_000), fc.constantFrom(0, 1, 9, 50))
  const parts = fc.array(part, { maxLength: 8 })
  const sourceSizes = fc.constantFrom(1, 7, 8, 9, 30, old.length)
  await fc.assert(
    fc.property(parts, sourceSizes, async (pieces, sourceSize) => {
      const edited = pieces.map(([at, size, every]) =>
        old.subarray(at, at + size).map((byte, i) => (i % every === 0 ? byte + at : byte))
      )
      const [source, target] = [old.subarray(0, sourceSize), concat(edited)]
      for (const find of [findStreamsQuickly, findStreamsSparsely]) {
        const streams = find(source, target, noop)
        if (!equal(await applyStreams(source, target.length, streams), target)) return false
      }
      return true
    }),
    { numRuns: 200 }
  )
  t.pass('200 targets')
})

test('a patch of moved and relinked code is within 5% of the best', async (t) => {
  const code = noise(120 * KIB)
  const relinked = code.map((byte, at) => (at % 61 === 0 ? byte + (at >> 14) : byte))
  const program = concat([relinked.subarray(50_001), noise(3_000, 2), relinked.subarray(0, 50_001)])
  const [old, now] = [await treeOf(t, { program: code }), await treeOf(t, { program })]
  const best = (await makePatch(disk, old, now))?.bytes.length ?? 0
  const fast = (await makePatch(disk, old, now, { compression: 'fast' }))?.bytes.length ?? Infinity
  t.ok(fast <= 1.05 * best && fast < 6_000, `${fast} against ${best}`)
})

test('long parts of a large file round-trip in any order, and only new bytes are sent', async (t) => {
  const source = concat([noise(4 * MIB), new Uint8Array(300 * KIB), noise(MIB, 2)])
  const part = fc.record({
    at: fc.nat(source.length - 20 * KIB),
    size: fc.constantFrom(20 * KIB, 100_001, 2 * MIB),
    added: fc.constantFrom(0, 2, 3_000)
  })
  await fc.assert(
    fc.property(fc.array(part, { minLength: 1, maxLength: 4 }), async (parts) => {
      const target = concat(
        parts.flatMap(({ at, size, added }, i) => [
          source.subarray(at, at + size),
          noise(added, 9 + i)
        ])
      )
      const streams = findStreamsQuickly(source, target, noop)
      const newBytes = parts.reduce((sum, { added }) => sum + added + 100, 0)
      const isSmall = streams.extra.length + streams.differences.length <= newBytes
      return isSmall && equal(await applyStreams(source, target.length, streams), target)
    }),
    { numRuns: 10 }
  )
  t.pass('10 targets')
})

test('only the surroundings of a few changes are searched, and all of a file that differs', (t) => {
  const source = noise(5 * MIB)
  const searched = (target: Uint8Array): number =>
    rangesToSearch(source, target).reduce((sum, { start, end }) => sum + end - start, 0)
  const edited = concat([source.subarray(0, MIB), noise(3, 2), source.subarray(MIB)])
  t.ok(searched(edited) < 200 * KIB)
  t.ok(searched(edited.subarray(0, 3 * MIB)) < 200 * KIB, 'nor the padding of a window')
  t.is(searched(concat([source.subarray(0, 2 * MIB), noise(3 * MIB, 2)])), source.length)
})

function covers(windows: readonly PatchWindow[], size: number, max: number): boolean {
  const fit = windows.every(({ target, source }, i) => {
    const isNext = target.start === (windows[i - 1]?.target.end ?? 0) && target.end > target.start
    return isNext && Math.max(target.end - target.start, source.end - source.start) <= max
  })
  return fit && (windows.at(-1)?.target.end ?? 0) === size
}

test('stable windows cover the target in order and stay within their bound', async (t) => {
  const file = fc.record({
    size: fc.nat(300),
    oldSize: fc.option(fc.nat(300)),
    isSeparate: fc.boolean()
  })
  await fc.assert(
    fc.property(
      fc.array(file, { maxLength: 20 }),
      fc.integer({ min: 40, max: 900 }),
      (files, max) => {
        let [target, source] = [0, 0]
        const pairs = files.map(({ size, oldSize }) => ({
          target: { start: target, end: (target += size) },
          partner: oldSize === null ? null : { start: source, end: (source += oldSize) }
        }))
        const separate = new Set(pairs.filter((_, i) => files[i]?.isSeparate === true))
        const windows = splitAround(pairs, separate, source, max)
        const isInside = windows.every((window) => window.source.end <= source)
        return isInside && covers(windows, target, max)
      }
    ),
    { numRuns: 500 }
  )
  t.pass('500 trees')
})

test('a changed file compresses only its window of the solid stream again', async (t) => {
  const spec = { 'a/x': noise(900 * KIB), 'b/y': noise(900 * KIB, 2), 'c/z': noise(900 * KIB, 3) }
  const cache = memoryCache(64 * MIB)
  const encoded: string[] = []
  const encode: WindowEncoder = (job, onProgress) => {
    encoded.push(...job.target.parts.map(({ path }) => path))
    return inTurn(disk)(job, onProgress)
  }
  const options = { compression: 'fast', memoryBytes: 20 * MIB } as const
  await makePatch(disk, null, await treeOf(t, spec), { ...options, cache })
  const next = await treeOf(t, { ...spec, 'a/x': noise(901 * KIB, 4) })
  const patch = await makePatch(disk, null, next, { ...options, cache, encode })
  t.alike(encoded, ['a/x'])
  const cold = await makePatch(disk, null, next, options)
  t.ok(patch !== null && cold !== null && equal(patch.bytes, cold.bytes), 'the same bytes')
})

test('a new window is verified, also beside cached ones and within a split file', async (t) => {
  const spec = { a: noise(900 * KIB), b: '', c: noise(900 * KIB, 2), d: noise(1_500 * KIB, 3) }
  const options = {
    compression: 'fast',
    memoryBytes: 20 * MIB,
    cache: memoryCache(64 * MIB)
  } as const
  await makePatch(disk, null, await treeOf(t, spec), options)
  for (const [seed, path] of (['a', 'c', 'd'] as const).entries()) {
    const content = noise(spec[path].length, 20 + seed)
    const next = await treeOf(t, { ...spec, [path]: content })
    const file = `${next.folder}/${path}`
    await writeFile(file, noise(spec[path].length, 10))
    t.ok((await makePatch(disk, null, next, options)) === null, `${path} changed after the scan`)
    await writeFile(file, content)
    t.ok((await makePatch(disk, null, next, options)) !== null)
  }
})

test('only a very small tree is compressed a second time, as a solid stream', async (t) => {
  for (const size of [200 * KIB, 300 * KIB]) {
    const folder = await writeTree(await t.tmp(), { text: prose(size) })
    const to = { folder, pack: await packTree(disk, folder) }
    const patches = await packPatches(disk, { to, bases: [], compression: 'fast' })
    t.is(patches === null, size > 256 * KIB)
  }
})

test('files that changed since the scan give no patch and no cache entry', async (t) => {
  for (const side of [0, 1] as const) {
    const contents = [prose(5_000), concat([prose(5_000), noise(9)])] as const
    const trees = [
      await treeOf(t, { a: contents[0] }),
      await treeOf(t, { a: contents[1] })
    ] as const
    const options = { compression: 'fast', cache: memoryCache(MIB) } as const
    await writeFile(`${trees[side].folder}/a`, prose(contents[side].length, 3))
    t.is(await makePatch(disk, ...trees, options), null)
    await writeFile(`${trees[side].folder}/a`, contents[side])
    t.ok(await makePatch(disk, ...trees, options))
  }
})

test('the replaced files of a base give its patch, and the size that a node fetches', async (t) => {
  const top = await t.tmp()
  const spec = { big: prose(600 * KIB), 'd/gone': 'text', 'd/twin': 'text', kept: noise(99 * KIB) }
  const old = await packFolder(await writeTree(`${top}/old`, spec))
  const big = concat([spec.big.subarray(0, 300 * KIB), noise(50), spec.big.subarray(300 * KIB)])
  const now = await packFolder(await writeTree(`${top}/now`, { big, moved: spec.kept, new: 'x' }))
  const { manifest } = now.pack
  const { signal } = new AbortController()
  const next = { folder: `${top}/now`, pack: now.pack }
  const base = await extractBase(disk, { ...old, next, into: `${top}/base`, signal })
  t.alike(
    [await disk.list(base.folder), await disk.list(`${base.folder}/d`)],
    [['big', 'd'], ['gone']]
  )
  t.ok(await makePatch(disk, base, { folder: `${top}/now`, manifest }, { compression: 'fast' }))
  let fetched = now.pack.head.length
  const onNeed = (blocks: readonly number[]): void => {
    for (const index of blocks) fetched += now.pack.blockSizes[index] ?? 0
  }
  await unpackTree(disk, { ...now, into: `${top}/node`, reuse: [`${top}/old`], onNeed })
  t.is(await chunkDownloadBytes(disk, now.pack, base), fetched)
  const whole = { folder: `${top}/old`, manifest: old.pack.manifest }
  t.is(await chunkDownloadBytes(disk, now.pack, whole), fetched)
})
