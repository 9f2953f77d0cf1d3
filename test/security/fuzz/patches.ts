import { concat, copy, equal, fromText, type Bytes } from '../../../lib/core/base/bytes.ts'
import {
  decodeManifest,
  encodeManifest,
  treeDigest,
  type Manifest
} from '../../../lib/core/artifact/manifest.ts'
import { packTree } from '../../../lib/core/artifact/pack.ts'
import { makePatch } from '../../../lib/core/artifact/patch/make-patch.ts'
import { scanTree } from '../../../lib/core/artifact/scan.ts'
import { unpackPatch } from '../../../lib/core/artifact/unpack-patch.ts'
import { unpackTree } from '../../../lib/core/artifact/unpack.ts'
import { decodePatchHeader, encodePatch } from '../../../lib/core/artifact/patch/format.ts'
import { packStream, unpackStream } from '../../../lib/core/artifact/patch/stream-compression.ts'
import type {
  StreamDescriptor,
  PackedStream
} from '../../../lib/core/artifact/patch/stream-descriptor.ts'
import type { Artifact } from '../../../lib/core/records/authority/release.ts'
import { MemoryDisk } from '../../support/core/memory-disk.ts'
import { FuzzRandom } from './random.ts'
import { mutateBytes, mutateValue, splice } from './mutate.ts'
import { attempt, assertSanity, type FuzzInput, type Outcome, type Target } from './target.ts'

/** Fuzzes patch bytes and their uncompressed streams. */
export const patches: Target = { name: 'patches', weight: 8, sanity, run: runPatch }
/** Fuzzes tree core blocks and the signed artifact fields. */
export const cores: Target = { name: 'tree cores', weight: 6, sanity, run: runCore }
/** Corrupts a local base tree, which may fail a patch but must never yield a wrong tree. */
export const locals: Target = { name: 'local trees', weight: 2, sanity, run: runLocal }

const into = '/stage/op/tree'

type Spec = readonly (readonly [path: string, content: Bytes | { readonly link: string } | null])[]

interface Tree {
  readonly folder: string
  readonly manifest: Manifest
  readonly manifestBytes: Bytes
  readonly artifact: Artifact
  readonly blocks: readonly Bytes[]
}

interface Sample {
  readonly from: Tree | null
  readonly to: Tree
  readonly patch: Bytes
  readonly streams: readonly Stream[]
}

/** Caches the compressed form, since compression dominates a run. */
interface Stream {
  readonly bytes: Bytes
  readonly packed: PackedStream
}

interface Fixture {
  readonly disk: MemoryDisk
  readonly trees: readonly Tree[]
  readonly samples: readonly Sample[]
}

let fixture: Promise<Fixture> | null = null

async function getFixture(): Promise<Fixture> {
  fixture ??= makeFixture()
  return await fixture
}

async function makeFixture(): Promise<Fixture> {
  const disk = new MemoryDisk()
  const random = new FuzzRandom('trees', 0)
  const code = letters(random, 6_000)
  const old = await writeTree(disk, '/v/old', [
    ['aa/one', letters(random, 700)],
    ['aa/two', code],
    ['bin', letters(random, 3_000)],
    ['gone', letters(random, 400)],
    ['hollow', null],
    ['nothing', new Uint8Array(0)],
    ['to', { link: 'aa/one' }]
  ])
  const now = await writeTree(disk, '/v/now', [
    ['aa/new', letters(random, 300)],
    ['aa/one', letters(random, 900)],
    ['aa/two', withEdits(code)],
    ['bb/two', withEdits(code)],
    ['bin', letters(random, 3_000)],
    ['void', new Uint8Array(0)],
    ['to', { link: 'aa/new' }]
  ])
  const pairs = [
    { from: old, to: now },
    { from: now, to: old },
    { from: null, to: now }
  ]
  const samples: Sample[] = []
  for (const { from, to } of pairs) {
    const made = await makePatch(disk, from, to)
    if (made === null) throw new Error('no patch could be made')
    samples.push({ from, to, patch: made.bytes, streams: await streamsOf(made.bytes) })
  }
  return { disk, trees: [old, now], samples }
}

function letters(random: FuzzRandom, size: number): Bytes {
  return random.bytes(size).map((byte) => 97 + (byte % 7))
}

function withEdits(bytes: Bytes): Bytes {
  const other = bytes.map((byte, i) => (i % 601 === 7 ? 90 : byte))
  return concat([other.subarray(0, 2_000), fromText('put in between'), other.subarray(2_000)])
}

