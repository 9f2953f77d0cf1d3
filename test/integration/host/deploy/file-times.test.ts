/** A browser must not keep a withdrawn page because the file that replaced it is older. */
import * as fs from 'node:fs'
import { dirname, join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { FileTimes } from '../../../../lib/host/deploy/home/file-times.ts'
import { realClock } from '../../../../lib/host/system/clock.ts'
import type { Pointer } from '../../../../lib/core/records/current-pointer.ts'
import { updateLink } from '../../../../lib/library/updater/real-io.ts'
import { dataId, DataNode } from '../../../support/host/data-node.ts'
import { until } from '../../../support/wait.ts'

const longAgo = 1_000_000
/** As in `Last-Modified`. */
const secondsOf = (path: string): number => Math.floor(fs.statSync(path).mtimeMs / 1_000)

function pointerTo(release: string, prev: string | null): Pointer {
  const previous = prev === null ? null : ({ release: prev, gen: '0-1', back: 'code' } as const)
  return { v: 1, seq: 1, op: 1, release, gen: '0-1', phase: 'trial', prev: previous }
}

/** A home whose pointer is `current`, and helpers for paths that begin with a release. */
async function homeWith(t: TestContext, current: Pointer) {
  const root = await t.tmp()
  const at = (path: string): string => join(root, path)
  const home = { tree: at, pointer: async () => await Promise.resolve(current) }
  const events: string[] = []
  const times = new FileTimes({ clock: realClock(), log: (event) => events.push(event), home })
  const write = (path: string, seconds: number, mode = 0o444): void => {
    fs.mkdirSync(dirname(at(path)), { recursive: true })
    fs.writeFileSync(at(path), path, { mode })
    fs.utimesSync(at(path), seconds, seconds)
  }
  return { times, at, write, events, timeOf: (path: string) => secondsOf(at(path)) }
}

test('a rollback makes replaced files newer, and leaves the others', async (t) => {
  const { times, at, write, timeOf, events } = await homeWith(t, pointerTo('bad', 'good'))
  const future = Math.floor(Date.now() / 1_000) + 3_600
  for (const path of ['a/page', 'same', 'deleted', 'clock', 'was-folder', 'folder/was-file'])
    write(`good/${path}`, longAgo)
  write('good/upload', longAgo, 0o644)
  write('outside', longAgo)
  fs.symlinkSync('../outside', at('good/link'))
  for (const path of ['a/page', 'upload', 'was-folder/a', 'folder'])
    write(`bad/${path}`, longAgo + 0.5)
  write('bad/clock', future)
  fs.linkSync(at('good/same'), at('bad/same'))
  await times.beforeFlip(pointerTo('good', null))
  await until(() => timeOf('good/a/page') > longAgo)
  await times.close()
  for (const path of ['deleted', 'was-folder', 'folder/was-file'])
    t.ok(timeOf(`good/${path}`) > longAgo, path)
  t.is(timeOf('good/clock'), future + 1)
  t.alike(['good/same', 'good/upload', 'outside'].map(timeOf), [longAgo, longAgo, longAgo])
  t.alike(events, [])
})

test('an upgrade that restores an old file, or moves a link to one, makes it newer', async (t) => {
  const { times, at, write, timeOf } = await homeWith(t, pointerTo('bad', null))
  write('fix/v1/page', longAgo)
  write('bad/v2/page', longAgo + 9)
  fs.mkdirSync(at('bad/v1'))
  fs.linkSync(at('fix/v1/page'), at('bad/v1/page'))
  fs.symlinkSync('v2', at('bad/public'))
  fs.symlinkSync('v1', at('fix/public'))
  await times.beforeFlip(pointerTo('fix', 'bad'))
  await until(() => timeOf('fix/public/page') > longAgo)
  t.ok(timeOf('fix/public/page') > timeOf('bad/public/page'))
})

test('a release that only other nodes tried makes all files newer', async (t) => {
  const { times, write, timeOf } = await homeWith(t, pointerTo('good', null))
  write('good/page', longAgo)
  await times.onWithdrawn('good')
  t.is(timeOf('good/page'), longAgo)
  await times.onWithdrawn('bad')
  t.ok(timeOf('good/page') >= Date.now() / 1_000 - 60)
})

test("the updater's link does the same", async (t) => {
  const { at, write, timeOf } = await homeWith(t, pointerTo('bad', null))
  write('good/page', longAgo)
  write('bad/page', longAgo + 9)
  for (const target of ['bad', 'good']) await updateLink(at('current'), target)
  t.ok(timeOf('current/page') > timeOf('bad/page'))
})

test('a missing tree is logged and does not stop a rollback', async (t) => {
  const { times, events } = await homeWith(t, pointerTo('bad', 'good'))
  await times.beforeFlip(pointerTo('good', null))
  t.alike(events, ['file-times-not-updated'])
})

test('a node that rolls data back serves a newer page', { timeout: 120_000 }, async (t) => {
  const node = await DataNode.create(t, { a: {}, b: {} })
  // The test daemon copies files with their modes, whereas unpacking makes them read-only.
  for (const name of ['a', 'b']) fs.chmodSync(join(node.home, '..', name, 'page'), 0o444)
  await node.start()
  await node.install(dataId('a'))
  await node.install(dataId('b'))
  const page = join(node.home, 'data', 'page')
  const cached = secondsOf(page)
  node.daemon.dispatch({ tag: 'rollback' })
  await node.daemon.until(({ op, pointer }) => op === null && pointer?.release === dataId('a'))
  await until(() => secondsOf(page) > cached)
  t.is(node.page, 'a')
})
