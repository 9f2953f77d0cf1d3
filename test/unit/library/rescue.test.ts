import * as fs from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import { noop } from '../../../lib/core/base/noop.ts'
import { realDisk } from '../../../lib/host/system/disk.ts'
import { VersionStore } from '../../../lib/library/updater/version-store.ts'

test('removing an old version keeps what the app wrote into it, and nothing else', async (t) => {
  const folder = await t.tmp()
  const store = new VersionStore(realDisk(), noop, folder, 'network')
  await store.open()
  const lay = (version: string, modes: Readonly<Record<string, number>>): void => {
    fs.mkdirSync(store.path('versions', version, 'data'), { recursive: true })
    for (const [path, mode] of Object.entries(modes))
      fs.writeFileSync(store.path('versions', version, path), path, { mode })
  }
  lay('a'.repeat(52), { 'main.js': 0o444, 'data/notes.db': 0o644 })
  lay('b'.repeat(52), { 'main.js': 0o444 })
  lay('c'.repeat(52), { 'main.js': 0o644 })
  lay(`.${'d'.repeat(52)}.partial`, { 'main.js': 0o444, half: 0o644 })
  await store.cleanUp()
  const rescued = fs.globSync('rescued/**/*.{js,db}', { cwd: folder })
  t.alike(
    rescued.map((path) => fs.readFileSync(join(folder, path), 'utf8')),
    ['data/notes.db']
  )
  t.is(fs.readdirSync(store.path('rescued')).length, 1)
  t.alike(fs.readdirSync(store.path('versions')), [])
})
