// A setting without its expected effect is accepted, with a warning.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { validateConfig } from '../../../../lib/host/config/read-config.ts'

async function read(t: TestContext, text: string) {
  const file = join(await t.tmp(), 'node.toml')
  writeFileSync(file, text)
  const { loaded } = await validateConfig({ file, named: true, env: {}, flags: {}, strict: true })
  const warnings = loaded?.warnings?.map((one) => `${one.key}:${one.line} ${one.text}`)
  return { config: loaded?.config, warnings }
}

test("a node's setting that has been appended below [app.env] is named", async (t) => {
  const places = {
    'approve = "major"': 'under [policy]',
    'minAge = "2d"': 'under [policy]',
    'stopTimeout = "10m"': 'under [app]',
    'level = "stage"': 'above the first table'
  }
  for (const [line, place] of Object.entries(places)) {
    const [name = ''] = line.split(' ')
    const { config, warnings = [] } = await read(t, `[app.env]\nDATADIR = "/srv"\n${line}\n`)
    t.ok(config?.app.env[name], 'the app still gets the variable')
    t.ok(warnings.length === 1 && warnings[0]?.startsWith(`app.env.${name}:3 `), warnings.join())
    t.ok(warnings[0]?.endsWith(place), place)
  }
  const own = 'APPROVE = "major"\nlevel = "debug"\nhost = "db.test"\nname = "shop"\nport = "80"\n'
  t.alike((await read(t, `[app.env]\n${own}`)).warnings, [])
})

test('hooks.finally without hooks.before is named', async (t) => {
  const { config, warnings = [] } = await read(t, '[hooks]\nfinally = ["true"]\n')
  t.alike(config?.hooks.finally, ['true'])
  t.ok(warnings[0]?.startsWith('hooks.finally:2 this hook runs only after hooks.before'))
  t.alike((await read(t, '[hooks]\nbefore = ["true"]\nfinally = ["true"]\n')).warnings, [])
})
