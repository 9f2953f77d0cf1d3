import { readFileSync, rmSync, statSync, symlinkSync } from 'node:fs'
import test from 'brittle'
import { fromText } from '../../../../lib/core/base/bytes.ts'
import { batchDisk } from '../../../../lib/host/system/batch-disk.ts'
import { codeOf } from '../../../support/error-code.ts'

const text = fromText('text')

test('files get their content and mode, and nothing is written through a link', async (t) => {
  const top = await t.tmp()
  const disk = batchDisk()
  await disk.makeFolder(`${top}/a/b`)
  await disk.create(`${top}/a/b/file`, text, 0o666)
  await disk.append(`${top}/a/b/file`, text)
  await disk.flush()
  t.is(statSync(`${top}/a/b/file`).mode & 0o777, 0o666)
  symlinkSync('a/b/file', `${top}/link`)
  t.ok(await codeOf(disk.create(`${top}/a/b/file`, text, 0o600)))
  t.ok(await codeOf(disk.create(`${top}/link`, text, 0o600)))
  t.ok(await codeOf(disk.append(`${top}/link`, text)))
  t.is(readFileSync(`${top}/a/b/file`, 'utf8'), 'texttext')
})

test('many files are flushed at once, or else one by one', async (t) => {
  for (const isAvailable of [true, false]) {
    const top = await t.tmp()
    let calls = 0
    const disk = batchDisk(async () => (calls += 1) > 0 && isAvailable)
    for (let i = 0; i < 300; i += 1) await disk.create(`${top}/${i}`, text, 0o444)
    // Only a flush that opens each file notices this.
    rmSync(`${top}/0`)
    t.is((await codeOf(disk.flush())) === null, isAvailable)
    t.is(calls, 1)
  }
})

test("a program's own callbacks run while many files are written", async (t) => {
  const [folder, disk] = [await t.tmp(), batchDisk()]
  const callback = { hasRun: false }
  setImmediate(() => (callback.hasRun = true))
  for (let index = 0; index < 20_000 && !callback.hasRun; index++)
    await disk.create(`${folder}/${index}`, new Uint8Array(1), 0o644)
  t.ok(callback.hasRun)
})
