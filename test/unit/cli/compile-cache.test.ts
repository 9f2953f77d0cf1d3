import * as fs from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import { compileCacheFolder } from '../../../lib/cli/compile-cache.ts'

const uid = process.geteuid?.() ?? 0

test('compiled code is cached in a private folder of the home', async (t) => {
  const home = fs.realpathSync(await t.tmp())
  fs.chmodSync(home, 0o755)
  const folder = join(home, '.cache/upswell-compiled')
  for (const XDG_CACHE_HOME of [undefined, '', 'relative', join(home, '.cache')])
    t.is(compileCacheFolder({ HOME: home, XDG_CACHE_HOME }, uid), folder)
  t.is(fs.statSync(folder).mode & 0o777, 0o700)
})

test('no folder is used that another user could write to or replace', async (t) => {
  const root = await t.tmp()
  fs.chmodSync(root, 0o755)
  const spoil: Record<string, (home: string) => void> = {
    'a shared parent': (home) => fs.chmodSync(join(home, '..'), 0o777),
    'a home that its group may write': (home) => fs.chmodSync(home, 0o775),
    'a cache folder like /tmp': (home) => fs.chmodSync(join(home, '.cache'), 0o1777),
    'an open folder of compiled code': (home) =>
      fs.chmodSync(join(home, '.cache/upswell-compiled'), 0o755),
    'a link in its place': (home) => {
      fs.renameSync(join(home, '.cache/upswell-compiled'), join(home, 'elsewhere'))
      fs.symlinkSync(join(home, 'elsewhere'), join(home, '.cache/upswell-compiled'))
    }
  }
  for (const [name, change] of Object.entries(spoil)) {
    const HOME = join(root, name, 'home')
    fs.mkdirSync(HOME, { recursive: true, mode: 0o755 })
    t.not(compileCacheFolder({ HOME }, uid), null)
    change(HOME)
    t.is(compileCacheFolder({ HOME }, uid), null, name)
  }
})

test("nothing is created in another user's home, or in place of a missing one", async (t) => {
  const home = await t.tmp()
  t.is(compileCacheFolder({ HOME: home }, uid + 1), null)
  t.is(compileCacheFolder({ HOME: join(home, 'missing') }, uid), null)
  t.alike(fs.readdirSync(home), [])
})
