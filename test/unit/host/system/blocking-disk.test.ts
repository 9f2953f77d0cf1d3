/** The synchronous disk used by worker threads must behave like the asynchronous one. */
import { symlink } from 'node:fs/promises'
import test from 'brittle'
import { verifyTree } from '../../../../lib/core/artifact/scan.ts'
import { isOtaError } from '../../../../lib/core/base/errors.ts'
import type { Disk } from '../../../../lib/core/base/ports.ts'
import { KIB } from '../../../../lib/core/base/units.ts'
import { blockingDisk } from '../../../../lib/host/system/blocking-disk.ts'
import { realDisk } from '../../../../lib/host/system/disk.ts'
import { noise, packFolder, writeTree } from '../../../support/core/artifact/trees.ts'

/** An operation's result or error, in comparable form. */
async function settle(call: Promise<unknown>): Promise<unknown> {
  try {
    return await call
  } catch (error) {
    return isOtaError(error) ? [error.code, error.message, error.facts] : error
  }
}

test('both disks return the same results and errors', async (t) => {
  const top = await t.tmp()
  const files = { 'b/x': noise(1_300 * KIB, 1), B: 'one', 'a-b': 'two', ä: { exec: 'three' } }
  await writeTree(top, files)
  await symlink('b/x', `${top}/link`)
  const calls: readonly ((disk: Disk) => Promise<unknown>)[] = [
    async (disk) => await disk.list(top),
    async (disk) => await disk.list(`${top}/none`),
    async (disk) => await disk.list(`${top}/B`),
    ...['', '/b', '/B', '/ä', '/link', '/none', '/B/below'].map(
      (path) => async (disk: Disk) => await disk.stat(top + path)
    ),
    ...[0, 2, 3, 9].map((at) => async (disk: Disk) => await disk.readAt(`${top}/B`, at, 2)),
    async (disk) => await disk.readAt(`${top}/b/x`, 7, 1_200 * KIB),
    async (disk) => await disk.readAt(`${top}/b/x`, 7, 100 * KIB),
    async (disk) => await disk.readAt(`${top}/b/x`, 7, 9, new Uint8Array(9)),
    async (disk) => await disk.readAt(`${top}/B`, 1, 9, new Uint8Array(9)),
    async (disk) => await disk.readAt(`${top}/link`, 0, 10),
    async (disk) => await disk.readAt(`${top}/none`, 0, 10),
    async (disk) => await disk.readAt(`${top}/b`, 0, 10),
    async (disk) => await disk.readLink(`${top}/link`),
    async (disk) => await disk.readLink(`${top}/B`),
    async (disk) => await disk.clone(`${top}/B`, `${top}/a-b`, 0o444)
  ]
  for (const [i, call] of calls.entries()) {
    t.alike(await settle(call(blockingDisk())), await settle(call(realDisk())), `case ${i}`)
  }
})

test('the synchronous disk yields to the event loop', async (t) => {
  const disk = blockingDisk()
  const top = await t.tmp()
  const abort = new AbortController()
  setImmediate(() => abort.abort())
  // This loop ends only if the disk yields.
  while (!abort.signal.aborted) await disk.stat(top)
  t.pass()
})

test('a tree packed with one disk verifies with the other', async (t) => {
  const top = await writeTree(await t.tmp(), { 'bin/app': { exec: 'x' }, b: noise(200 * KIB, 2) })
  const { artifact } = await packFolder(top)
  await verifyTree(blockingDisk(), top, artifact)
  t.pass()
})
