/** Packing, unpacking and patching trees in a worker thread. */
import test, { type TestContext } from 'brittle'
import { appendFile, chmod } from 'node:fs/promises'
import { packTree } from '../../../../lib/core/artifact/pack.ts'
import { makePatch } from '../../../../lib/core/artifact/patch/make-patch.ts'
import { verifyTree } from '../../../../lib/core/artifact/scan.ts'
import { inlineTreeWorker } from '../../../../lib/core/artifact/tree-worker.ts'
import { equal, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { OtaError } from '../../../../lib/core/base/errors.ts'
import { GIB, KIB, MIB } from '../../../../lib/core/base/units.ts'
import { threadedTreeWork } from '../../../../lib/host/workers/tree-worker.ts'
import { windowBits } from '../../../../lib/host/workers/decoder-window.ts'
import {
  artifactOf,
  disk,
  noise,
  packFolder,
  prose,
  writeTree
} from '../../../support/core/artifact/trees.ts'
import { link, openStore } from '../../../support/net/feed/stores.ts'
import { codeOf } from '../../../support/error-code.ts'

/** Uses the worker even for small trees. */
const work = threadedTreeWork(disk, { smallBytes: 0 })

const before = { 'app.js': prose(300 * KIB, 3), 'bin/run': { exec: noise(20 * KIB) } }
const after = { ...before, 'app.js': prose(310 * KIB, 3), 'more.js': prose(5 * KIB, 4) }

async function setUpPatch(t: TestContext) {
  const top = await t.tmp()
  const old = await packFolder(await writeTree(`${top}/old`, before))
  const now = await packFolder(await writeTree(`${top}/now`, after))
  const [from, to] = [
    { folder: `${top}/old`, manifest: old.pack.manifest },
    { folder: `${top}/now`, manifest: now.pack.manifest }
  ]
  const { bytes } = (await makePatch(disk, from, to))!
  const base = { folder: `${top}/old`, treeDigest: old.pack.treeDigest }
  // Like a core, return views into a larger buffer.
  const large = new Uint8Array([...noise(100), ...bytes, ...noise(100)])
  const read = async (offset: number, size: number): Promise<Bytes> =>
    await Promise.resolve(large.subarray(100 + offset, 100 + offset + size))
  return { top, old, now, base, bytes, patch: { size: bytes.byteLength, read } }
}

test('a worker produces the same trees and cores as the main thread', async (t) => {
  const { top, now, base, patch } = await setUpPatch(t)
  const { artifact, readBlock } = now
  await work.unpackPatch({ artifact, patch, from: base, into: `${top}/patched` })
  await verifyTree(disk, `${top}/patched`, artifact)
  const needed: number[] = []
  const onNeed = (blocks: readonly number[]): void => void needed.push(...blocks)
  const reuse = [base.folder]
  await work.unpackTree({ artifact, readBlock, into: `${top}/unpacked`, reuse, onNeed })
  await verifyTree(disk, `${top}/unpacked`, artifact)
  t.ok(needed.length > 0 && needed.length < now.blocks.length, 'local blocks are reused')
  const tree = { folder: `${top}/now`, platform: '', bytes: artifact.bytes }
  for (const runner of [work, inlineTreeWorker(disk)]) {
    const found = await runner.packed(tree, async (pack) => {
      const blocks: Bytes[] = []
      for await (const block of pack.blocks()) blocks.push(block)
      return { pack, blocks }
    })
    t.ok(equal(found.pack.core.key, now.pack.core.key))
    t.is(found.blocks.length, now.blocks.length)
    t.ok(found.blocks.every((block, i) => equal(block, now.blocks[i]!)))
  }
})

test('worker errors keep their code and leave no files', async (t) => {
  const { top, now, base, patch } = await setUpPatch(t)
  const { artifact, readBlock } = now
  const into = `${top}/into`
  const short = { artifact, patch: { ...patch, size: patch.size - 1 }, from: base, into }
  t.is(await codeOf(work.unpackPatch(short)), 'PATCH_FAILED')
  const other = { ...artifact, treeDigest: new Uint8Array(32) }
  t.is(
    await codeOf(work.unpackTree({ artifact: other, readBlock, into, reuse: [] })),
    'HASH_MISMATCH'
  )
  const gone = work.packed({ folder: `${top}/none`, platform: '', bytes: 1 }, (pack) =>
    Promise.resolve(pack)
  )
  t.ok((await codeOf(gone)) !== null)
  await chmod(`${base.folder}/app.js`, 0o644)
  await appendFile(`${base.folder}/app.js`, 'x')
  t.is(await codeOf(work.unpackPatch({ artifact, patch, from: base, into })), 'HASH_MISMATCH')
  t.is(await disk.stat(into), null)
})

test('an error thrown by a callback is rethrown unchanged', async (t) => {
  const { top, now, base, patch } = await setUpPatch(t)
  const { artifact, readBlock } = now
  const into = `${top}/into`
  class CostError extends Error {}
  const costError = new CostError('the next way costs less')
  const onNeed = (): never => {
    throw costError
  }
  const late = new OtaError('TIMEOUT', 'no block came')
  const fails = async (): Promise<never> => await Promise.reject(late)
  const cases = [
    [
      costError,
      async () => await work.unpackTree({ artifact, readBlock, into, reuse: [], onNeed })
    ],
    [late, async () => await work.unpackTree({ artifact, readBlock: fails, into, reuse: [] })],
    [
      late,
      async () =>
        await work.unpackPatch({ artifact, patch: { ...patch, read: fails }, from: base, into })
    ]
  ] as const
  for (const [error, job] of cases) {
    const thrown = await job().catch((caught: unknown) => caught)
    t.is(thrown, error)
  }
  t.is(await disk.stat(into), null)
})

test('an abort stops a worker with its reason, before or during the job', async (t) => {
  const { top, now } = await setUpPatch(t)
  const { artifact } = now
  const into = `${top}/into`
  const reason = new Error('stop here')
  const ended = AbortSignal.abort(reason)
  const { readBlock } = now
  const first = work.unpackTree({ artifact, readBlock, into, reuse: [], signal: ended })
  t.is(await first.catch((error: unknown) => error), reason)
  const abort = new AbortController()
  const never = async (index: number): Promise<Bytes> => {
    if (index > 1) abort.abort(reason)
    return await readBlock(index)
  }
  const order = { artifact, readBlock: never, into, reuse: [], signal: abort.signal }
  t.is(await work.unpackTree(order).catch((error: unknown) => error), reason)
  t.is(await disk.stat(into), null)
})

test('an abandoned pack stops its worker', async (t) => {
  const { top, now } = await setUpPatch(t)
  const tree = { folder: `${top}/now`, platform: '', bytes: now.artifact.bytes }
  const enough = new Error('enough')
  const job = work.packed(tree, async (pack) => {
    for await (const block of pack.blocks()) if (block.byteLength > 0) throw enough
  })
  t.is(await job.catch((error: unknown) => error), enough)
})

test('a store that uses workers fetches and rebuilds a tree', async (t) => {
  const top = await t.tmp()
  const publisher = await openStore(t, `${top}/p`)
  const node = await openStore(t, `${top}/n`, { work })
  link(t, publisher, node)
  const pack = await packTree(disk, await writeTree(`${top}/now`, after))
  await publisher.store.buildTreeCore(pack)
  const artifact = artifactOf(pack)
  await writeTree(`${top}/old`, before)
  const into = `${top}/into`
  await node.store.fetchTree(artifact, { into, reuse: [`${top}/old`] })
  t.absent(await node.store.hasWhole(artifact.tree))
  t.is(await node.store.rebuild(artifact, into), 'rebuilt')
  t.ok(await node.store.hasWhole(artifact.tree))
  await verifyTree(disk, into, artifact)
  t.ok(equal(pack.treeDigest, artifact.treeDigest))
})

test('the decoder window depends on available memory', (t) => {
  t.is(windowBits(512 * MIB), 24)
  t.is(windowBits(4 * GIB), 27)
  t.ok([24, 27].includes(windowBits()))
})
