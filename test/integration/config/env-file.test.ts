/** Tests parsing of `app.envFile` and masking of its values. */
import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import { checkEnvFile, parseEnvFile } from '../../../lib/config/env-file.ts'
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
    const read = checkEnvFile(bytes)
    t.alike([read.env, read.errors], [env, []])
  }
})

test('values on which dotenv and systemd agree are accepted', (t) => {
  const values: readonly (readonly [string, string])[] = [
    ['  two words  ', 'two words'],
    ['a=b;c$d`f`', 'a=b;c$d`f`'],
    ['{"a": "b"}', '{"a": "b"}'],
    ['"p#ss \\d \'x\'"', "p#ss \\d 'x'"],
    ['\'p#ss \\n "x" `y`\'', 'p#ss \\n "x" `y`'],
    ['"one\n# two"', 'one\n# two'],
    ["'x' # note", 'x']
  ]
  for (const [text, value] of values) {
    t.alike(parseEnvFile(Buffer.from(`A=${text}\n`)), { env: { A: value }, errors: [] })
  }
})

test('values on which they differ are refused with line and remedy', (t) => {
  const unquoted = ['`hidden`', '`hidden\nx`', 'hidden#x', 'hidden # x', '#hidden', 'hidden\\ x']
  const continued = ['hidden \\\nx', 'hidden\\\nB=x', '"hidden \\\nx"']
  const escaped = 'nrt"\\$`'.split('').map((key) => `"hidden\\${key}x"`)
  for (const text of [...unquoted, ...continued, ...escaped]) {
    const { errors } = parseEnvFile(Buffer.from(`OK=1\nA=${text}\n`))
    t.is(errors[0]?.line, 2, JSON.stringify(text))
    t.ok(/single quotes|on one line/.test(errors[0]?.text ?? ''))
    t.absent(JSON.stringify(errors).includes('hidden'))
  }
})

test('a home with a release tolerates an ambiguous file, and waits for a late one', async (t) => {
  const home = await t.tmp()
  const run = (...args: string[]) => spawnSync(process.execPath, [bin, ...args, '--home', home])
  writeFileSync(join(home, 'ota-node.toml'), 'invite = "none"\n[app]\nenvFile = "app.env"\n')
  writeFileSync(join(home, 'app.env'), 'A=p#ss # note\n')
  t.ok(String(run('run', '--dry-run').stderr).includes('app.env:1'), 'a new home refuses it')
  writeFileSync(join(home, 'current'), '')
  t.is(run('run', '--dry-run').status, 0)
  t.is(run('config', 'check').status, 2)

  rmSync(join(home, 'app.env'))
  const child = spawn(process.execPath, [bin, 'daemon', '--home', home])
  t.teardown(() => void child.kill('SIGKILL'))
  let log = ''
  child.stderr.on('data', (bytes: Buffer) => (log += String(bytes)))
  const logs = async (text: string): Promise<void> => {
    while (!log.includes(text)) await once(child.stderr, 'data')
  }
  await logs('waiting for')
  writeFileSync(join(home, 'app.env'), 'A=p#ss\n')
  await once(child, 'close')
  t.ok(log.includes('none'), 'it went on, and failed only for lack of an invite')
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
