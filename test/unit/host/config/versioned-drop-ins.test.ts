// A rollback of the daemon must not meet a key that the older daemon refuses.
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { dropInWarnings } from '../../../../lib/host/config/layers.ts'
import { validateConfig } from '../../../../lib/host/config/read-config.ts'
import { writeTree } from '../../../support/core/artifact/trees.ts'

async function read(t: TestContext, main: string, dropIns: Record<string, string> = {}) {
  const folder = await t.tmp()
  const more = Object.entries(dropIns).map(([name, text]) => [`node.toml.d/${name}`, text])
  await writeTree(folder, { 'node.toml': main, ...Object.fromEntries(more) })
  const file = join(folder, 'node.toml')
  const { loaded, errors } = await validateConfig({ file, named: true, env: {}, flags: {} })
  return { config: loaded?.config, errors, warnings: await dropInWarnings(file) }
}

test('a versioned drop-in overrides numbered drop-ins, and that of a later version is skipped', async (t) => {
  const { config, warnings } = await read(t, '', {
    '99-own.toml': 'level = "stage"',
    'since-0.32.toml': 'level = "auto"',
    'since-99.0.toml': 'unknown = 1'
  })
  t.is(config?.level, 'auto')
  t.ok(/since-99.0.toml is ignored: it needs Upswell 99.0/.test(warnings.join()))
})