async function writeTree(disk: MemoryDisk, folder: string, spec: Spec): Promise<Tree> {
  for (const [path, content] of spec) {
    const at = `${folder}/${path}`
    if (content === null) await disk.makeFolder(at)
    else if ('link' in content) await disk.makeLink(at, content.link)
    else await disk.create(at, content, path === 'bin' ? 0o755 : 0o644)
  }
  const manifestBytes = encodeManifest(await scanTree(disk, folder))
  const manifest = decodeManifest(manifestBytes)
  const pack = await packTree(disk, folder)
  const blocks: Bytes[] = []
  for await (const block of pack.blocks()) blocks.push(block)
  const signed = { treeDigest: treeDigest(manifestBytes), entries: pack.entries, bytes: pack.bytes }
  const what = { component: '', platform: 'linux-x64', ...signed }
  const artifact = { ...what, tree: pack.core, patch: null }
  return { folder, manifest, manifestBytes, artifact, blocks }
}

/** Decompresses a patch's streams in order. */
async function streamsOf(patch: Bytes): Promise<readonly Stream[]> {
  const { size, delta, windows } = decodePatchHeader(patch)
  const descs: readonly StreamDescriptor[] = [
    delta,
    ...windows.flatMap((window) => [window.control, window.zeros, window.differences, window.extra])
  ]
  const streams: Stream[] = []
  let at = size
  for (const desc of descs) {
    streams.push(await packed(await unpackStream(patch.subarray(at, at + desc.packedSize), desc)))
    at += desc.packedSize
  }
  return streams
}

async function sanity(): Promise<void> {
  const { disk, samples, trees } = await getFixture()
  for (const { from, to, patch, streams } of samples) {
    const work = disk.fork()
    await applied(work, patch, from, to.artifact)
    assertSanity((await treeMismatch(work, to)) === null, 'a good patch')
    assertSanity(equal(reassemble(patch, streams), patch), 'streams make the patch they came from')
  }
  for (const tree of trees) {
    const work = disk.fork()
    await unpacked(work, tree.blocks, tree.artifact)
    assertSanity((await treeMismatch(work, tree)) === null, 'a good tree core')
  }
}

async function packed(bytes: Bytes): Promise<Stream> {
  return { bytes, packed: await packStream(bytes) }
}

/** Re-encodes the patch with the given streams. */
function reassemble(patch: Bytes, streams: readonly Stream[]): Bytes {
  const prefix = decodePatchHeader(patch)
  const [delta, ...rest] = streams.map((stream) => stream.packed)
  const windows = prefix.windows.map(({ source, targetSize }, i) => {
    const four = rest.slice(4 * i, 4 * i + 4)
    // Cast: each window has four streams.
    return { source, targetSize, streams: four as unknown as FourStreams }
  })
  if (delta === undefined) throw new Error('a patch has a tree delta')
  return encodePatch({ ...prefix, delta, windows })
}

type FourStreams = readonly [PackedStream, PackedStream, PackedStream, PackedStream]

async function runPatch(random: FuzzRandom, offered: FuzzInput): Promise<Outcome> {
  const { disk, samples } = await getFixture()
  const { from, to, patch, streams } = random.pick(samples)
  offered.what = 'a patch'
  offered.bytes = await mutatedPatch({ patch, streams, other: random.pick(samples).patch }, random)
  const work = disk.fork()
  const outcome = await attempt(
    async () => await applied(work, offered.bytes, from, to.artifact),
    async () => await treeMismatch(work, to)
  )
  return checkCleanup(work, outcome)
}

interface Parts {
  readonly patch: Bytes
  readonly streams: readonly Stream[]
  readonly other: Bytes
}

async function mutatedPatch({ patch, streams, other }: Parts, random: FuzzRandom): Promise<Bytes> {
  if (random.chance(1, 3)) return mutateBytes(patch, random)
  if (random.chance(1, 10)) return splice(patch, other, random)
  const at = random.chance(1, 3) ? 0 : random.below(streams.length)
  const changed = await packed(mutateStream(streams[at]!.bytes, random))
  return reassemble(patch, streams.with(at, changed))
}

const hostile = [
  '../one',
  '/a/one',
  'aa//ne',
  'aa/..e',
  'aa/../',
  'aa\\one',
  'aa/o\u0000e',
  'CON/on'
]

/** Mutates bytes or, in a tree delta, inserts an unsafe path. */
function mutateStream(stream: Bytes, random: FuzzRandom): Bytes {
  const at = find(stream, fromText('aa/'))
  if (at === -1 || random.chance(1, 2)) return mutateBytes(stream, random)
  const name = fromText(random.pick(hostile))
  const changed = copy(stream)
  changed.set(name.subarray(0, changed.byteLength - at), at)
  return changed
}

