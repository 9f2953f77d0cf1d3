/** Runs the store on a real file system that fills up. */
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import test from 'brittle'
import { disk } from '../../../support/core/artifact/trees.ts'
import { skipTest } from '../../../support/skip.ts'

const run = promisify(execFile)
const child = fileURLToPath(new URL('./full-disk-child.js', import.meta.url))

async function canMount(): Promise<boolean> {
  try {
    await run('unshare', ['-rm', 'mount', '-t', 'tmpfs', 'tmpfs', '/mnt'])
    return true
  } catch {
    return false
  }
}

test('a store recovers from a full disk without a restart', async (t) => {
  if (!(await canMount())) {
    skipTest(t, 'no mount namespace can be made here')
    return
  }
  const top = await t.tmp()
  const [small, large] = [`${top}/small`, `${top}/large`]
  for (const folder of [small, large]) await disk.makeFolder(folder)
  const script = 'mount -t tmpfs -o size=60m tmpfs "$1" && exec "$0" "$2" "$1" "$3"'
  const shell = ['-rm', 'sh', '-c', script, process.execPath, small, child, large]
  const { stdout } = await run('unshare', shell)
  t.alike(stdout.trim().split('\n'), [
    'done',
    'NO_SPACE',
    'NO_SPACE',
    'store-opened-anew',
    'done',
    'done',
    'true'
  ])
})

test('a cache that starts on a full disk opens once there is room', async (t) => {
  if (!(await canMount())) {
    skipTest(t, 'no mount namespace can be made here')
    return
  }
  const starter = fileURLToPath(new URL('./full-start-child.js', import.meta.url))
  const script = 'mount -t tmpfs -o size=60m tmpfs "$1" && exec "$0" "$2" "$1"'
  const shell = ['-rm', 'sh', '-c', script, process.execPath, await t.tmp(), starter]
  t.is((await run('unshare', shell)).stdout, 'NO_SPACE null\nNO_SPACE null\n')
})
