/** Shadows of releases with persistent paths. */
import { readdirSync, readFileSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import { persistTarget } from '../../../lib/core/artifact/symlink-rules.ts'
import { writeTree } from '../../support/core/artifact/trees.ts'
import { inlineOtaJson, serve, ShadowFixture, skip } from '../../support/host/shadow-fixture.ts'

const slow = { skip, timeout: 180_000 }
const persist = { folders: ['uploads'], files: ['app.db'] }

test('a shadow writes to empty stand-ins for the persistent paths', slow, async (t) => {
  const fixture = await ShadowFixture.open(await t.tmp())
  const live = await writeTree(join(fixture.home.path, 'persist'), {
    'app.db': 'rows',
    'uploads/a': ''
  })
  const app = `const fs = require('fs')
    if (fs.readdirSync('uploads').length > 0 || fs.existsSync('app.db')) process.exit(3)
    for (const path of ['uploads/b', 'app.db']) fs.writeFileSync(path, 'shadow')
    ${serve}`
  await fixture.install('next', { from: { 'app.js': app, 'ota.json': inlineOtaJson({ persist }) } })
  for (const path of ['uploads', 'app.db']) {
    symlinkSync(persistTarget(path), join(fixture.home.tree('next'), path))
  }
  const { event } = await fixture.shadow('next')
  t.is(event?.tag === 'shadowed' && event.shadow, 'pass')
  t.alike(
    [readdirSync(join(live, 'uploads')), readFileSync(join(live, 'app.db'), 'utf8')],
    [['a'], 'rows']
  )
})
