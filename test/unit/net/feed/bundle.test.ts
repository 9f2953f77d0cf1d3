// Streaming bundle files. A read returns exactly what was written or a coded error, and never
// writes to disk.
import test, { type TestContext } from 'brittle'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { toHex, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { isOtaError } from '../../../../lib/core/base/errors.ts'
import { coreBlockBytesMax } from '../../../../lib/core/base/limits.ts'
import { MIB } from '../../../../lib/core/base/units.ts'
import { CoreHasher } from '../../../../lib/core/artifact/core-hasher.ts'
import { readBundle, type Bundle } from '../../../../lib/net/feed/bundle/read.ts'
import { writeBundle, type CoreSource } from '../../../../lib/net/feed/bundle/write.ts'
import {
  bundleTag,
  encodeBundleHead,
  encodeFrameHead
} from '../../../../lib/core/records/bundle.ts'
import { hash } from '../../../../lib/core/trust/hash.ts'
import { disk, noise } from '../../../support/core/artifact/trees.ts'
import { foundNetwork, makeRelease, signRelease, wire } from '../../../support/core/statements.ts'
import { codeOf } from '../../../support/error-code.ts'

const network = foundNetwork()
const release = signRelease(network.id, makeRelease(network.id), [1, 2])

function coreSource(blocks: readonly Bytes[]): CoreSource {
  const hasher = new CoreHasher()
  for (const block of blocks) hasher.push(block)
  return { core: hasher.core(), blocks: () => each(blocks) }
}

async function* each(blocks: readonly Bytes[]): AsyncGenerator<Bytes> {
  for (const block of blocks) yield await Promise.resolve(block)
}

const blocks = [noise(300, 1), noise(200, 2), noise(17, 3)]
const small = coreSource(blocks)
const statements = [wire(release), wire(network.first)]

async function write(t: TestContext, cores: readonly CoreSource[] = [small]): Promise<string> {
  const file = join(await t.tmp(), 'file.bundle')
  await writeBundle(disk, file, { network: network.id, records: statements, cores })
  return file
}

async function read(file: string, own: Bytes | null = network.id): Promise<Bundle> {
  return await readBundle(disk, file, { network: own })
}

test('a bundle round-trips, sorted and deduplicated', async (t) => {
  const other = coreSource([noise(40, 9)])
  const file = join(await t.tmp(), 'file.bundle')
  const twice = [...statements, ...statements]
  const cores = [small, other, small]
  await writeBundle(disk, file, { network: network.id, records: twice, cores })
  const bundle = await read(file)
  t.alike(
    bundle.records.map(({ bytes }) => toHex(bytes)),
    [wire(network.first), wire(release)].map(toHex),
    'the trust comes first'
  )
  t.is(bundle.cores.length, 2)
  const found = bundle.cores.find(({ core }) => toHex(core.key) === toHex(small.core.key))
  const back: string[] = []
  for await (const block of found!.blocks()) back.push(toHex(block))
  t.alike(back, blocks.map(toHex))
  const before = readFileSync(file)
  await writeBundle(disk, file, { network: network.id, records: statements, cores: [other, small] })
  t.ok(before.equals(readFileSync(file)), 'equal content produces identical files')
})

test('a file truncated at any offset is rejected with a code', async (t) => {
  const file = await write(t)
  const whole = readFileSync(file)
  const codes = new Map<string, number>()
  for (let end = 0; end < whole.length; end += 1) {
    writeFileSync(file, whole.subarray(0, end))
    const code = (await codeOf(read(file))) ?? 'none'
    codes.set(code, (codes.get(code) ?? 0) + 1)
  }
  t.alike([...codes.keys()].toSorted(), ['INCOMPLETE', 'NOT_CANONICAL'])
  t.ok((codes.get('NOT_CANONICAL') ?? 0) <= bundleTag.byteLength, 'only when cut inside the tag')
})

test('a bit flip in any byte is rejected with a code', async (t) => {
  const file = await write(t)
  const whole = readFileSync(file)
  for (let at = 0; at < whole.length; at += 1) {
    const corrupt = Buffer.from(whole)
    corrupt[at]! ^= 1 << (at % 8)
    writeFileSync(file, corrupt)
    const code = await codeOf(read(file))
    if (code === null || code === 'INTERNAL') t.fail(`byte ${at}: ${code}`)
  }
  t.alike(readdirSync(join(file, '..')), ['file.bundle'], 'nothing was written')
})

/** A file put together by hand, with the right hash at its end. */
function rawBundle(parts: readonly Bytes[]): Bytes {
  const body = Buffer.concat([bundleTag, ...parts])
  return Buffer.concat([body, hash([body])])
}

const frame = (bytes: Bytes): Bytes => Buffer.concat([encodeFrameHead(bytes.byteLength), bytes])
const headOf = (count: number, cores = [small.core], id = network.id): Bytes =>
  frame(encodeBundleHead({ network: id, records: count, cores }))
const sorted = [wire(network.first), wire(release)]

test('a file whose contents disagree with its header is rejected', async (t) => {
  const file = await write(t)
  const codeFor = async (...parts: readonly Bytes[]): Promise<string | null> => {
    writeFileSync(file, rawBundle(parts))
    return await codeOf(read(file))
  }
  const [one = noise(1), two = one] = sorted
  const all = blocks.map(frame)
  const [b0 = one, b1 = one, b2 = one] = all
  const good = [headOf(2), frame(one), frame(two), ...all]
  t.is(await codeFor(...good), null, 'valid file')
  t.is(await codeFor(...good, noise(1)), 'LENGTH_EXCEEDED', 'a trailing byte')
  t.is(await codeFor(headOf(2), frame(two), frame(one), ...all), 'NOT_CANONICAL', 'unsorted')
  t.is(await codeFor(headOf(2), frame(one), frame(one), ...all), 'NOT_CANONICAL', 'one twice')
  t.is(await codeFor(headOf(1), frame(one), b1, b0, b2), 'HASH_MISMATCH', 'swapped blocks')
  const ends = Buffer.concat([encodeFrameHead(517), ...blocks])
  t.is(await codeFor(headOf(1), frame(one), ends, noise(8)), 'LENGTH_EXCEEDED', 'blocks as one')
  const bomb = encodeFrameHead(0xffffffff)
  t.is(await codeFor(bomb), 'LENGTH_EXCEEDED', 'a head of four gigabytes')
  t.is(await codeFor(headOf(1), bomb), 'LENGTH_EXCEEDED', 'a 4 GiB record')
  const huge = { ...small.core, bytes: Number.MAX_SAFE_INTEGER }
  t.is(await codeFor(headOf(1, [huge]), frame(one), ...all), 'INCOMPLETE', 'a core of petabytes')
  const long = [headOf(0), encodeFrameHead(coreBlockBytesMax + 1), noise(525)]
  t.is(await codeFor(...long), 'LENGTH_EXCEEDED', 'an oversized block')
  const over = [headOf(0), encodeFrameHead(400), noise(400), encodeFrameHead(200), noise(121)]
  t.is(await codeFor(...over), 'LENGTH_EXCEEDED', 'more than the core has left')
  const other = new Uint8Array(32).fill(9)
  t.is(await codeFor(headOf(1, [], other), frame(one)), 'WRONG_NETWORK')
  writeFileSync(file, rawBundle(good).subarray(0, -32))
  writeFileSync(file, Buffer.concat([rawBundle(good).subarray(0, -32), noise(32)]))
  t.is(await codeOf(read(file)), 'HASH_MISMATCH', 'another hash')
  t.is(await codeOf(read(join(file, '..'))), 'USAGE', 'a folder is not a file')
})

test('a failed write leaves the existing file intact', async (t) => {
  const file = await write(t)
  const before = readFileSync(file)
  const mismatched = {
    core: small.core,
    blocks: () => each([noise(300, 4), noise(200), noise(17)])
  }
  const parts = { network: network.id, records: statements }
  t.is(await codeOf(writeBundle(disk, file, { ...parts, cores: [mismatched] })), 'HASH_MISMATCH')
  const signal = AbortSignal.abort(new Error('stopped'))
  await t.exception(async () => await writeBundle(disk, file, { ...parts, cores: [small], signal }))
  t.ok(before.equals(readFileSync(file)), 'the old file is unchanged')
  t.alike(readdirSync(join(file, '..')), ['file.bundle'], 'no temporary file remains')
})

test('a large core is streamed in bounded memory', async (t) => {
  const count = 200
  const block = noise(MIB / 4, 5)
  async function* many(): AsyncGenerator<Bytes> {
    for (let n = 0; n < count; n++) {
      block[0] = n
      yield await Promise.resolve(block.slice())
    }
  }
  const hasher = new CoreHasher()
  for await (const item of many()) hasher.push(item)
  let peak = 0
  let samples = 0
  // Garbage is not retained memory, and when it is collected depends on the Node version.
  setFlagsFromString('--expose-gc')
  const collectGarbage = runInNewContext('gc') as () => void
  const sampleMemory = (): void => {
    if (samples++ % 16 === 0) collectGarbage()
    peak = Math.max(peak, process.memoryUsage().arrayBuffers)
  }
  collectGarbage()
  const start = process.memoryUsage().arrayBuffers
  const file = join(await t.tmp(), 'large.bundle')
  const cores = [{ core: hasher.core(), blocks: many }]
  await writeBundle(disk, file, {
    network: network.id,
    records: statements,
    cores,
    onBytes: sampleMemory
  })
  const bundle = await readBundle(disk, file, { network: network.id, onBytes: sampleMemory })
  t.is(bundle.cores[0]?.core.blocks, count)
  t.comment(`${Math.round((peak - start) / MIB)} MiB for a core of ${count / 4} MiB`)
  t.ok(peak - start < 40 * MIB, 'less than the core')
})

test('a file truncated while being read gives INCOMPLETE', async (t) => {
  const file = await write(t)
  const bundle = await read(file)
  writeFileSync(file, readFileSync(file).subarray(0, 300))
  try {
    for await (const block of bundle.cores[0]!.blocks()) t.ok(block)
    t.fail('the file is shorter now')
  } catch (error) {
    t.ok(isOtaError(error, 'INCOMPLETE'), 'a file modified while being read')
  }
})
