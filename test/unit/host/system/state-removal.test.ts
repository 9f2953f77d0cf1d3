// The node may remove app state as root, so it must never follow the app's symlinks.
import {
  chmodSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  unlinkSync
} from 'node:fs'
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import test from 'brittle'
import { removeState } from '../../../../lib/host/deploy/home/walk.ts'

const rounds = 40
const filesEach = 40

/** Returns false on a file system error, which means the removal won the race. */
function attempt(action: () => void): boolean {
  try {
    action()
    return true
  } catch (error) {
    if (error instanceof Error && 'code' in error) return false
    throw error
  }
}

test('a folder that becomes a link while it is removed is not followed', async (t) => {
  const folder = await t.tmp()
  const [victim, top] = [join(folder, 'victim'), join(folder, 'state')]
  await mkdir(victim)
  await writeFile(join(victim, 'keep'), 'somebody else’s')
  chmodSync(victim, 0o755)
  let swaps = 0
  for (let round = 0; round < rounds; round++) {
    const sub = join(top, 'sub')
    await mkdir(sub, { recursive: true })
    for (let file = 0; file < filesEach; file++) await writeFile(join(sub, `keep${file || ''}`), '')
    const progress = { end: false }
    const removed = removeState(top).then(
      () => (progress.end = true),
      () => (progress.end = true)
    )
    const away = join(top, 'away')
    while (!progress.end) {
      if (attempt(() => renameSync(sub, away)) && attempt(() => symlinkSync(victim, sub))) swaps++
      await new Promise((resolve) => setImmediate(resolve))
      attempt(() => unlinkSync(sub))
      attempt(() => renameSync(away, sub))
    }
    await removed
    rmSync(top, { recursive: true, force: true })
  }
  t.ok(swaps > 0, `${swaps} links were swapped in`)
  t.alike(readdirSync(victim), ['keep'])
  t.is(statSync(victim).mode & 0o777, 0o755)
})

test('removal handles nested folders and symlinks', async (t) => {
  const top = join(await t.tmp(), 'state')
  await mkdir(join(top, 'a', 'b'), { recursive: true })
  await writeFile(join(top, 'a', 'file'), 'x')
  symlinkSync('/', join(top, 'a', 'b', 'root'))
  symlinkSync('nowhere', join(top, 'dangling'))
  await removeState(top)
  t.alike(readdirSync(join(top, '..')), [])
  await removeState(top)
  t.pass('removal is idempotent')
})
