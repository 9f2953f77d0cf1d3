// Runs the level 2 app of docs/reference/library.md under a launcher.
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import test from 'brittle'
import { readSection } from '../../support/docs/tables.ts'
import { httpGet } from '../../support/host/http-load.ts'
import { openRig } from '../../support/host/launcher-rig.ts'

test('the documented app takes over, releases, resumes and drains', async (t) => {
  const section = readSection('docs/reference/library.md', 'Write a level 2 app')
  const [, source = ''] = /```js\n(.*?)```/s.exec(section) ?? []
  const rig = await openRig(t)
  const release = '1'.repeat(52)
  await rig.install(release, 'steady')
  await writeFile(join(rig.home.tree(release), 'server.mjs'), source)
  await rig.serve('a', release)
  const port = await rig.port()
  t.is(await httpGet(port), 'hello')
  await rig.perform({ tag: 'release', slot: 'a' })
  await rig.waitFor('released', 'a')
  await rig.perform({ tag: 'resume', slot: 'a' })
  t.is(await httpGet(port), 'hello')
  await rig.perform({ tag: 'end', slot: 'a', drain: true })
  await rig.waitFor('ended', 'a')
})
