// A rollback of the daemon must not meet a key that the older daemon refuses.
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { dropInWarnings } from '../../../../lib/host/config/layers.ts'
import { formatConfigError, validateConfig } from '../../../../lib/host/config/read-config.ts'
import { writeTree } from '../../../support/core/artifact/trees.ts'

const self = '[self]\ninvite = "daemon.invite"\n'
const newKeys = '[hooks]\nfinally = ["true"]\n[policy]\napprove = "major"\n'

async function read(t: TestContext, main: string, dropIns: Record<string, string> = {}) {
  const folder = await t.tmp()
  const more = Object.entries(dropIns).map(([name, text]) => [`node.toml.d/${name}`, text])
  await writeTree(folder, { 'node.toml': main, ...Object.fromEntries(more) })
  const file = join(folder, 'node.toml')
  const { loaded, errors } = await validateConfig({ file, named: true, env: {}, flags: {} })
  return { config: loaded?.config, errors, warnings: await dropInWarnings(file) }
}

test('with self-update, a new key belongs in a drop-in that older daemons skip', async (t) => {
  t.is((await read(t, newKeys)).config?.policy.approve, 'major', 'without self-update')
  for (const { errors } of [
    await read(t, newKeys + self),
    await read(t, self, { '10-own.toml': newKeys }),
    await read(t, newKeys + self, { 'since-0.32.toml': newKeys })
  ]) {
    t.alike(
      errors.map(({ key, line }) => `${key}:${line}`),
      ['hooks.finally:2', 'policy.approve:4']
    )
    t.ok(formatConfigError(errors[0]!).includes('node.toml.d/since-0.32.toml'))
  }
  const { config, warnings } = await read(t, self, { 'since-0.32.toml': newKeys })
  t.alike([config?.hooks.finally, config?.policy.approve, warnings], [['true'], 'major', []])
})

test('it overrides numbered drop-ins, and that of a later version is skipped', async (t) => {
  const { config, warnings } = await read(t, '', {
    '99-own.toml': 'level = "stage"',
    'since-0.32.toml': 'level = "auto"',
    'since-99.0.toml': 'unknown = 1'
  })
  t.is(config?.level, 'auto')
  t.ok(/since-99.0.toml is ignored: it needs Upswell 99.0/.test(warnings.join()))
})
