/** Tests parsing of `app.envFile` and masking of its values. */
import { execFileSync, spawnSync } from 'node:child_process'
import { chmodSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import { parseEnvFile } from '../../../lib/config/env-file.ts'
import { readConfig } from '../../../lib/config/read-config.ts'
import { binPath } from '../../support/paths.ts'

const bin = binPath('ota-node')

test('an environment file is read however an editor saved it', (t) => {
  const text = [
    '# note',
    'export A = p#ss=$x # note',
    "B='a\\n #b'",
    'C="one',
    'two\\n\\"" # note',
    'D=',
    'E=é'
  ].join('\n')
  const env = { A: 'p#ss=$x', B: 'a\\n #b', C: 'one\ntwo\n"', D: '', E: 'é' }
  const windows = `\ufeff${text.replaceAll('\n', '\r\n')}`
  for (const bytes of [Buffer.from(text), Buffer.from(windows), Buffer.from(windows, 'utf16le')]) {
    t.alike(parseEnvFile(bytes), { env, errors: [] })
  }
})

test('a malformed line is reported by number, without its value', (t) => {
  for (const line of [
    'hidden',
    'A: hidden',
    'A="hidden',
    'A="x"hidden',
    'A=“hidden”',
    'A=hidden\0',
    'PATH=hidden'
  ]) {
    const { errors } = parseEnvFile(Buffer.from(`OK="1\n2"\n${line}\n`))
    t.is(errors[0]?.line, 3)
    t.absent(JSON.stringify(errors).includes('hidden'))
  }
})

test('envFile overrides app.env, and config show masks both', async (t) => {
  const home = await t.tmp()
  const file = join(home, 'ota-node.toml')
  const from = { file, named: true, env: {}, flags: {} }
  writeFileSync(file, '[app]\nenv = { PIN = 1234 }\n')
  await t.exception(readConfig(from), /the value must be text in quotes$/)
  writeFileSync(file, '[app]\nenvFile = "app.env"\nenv = { A = "hidden-1", B = "hidden-2" }\n')
  await t.exception(readConfig(from), /app\.envFile .*ENOENT/)
  writeFileSync(join(home, 'app.env'), 'B=hidden-3\n')
  t.alike((await readConfig(from)).config.app.env, { A: 'hidden-1', B: 'hidden-3' })
  for (const flags of [[], ['--json']]) {
    const shown = String(
      execFileSync(process.execPath, [bin, 'config', 'show', '--home', home, ...flags])
    )
    t.ok(shown.replaceAll('\\', '').includes('{"A":"***","B":"***"}'))
    t.absent(shown.includes('hidden'))
  }
})

test('config check warns about a world-readable envFile', async (t) => {
  const home = await t.tmp()
  writeFileSync(join(home, 'ota-node.toml'), '[app]\nenvFile = "app.env"\n')
  writeFileSync(join(home, 'app.env'), 'A=1\n')
  for (const mode of [0o644, 0o600]) {
    chmodSync(join(home, 'app.env'), mode)
    const { status, stderr } = spawnSync(process.execPath, [bin, 'config', 'check', '--home', home])
    t.is(status, 0)
    t.is(stderr.includes('world-readable'), mode === 0o644)
  }
})
