/** A node's shortcuts give the same results on file systems whose numbers and times collide. */
import * as fs from 'node:fs'
import test from 'brittle'
import * as fc from 'fast-check'
import { scanTree } from '../../../../lib/core/artifact/scan.ts'
import type { Disk } from '../../../../lib/core/base/ports.ts'
import { walkState } from '../../../../lib/host/deploy/home/walk.ts'
import { blockingDisk } from '../../../../lib/host/system/blocking-disk.ts'
import { compareTree, type IntactFiles } from '../../../../lib/host/system/compare-tree.ts'
import { hasReliableChangeTimes } from '../../../../lib/host/system/file-stamp.ts'
import { advanceFileTimes } from '../../../../lib/host/system/file-times.ts'
import {
  CollidingFiles,
  everyClock,
  everyNumbering,
  fileSystemKinds,
  type FileSystemKind
} from '../../../support/host/colliding-files.ts'

const signed = { a: 'same', twin: 'same', z: 'else' }
const everyKind = everyNumbering.flatMap((numbering) =>
  everyClock.map((clock) => ({ numbering, clock }))
)

type Step =
  | readonly ['write', string, string, string]
  | readonly ['check', string]
  | readonly ['wait', number]

const tree = fc.constantFrom('old', 'new')
const name = fc.constantFrom(...Object.keys(signed))
const step: fc.Arbitrary<Step> = fc.oneof(
  fc.tuple(fc.constant('write'), tree, name, fc.constantFrom('same', 'else', 'evil')),
  fc.tuple(fc.constant('check'), tree),
  fc.tuple(fc.constant('wait'), fc.constantFrom(1, 30, 1_200, 9_000))
)

test('files that a node remembers as intact never change what a comparison finds', async (t) => {
  const top = await t.tmp()
  let [count, unread] = [0, 0]
  const real = blockingDisk()
  const play = async (kind: FileSystemKind, steps: readonly Step[], files: CollidingFiles) => {
    const home = `${top}/${count++}`
    // Without inode numbers, nothing tells a copy in another release from a hard link.
    const folderOf = (release: string) => `${home}/${kind.numbering === 'none' ? 'old' : release}`
    for (const [path, text] of Object.entries(signed))
      for (const release of ['old', 'new']) files.write(`${folderOf(release)}/${path}`, text)
    const baseline = { manifest: await scanTree(real, folderOf('old')), installedMs: 0 }
    const intact: IntactFiles = new Map()
    for (const next of steps) {
      if (next[0] === 'write') files.write(`${folderOf(next[1])}/${next[2]}`, next[3])
      else if (next[0] === 'wait') files.nowMs += next[1]
      else {
        let reads = 0
        const readAt: Disk['readAt'] = (...args) => ((reads += 1), real.readAt(...args))
        const folder = folderOf(next[1])
        const found = await compareTree(
          { ...real, readAt },
          folder,
          { ...baseline, intact },
          'changed'
        )
        if (reads === 0) unread += 1
        const all = await compareTree(real, folder, baseline, 'all')
        if (JSON.stringify(found) !== JSON.stringify(all)) return false
      }
    }
    return true
  }
  const [old, fresh] = [['check', 'old'] as const, ['check', 'new'] as const]
  const damage = ['write', 'new', 'z', 'evil'] as const
  const edits: Step[][] = [
    [damage, ['wait', 9_000], old, fresh, old, old],
    [['write', 'old', 'twin', 'evil'], ['wait', 9_000], old],
    [fresh, damage, ['wait', 9_000], fresh],
    [['wait', 1_200], fresh, damage, fresh]
  ]
  const examples = everyKind.flatMap((kind) =>
    edits.map((steps): [FileSystemKind, Step[]] => [kind, steps])
  )
  await fc.assert(
    fc.property(fileSystemKinds, fc.array(step, { maxLength: 20, size: 'max' }), (kind, steps) =>
      CollidingFiles.with(kind, (files) => play(kind, steps, files))
    ),
    { numRuns: examples.length + 60, examples }
  )
  t.ok(unread > 5, `${unread} comparisons read no file`)
})

test('a file that replaces another becomes newer, and a shared one keeps its time', async (t) => {
  for (const kind of everyKind) {
    const top = await t.tmp()
    const [old, next] = [`${top}/old`, `${top}/new`]
    await CollidingFiles.with(kind, async (files) => {
      for (const path of ['old/page', 'new/page', 'old/shared']) {
        files.write(`${top}/${path}`, path.slice(0, 3))
        fs.chmodSync(`${top}/${path}`, 0o444)
        fs.utimesSync(`${top}/${path}`, 1, 1)
      }
      fs.linkSync(`${old}/shared`, `${next}/shared`)
      if (kind.numbering !== 'none') fs.linkSync(`${next}/page`, `${top}/elsewhere`)
      await advanceFileTimes(next, old)
    })
    const isNewer = (path: string): boolean => fs.statSync(`${next}/${path}`).mtimeMs > 1_000
    t.alike(['page', 'shared'].map(isNewer), [true, false], JSON.stringify(kind))
  }
})

test('a walk gives two names one inode only if they are hard links', async (t) => {
  for (const numbering of ['small', 'large', 'perDevice'] as const) {
    const [folder, inodes] = [await t.tmp(), [] as string[]]
    await CollidingFiles.with({ numbering, clock: 'fine' }, async (files) => {
      for (const path of ['a', 'b']) files.write(`${folder}/${path}`, path)
      fs.linkSync(`${folder}/a`, `${folder}/c`)
      await walkState(folder, ({ inode }) => void inodes.push(inode))
    })
    t.alike(
      inodes.map((inode) => inodes.indexOf(inode)),
      [0, 1, 0, 3],
      numbering
    )
  }
})

test('change times count only on known file systems, and never on Windows', async (t) => {
  t.absent(hasReliableChangeTimes('/proc/self/status'))
  t.absent(hasReliableChangeTimes('/missing'))
  const folder = await t.tmp()
  t.absent(hasReliableChangeTimes(folder, 'win32'))
  t.ok(hasReliableChangeTimes(folder, 'darwin'), 'the system disk')
  t.absent(hasReliableChangeTimes('/dev/null', 'darwin'), 'another device')
})
