/** Tests creating and applying binary patches. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import * as fc from 'fast-check'
import test, { type TestContext } from 'brittle'
import { makePatch } from '../../../../lib/core/artifact/patch/make-patch.ts'
import { scanTree, verifyTree } from '../../../../lib/core/artifact/scan.ts'
import { unpackPatch } from '../../../../lib/core/artifact/unpack-patch.ts'
import { encodeDelta } from '../../../../lib/core/artifact/patch/tree-delta.ts'
import { decodeDelta } from '../../../../lib/core/artifact/patch/tree-delta-reader.ts'
import { MatchFinder } from '../../../../lib/core/artifact/patch/match-finder.ts'
import { alignTarget } from '../../../../lib/core/artifact/patch/align.ts'
import { encodeStreams } from '../../../../lib/core/artifact/patch/streams.ts'
import { suffixArray } from '../../../../lib/core/artifact/patch/suffix-array.ts'
import { splitIntoWindows } from '../../../../lib/core/artifact/patch/windows.ts'
import {
  decodeManifest,
  encodeManifest,
  treeDigest,
  totalFileBytes
} from '../../../../lib/core/artifact/manifest.ts'
import { compare, concat, fromText, toHex, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { isOtaError } from '../../../../lib/core/base/errors.ts'
import type { Artifact } from '../../../../lib/core/records/authority/release.ts'
import { applyStreams } from './apply-streams.ts'
import {
  disk,
  noise,
  prose,
  writeTree,
  type TreeSpec
} from '../../../support/core/artifact/trees.ts'
import { codeOf } from '../../../support/error-code.ts'

const small = fc.uint8Array({ maxLength: 60, max: 3 })

const params = (threshold: number) => () => ({ threshold, perBit: 0, minStride: 1, maxStride: 7 })

test('suffix arrays are sorted for steps 1 and 2', async (t) => {
  await fc.assert(
    fc.property(small, fc.constantFrom(1, 2), (text, step) => {
      const order = [...suffixArray(text, step)]
      // Step 2 ignores a trailing odd byte.
      const sorted = text.subarray(0, text.length - (text.length % step))
      const plain = [...sorted.keys()]
        .filter((at) => at % step === 0)
        .toSorted((a, b) => compare(sorted.subarray(a), sorted.subarray(b)))
      return order.join() === plain.join()
    }),
    { numRuns: 500 }
  )
  t.pass('500 texts of four symbols')
})

test('the longest match agrees with a brute-force search', async (t) => {
  await fc.assert(
    fc.property(small, fc.uint8Array({ minLength: 1, maxLength: 30, max: 3 }), (source, target) => {
      const matches = new MatchFinder(source, target, suffixArray(source))
      return [...target.keys()].every((k) => {
        let max = 0
        for (let at = 0; at < source.length; at += 1)
          max = Math.max(max, matchLength(source, at, target, k))
        const found = matches.size(k)
        return (
          found === max && (found === 0 || matchLength(source, matches.at(k), target, k) === found)
        )
      })
    }),
    { numRuns: 300 }
  )
  t.pass('300 pairs')
})

function matchLength(source: Bytes, at: number, target: Bytes, k: number): number {
  let same = 0
  while (at + same < source.length && k + same < target.length) {
    if (source[at + same] !== target[k + same]) break
    same += 1
  }
  return same
}

test('ops rebuild the target from the source at any threshold', async (t) => {
  const edited = fc.tuple(
    fc.uint8Array({ maxLength: 400, max: 5 }),
    fc.uint8Array({ minLength: 1, maxLength: 400, max: 5 }),
    fc.nat(60)
  )
  await fc.assert(
    fc.property(edited, async ([source, other, cut]) => {
      // parts of the source moved about, so that there is something to copy
      const target = concat([source.subarray(cut), other, source.subarray(0, cut), source])
      for (const [threshold, step] of [
        [8, 1],
        [24, 1],
        [2, 2]
      ] as const) {
        const matches = new MatchFinder(source, target, suffixArray(source, step))
        const ops = alignTarget(matches, params(threshold))
        if (ops.some(({ copy, extra }) => copy + extra < 1)) return false
        const streams = encodeStreams(source, target, ops)
        if (toHex(await applyStreams(source, target.byteLength, streams)) !== toHex(target))
          return false
      }
      return true
    }),
    { numRuns: 200 }
  )
  t.pass('200 pairs, three ways')
})

test('aligning long runs of zeros is not quadratic', (t) => {
  const source = new Uint8Array(40_000)
  const target = source.slice()
  for (const at of [3, 9_000, 17_001, 25_500, 39_999]) target[at] = 7
  const matches = new MatchFinder(source, target, suffixArray(source))
  t.ok(alignTarget(matches, params(8)).length < 200, 'parsing terminates with few ops')
})

test('the format example encodes to the expected bytes', async (t) => {
  const run = { exec: '#!/bin/sh\necho one two three four five six\n' }
  const then = { exec: '#!/bin/sh\necho one two THREE four five six seven\n' }
  const old = await createTree(t, { 'bin/run': run, keep: 'same\n' })
  const now = await createTree(t, { 'bin/run': then, keep: 'same\n' })
  const delta = encodeDelta(old.manifest, now.manifest)
  t.is(toHex(delta.bytes), '020c04')
  t.is(
    toHex(treeDigest(encodeManifest(now.manifest))),
    'e1d598f5e28f7342e62394c3362b9b197c040eb468d312ce11a7c35c8b29a854'
  )
  const [source, target] = [fromText(run.exec), fromText(then.exec)]
  const ops = alignTarget(new MatchFinder(source, target, suffixArray(source)), params(8))
  const { control, zeros, differences, extra } = encodeStreams(source, target, ops)
  t.is(toHex(control), '2a0700')
  t.is(toHex(zeros), '17050e00')
  t.is(toHex(differences), 'e0e0e0e0e0')
  t.is(toHex(extra), toHex(fromText(' seven\n')))
})

test('windows cover the target in order and stay within their bound', async (t) => {
  const sizes = fc.array(fc.tuple(fc.nat(300), fc.option(fc.nat(300), { nil: null })), {
    minLength: 1,
    maxLength: 12
  })
  await fc.assert(
    fc.property(sizes, fc.integer({ min: 40, max: 400 }), (pairs, max) => {
      let [target, source] = [0, 0]
      const pieces = pairs.map(([size, partner]) => {
        const piece = {
          target: { start: target, end: target + size },
          partner: partner === null ? null : { start: source, end: source + partner }
        }
        target += size
        source += partner ?? 0
        return piece
      })
      const windows = splitIntoWindows(pieces, { start: 0, end: source }, max)
      let at = 0
      for (const window of windows) {
        if (window.target.start !== at || window.target.end <= at) return false
        if (window.target.end - at > max) return false
        const { start, end } = window.source
        if (start < 0 || end > source || end - start > max) return false
        at = window.target.end
      }
      return at === target
    }),
    { numRuns: 500 }
  )
  t.pass('500 sets of pieces')
})

type Tmp = Pick<TestContext, 'tmp'>

interface Tree {
  readonly folder: string
  readonly manifest: ReturnType<typeof decodeManifest>
  readonly artifact: Artifact
}

async function createTree(t: Tmp, spec: TreeSpec): Promise<Tree> {
  const folder = await writeTree(join(await t.tmp(), 'tree'), spec)
  const bytes = encodeManifest(await scanTree(disk, folder))
  const manifest = decodeManifest(bytes)
  const artifact: Artifact = {
    component: '',
    platform: 'linux-x64',
    treeDigest: treeDigest(bytes),
    entries: manifest.entries.length,
    bytes: totalFileBytes(manifest),
    tree: { key: new Uint8Array(32), blocks: 1, bytes: 1 },
    patch: null
  }
  return { folder, manifest, artifact }
}

const oldSpec: TreeSpec = {
  'a/same': 'as it was\n',
  'a/edited': prose(70_000),
  'a/gone': prose(9_000, 3),
  'a/moved': prose(12_000, 5),
  'b/twice': 'one of two\n',
  bin: { exec: prose(30_000, 11) },
  link: { link: 'a/same' },
  empty: null,
  nothing: ''
}

const newSpec: TreeSpec = {
  'a/same': 'as it was\n',
  'a/edited': changed(prose(70_000)),
  'c/moved': prose(12_000, 5),
  'b/once': 'one of two\n',
  'b/again': 'one of two\n',
  'n/new': noise(5_000),
  'n/copy': noise(5_000),
  bin: changed(prose(30_000, 11)),
  link: { link: 'c/moved' },
  void: '',
  hollow: null
}

function changed(bytes: Bytes): Bytes {
  const next = bytes.slice()
  for (let at = 100; at < next.length; at += 7_001) next[at] = 65
  return concat([fromText('a new first line\n'), next.subarray(0, 20_000), next.subarray(20_500)])
}

async function createPatch(from: Tree | null, to: Tree, memoryBytes?: number): Promise<Bytes> {
  const options = memoryBytes === undefined ? {} : { memoryBytes }
  const patch = await makePatch(disk, from, to, options)
  if (patch === null) throw new Error('no patch could be made')
  return patch.bytes
}

async function unpack(t: Tmp, patch: Bytes, from: Tree | null, to: Tree): Promise<string> {
  const into = join(await t.tmp(), 'into')
  const base = from === null ? null : { folder: from.folder, treeDigest: from.artifact.treeDigest }
  const read = async (offset: number, size: number) => patch.subarray(offset, offset + size)
  await unpackPatch(disk, {
    artifact: to.artifact,
    patch: { size: patch.byteLength, read },
    from: base,
    into
  })
  return into
}

test('patches and solid streams reproduce the new tree', async (t) => {
  const [old, now] = [await createTree(t, oldSpec), await createTree(t, newSpec)]
  const patch = await createPatch(old, now)
  await verifyTree(disk, await unpack(t, patch, old, now), now.artifact, now.manifest)
  const solid = await createPatch(null, now)
  await verifyTree(disk, await unpack(t, solid, null, now), now.artifact, now.manifest)
  t.ok(patch.byteLength < solid.byteLength / 3, `${patch.byteLength} of ${solid.byteLength} bytes`)
  const back = await createPatch(now, old)
  await verifyTree(disk, await unpack(t, back, now, old), old.artifact, old.manifest)
})

test('a patch of equal trees carries no content', async (t) => {
  const old = await createTree(t, oldSpec)
  const patch = await createPatch(old, old)
  t.ok(patch.byteLength < 64, `${patch.byteLength} bytes`)
  await verifyTree(disk, await unpack(t, patch, old, old), old.artifact, old.manifest)
})

test('a patch in many windows gives the same tree', async (t) => {
  const [old, now] = [
    await createTree(t, { one: prose(900_000), two: prose(700_000, 3), three: 'x' }),
    await createTree(t, {
      one: changed(prose(900_000)),
      two: changed(prose(700_000, 3)),
      four: 'y'
    })
  ]
  const patch = await createPatch(old, now, 26 * 1024 * 1024)
  await verifyTree(disk, await unpack(t, patch, old, now), now.artifact, now.manifest)
  t.ok(patch.byteLength < 40_000, `${patch.byteLength} bytes`)
  try {
    await createPatch(old, now, 1_000_000)
    t.fail('too little memory for any window is refused')
  } catch (error) {
    t.ok(isOtaError(error, 'USAGE'), 'too little memory for any window is refused')
  }
})

test('S34 a malicious patch is rejected, leaves no files and never yields a different tree', async (t) => {
  const [old, now] = [await createTree(t, oldSpec), await createTree(t, newSpec)]
  const patch = await createPatch(old, now)
  const codes = new Map<string, number>()
  const tryPatch = async (bytes: Bytes, from: Tree | null, to: Tree): Promise<void> => {
    try {
      await verifyTree(disk, await unpack(t, bytes, from, to), to.artifact, to.manifest)
      codes.set('same tree', (codes.get('same tree') ?? 0) + 1)
    } catch (error) {
      if (!isOtaError(error)) throw error
      codes.set(error.code, (codes.get(error.code) ?? 0) + 1)
    }
  }
  await tryPatch(patch, old, old)
  await tryPatch(patch, now, now)
  await tryPatch(patch, null, now)
  await tryPatch(concat([patch, Uint8Array.of(0)]), old, now)
  for (let cut = 1; cut < patch.byteLength; cut = Math.ceil(cut * 1.7)) {
    await tryPatch(patch.subarray(0, cut), old, now)
  }
  for (let i = 0; i < 150; i += 1) {
    const corrupted = patch.slice()
    const at = i < 100 ? i : Math.floor((i / 150) * patch.byteLength)
    corrupted[at] = (corrupted[at] ?? 0) ^ (1 << (i % 8))
    await tryPatch(corrupted, old, now)
  }
  t.comment([...codes].map(([code, count]) => `${code} ${count}`).join(', '))
  const allowed = ['PATCH_FAILED', 'BAD_TREE', 'HASH_MISMATCH', 'same tree']
  t.alike(
    [...codes.keys()].filter((code) => !allowed.includes(code)),
    [],
    'only expected error codes'
  )
  t.ok((codes.get('PATCH_FAILED') ?? 0) > 20)
  t.ok((codes.get('same tree') ?? 0) < 10, 'only unused bits can change')
})

test('S34 a corrupt base tree is detected before use', async (t) => {
  const [old, now] = [await createTree(t, oldSpec), await createTree(t, newSpec)]
  const patch = await createPatch(old, now)
  await writeTree(old.folder, { 'a/edited': prose(70_000, 99) })
  try {
    await unpack(t, patch, old, now)
    t.fail('a damaged base was used')
  } catch (error) {
    t.ok(isOtaError(error, 'HASH_MISMATCH'))
  }
})

test('S34 with a stored manifest, damage to any file of the base still fails the patch', async (t) => {
  const [old, now] = [await createTree(t, oldSpec), await createTree(t, newSpec)]
  const bytes = await createPatch(old, now)
  const patch = {
    size: bytes.length,
    read: async (at: number, n: number) => bytes.slice(at, at + n)
  }
  const from = { ...old.artifact, folder: old.folder, manifestBytes: encodeManifest(old.manifest) }
  const apply = async () => {
    const into = join(await t.tmp(), 'into')
    await unpackPatch(disk, { artifact: now.artifact, patch, from, into })
    t.is(await codeOf(verifyTree(disk, into, now.artifact)), null)
  }
  await apply()
  const kept = old.manifest.entries.filter((entry) => entry.tag === 'file' && entry.size > 0)
  const codes = new Set<string | null>()
  for (const { path } of kept) {
    const content = (await disk.read(`${old.folder}/${path}`))!
    await writeFile(
      `${old.folder}/${path}`,
      content.map((byte) => byte + 1)
    )
    codes.add(await codeOf(apply()))
    await writeFile(`${old.folder}/${path}`, content)
  }
  codes.delete(null)
  t.alike(codes, new Set(['PATCH_FAILED', 'HASH_MISMATCH']))
})

test('S34 a window with out-of-range copies, loops or trailing bytes is rejected', async (t) => {
  const source = prose(100)
  const none = new Uint8Array(0)
  const cases: [string, Partial<ReturnType<typeof encodeStreams>>][] = [
    ['copies past its source', { control: Uint8Array.of(101, 0, 0), zeros: Uint8Array.of(101, 0) }],
    ['makes nothing', { control: Uint8Array.of(0, 0, 0) }],
    ['moves before its source', { control: Uint8Array.of(0, 1, 1, 0, 1, 0), extra: prose(2) }],
    ['moves after its last step', { control: Uint8Array.of(0, 2, 2), extra: prose(2) }],
    ['has more literals than it uses', { control: Uint8Array.of(0, 2, 0), extra: prose(3) }],
    [
      'has runs that are too short',
      { control: Uint8Array.of(2, 0, 0), zeros: Uint8Array.of(1, 0) }
    ],
    ['has runs that are too long', { control: Uint8Array.of(2, 0, 0), zeros: Uint8Array.of(3, 0) }],
    [
      'has a difference of nothing',
      {
        control: Uint8Array.of(2, 0, 0),
        zeros: Uint8Array.of(1, 1),
        differences: Uint8Array.of(0)
      }
    ]
  ]
  for (const [label, part] of cases) {
    const streams = { control: none, zeros: none, differences: none, extra: none, ...part }
    try {
      await applyStreams(source, label === 'copies past its source' ? 101 : 2, streams)
      t.fail(label)
    } catch (error) {
      t.ok(isOtaError(error, 'PATCH_FAILED') || isOtaError(error, 'BAD_TREE'), label)
    }
  }
})

test('a malformed tree delta is rejected', async (t) => {
  const old = await createTree(t, { a: 'a', b: 'b', c: { link: 'a' } })
  const cases: Record<string, string> = {
    'entries left over': '04',
    'more than there are': '10',
    'two keeps in a row': '0408',
    'a count on an edit': '06',
    'an edit of a link': '080200',
    'a content before it is introduced': '0c03000001640d01',
    'a copy of a link': '0c03000001640206',
    'an unknown type': '0c0304000164'
  }
  for (const [label, hex] of Object.entries(cases)) {
    try {
      decodeDelta(Uint8Array.from(Buffer.from(hex, 'hex')), old.manifest)
      t.fail(label)
    } catch (error) {
      t.ok(isOtaError(error, 'PATCH_FAILED') || isOtaError(error, 'BAD_TREE'), label)
    }
  }
})
