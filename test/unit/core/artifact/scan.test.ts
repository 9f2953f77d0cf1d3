/** Tests tree scanning and the task pool. */
import test from 'brittle'
import { scanTree } from '../../../../lib/core/artifact/scan.ts'
import { unpackTree } from '../../../../lib/core/artifact/unpack.ts'
import { KIB } from '../../../../lib/core/base/units.ts'
import { TaskPool } from '../../../../lib/core/artifact/task-pool.ts'
import {
  disk,
  noise,
  packFolder,
  writeTree,
  type TreeSpec
} from '../../../support/core/artifact/trees.ts'

/** Directory order differs from manifest order here: a walk visits `a/…` before `a-…`. */
function misorderedTree(): TreeSpec {
  const files = Array.from({ length: 40 }, (_, i): [string, Uint8Array][] => [
    [`a/${i}.js`, noise(3 * KIB, i + 1)],
    [`a-${i}.js`, noise(3 * KIB, i + 100)]
  ])
  return Object.fromEntries(files.flat())
}

test('a scan lists files in manifest order, so local chunks can be reused', async (t) => {
  const root = await t.tmp()
  const old = await writeTree(`${root}/old`, misorderedTree())
  const { entries } = await scanTree(disk, old)
  const paths = entries.map(({ path }) => path)
  t.alike(paths, paths.toSorted())
  const packed = await packFolder(
    await writeTree(`${root}/new`, { ...misorderedTree(), z: noise(9, 9) })
  )
  let need = Infinity
  await unpackTree(disk, {
    artifact: packed.artifact,
    readBlock: packed.readBlock,
    into: `${root}/into`,
    reuse: [old],
    onNeed: (blocks) => {
      need = blocks.length
    }
  })
  t.is(need, 1, 'the group with the new file, and no other')
})

test('the task pool limits concurrency and drains after a failure', async (t) => {
  const pool = new TaskPool()
  let running = 0
  let peak = 0
  let finished = 0
  const task = async (fails: boolean): Promise<void> => {
    running += 1
    peak = Math.max(peak, running)
    await new Promise((resolve) => setImmediate(resolve))
    running -= 1
    finished += 1
    if (fails) throw new Error('spoiled')
  }
  let started = 0
  const all = async (): Promise<void> => {
    for (let i = 0; i < 20; i += 1) {
      await pool.start(async () => await task(i === 5))
      started += 1
    }
  }
  await t.exception(all(), /spoiled/)
  await pool.settle()
  t.is(running, 0)
  t.is(finished, started, 'every started task finished')
  t.ok(peak > 1 && peak <= 3, `${peak} at once`)
  t.ok(started < 20, 'no task starts after a failure')
  await t.exception(pool.end(), /spoiled/)
})