function find(bytes: Bytes, part: Bytes): number {
  for (let at = 0; at + part.byteLength <= bytes.byteLength; at += 1) {
    if (equal(bytes.subarray(at, at + part.byteLength), part)) return at
  }
  return -1
}

async function runCore(random: FuzzRandom, offered: FuzzInput): Promise<Outcome> {
  const { disk, trees } = await getFixture()
  const tree = random.pick(trees)
  const at = random.below(tree.blocks.length)
  const block = random.chance(1, 8)
    ? splice(tree.blocks[at]!, random.pick(trees).blocks[0]!, random)
    : mutateBytes(tree.blocks[at]!, random)
  offered.what = `block ${at} of a tree core`
  offered.bytes = block
  const others = tree.blocks.map((item, i) => (i === at ? block : item))
  const signed = random.chance(1, 4) ? mutateValue(tree.artifact, random) : tree.artifact
  const reuse = random.chance(1, 2) ? [random.pick(trees).folder] : []
  const work = disk.fork()
  const outcome = await attempt(
    async () => await unpacked(work, others, { ...signed, platform: 'linux-x64' }, reuse),
    async () => await treeMismatch(work, tree)
  )
  return checkCleanup(work, outcome)
}

async function runLocal(random: FuzzRandom, offered: FuzzInput): Promise<Outcome> {
  const { disk, samples } = await getFixture()
  const { from, to, patch } = samples[random.below(2)]!
  const work = disk.fork()
  const files = work.files().filter((path) => path.startsWith(`${from!.folder}/`))
  const path = random.pick(files)
  const bytes = mutateBytes((await work.read(path)) ?? fromText('a link'), random)
  await work.remove(path)
  await work.create(path, bytes, 0o644)
  offered.what = `another "${path}" in a local tree`
  offered.bytes = bytes
  const damaged = work.fork()
  if (random.chance(1, 2)) {
    // Chunk reuse is only an optimization, so local damage must not make it fail.
    await unpacked(damaged, to.blocks, to.artifact, [from!.folder])
    const fault = findStrayWrite(damaged) ?? (await treeMismatch(damaged, to))
    return { codes: [], taken: true, fault }
  }
  const outcome = await attempt(
    async () => await applied(damaged, patch, from, to.artifact),
    async () => await treeMismatch(damaged, to)
  )
  return checkCleanup(damaged, outcome)
}

async function applied(
  disk: MemoryDisk,
  patch: Bytes,
  from: Tree | null,
  artifact: Artifact
): Promise<void> {
  const read = async (offset: number, size: number): Promise<Bytes> =>
    patch.subarray(offset, offset + size)
  const base = from === null ? null : { folder: from.folder, treeDigest: from.artifact.treeDigest }
  const bytes = { size: patch.byteLength, read }
  await unpackPatch(disk, { artifact, patch: bytes, from: base, into })
}

async function unpacked(
  disk: MemoryDisk,
  blocks: readonly Bytes[],
  artifact: Artifact,
  reuse: readonly string[] = []
): Promise<void> {
  const readBlock = async (index: number): Promise<Bytes> => blocks[index] ?? new Uint8Array(0)
  await unpackTree(disk, { artifact, readBlock, into, reuse })
}

/** Returns a violation unless the unpacked tree equals the signed one. */
async function treeMismatch(disk: MemoryDisk, to: Tree): Promise<string | null> {
  const found = encodeManifest(await scanTree(disk, into))
  return equal(found, to.manifestBytes) ? null : 'accepted a tree other than the signed one'
}

function checkCleanup(disk: MemoryDisk, outcome: Outcome): Outcome {
  const left = outcome.taken ? [] : disk.files().filter((path) => path.startsWith('/stage/'))
  const fault = left.length > 0 ? `a refusal left ${left.join(' ')}` : findStrayWrite(disk)
  return { ...outcome, fault: outcome.fault ?? fault }
}

/** All writes must be inside the staging folder, except for creating its parent. */
function findStrayWrite(disk: MemoryDisk): string | null {
  const wrong = disk.journal.find((line) => {
    const [, path = ''] = /^\S+ (.*)$/s.exec(line) ?? []
    if (line === 'folder /stage/op') return false
    if (path !== into && !path.startsWith(`${into}/`)) return true
    return path.split('/').includes('..')
  })
  return wrong === undefined ? null : `a change outside the stage: ${wrong}`
}
