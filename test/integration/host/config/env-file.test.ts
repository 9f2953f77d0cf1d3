/** Tests parsing of `app.envFile` and masking of its values. */
import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { Readable } from 'node:stream'
import test from 'brittle'
import { nodeProgram } from '../../../../lib/cli/node/program.ts'
import { runProgram } from '../../../../lib/cli/shared/program.ts'
import { parseEnvFile } from '../../../../lib/host/config/env-file.ts'
import { readConfig } from '../../../../lib/host/config/read-config.ts'
import { formatJoin } from '../../../../lib/core/trust/join-string.ts'
import { binPath } from '../../../support/paths.ts'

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
    const read = parseEnvFile(bytes)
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
    ['"one\n# two"', 'one\n# two']
  ]
  for (const [text, value] of values) {
    t.alike(parseEnvFile(Buffer.from(`A=${text}\n`)), {
      env: { A: value },
      errors: [],
      ambiguities: []
    })
  }
})

test('values on which they differ get a warning with line and remedy', (t) => {
  const unquoted = ['`hidden', 'hidden#x', 'hidden # x', '#hidden', 'hidden\\ x', 'hidden\\\nB=x']
  const escaped = 'nrt"\\$`'.split('').map((key) => `"hidden\\${key}x"`)
  const misread = ['`hidden`', '`hidden` # x', 'hidden \\\nB=x', '"hidden\\t \\\nx"']
  for (const text of [...unquoted, ...escaped, ...misread]) {
    const { errors, ambiguities } = parseEnvFile(Buffer.from(`OK=1\nA=${text}\n`))
    const [first] = ambiguities
    t.alike([errors, first?.line], [[], 2], JSON.stringify(text))
    t.is(first?.isMisread === true, misread.includes(text))
    t.ok(/single quotes|on one line/.test(first?.text ?? ''))
    t.absent(JSON.stringify(ambiguities).includes('hidden'))
  }
})

test('a comment after a quoted value is left out, with a warning', (t) => {
  for (const text of ['"x" # note', "'x'#note"]) {
    const { env, ambiguities } = parseEnvFile(Buffer.from(`A=${text}\n`))
    t.alike([env, ambiguities.map(({ line }) => line)], [{ A: 'x' }, [1]])
  }
})

test('an ambiguous value stops no node, and only a misread one fails the check', async (t) => {
  const home = await t.tmp()
  const run = async (...args: string[]) => {
    let output = ''
    const stream = { write: (text: string) => (output += text) }
    const exit = await runProgram(nodeProgram(), {
      argv: [...args, '--home', home],
      env: {},
      stdin: Readable.from([]),
      stdout: stream,
      stderr: stream,
      signal: new AbortController().signal
    })
    return { exit, namesLine: output.includes('app.env:1') }
  }
  const file = join(home, 'app.env')
  const network = formatJoin(new Uint8Array(32).fill(1), null)
  writeFileSync(join(home, 'ota-node.toml'), `network = "${network}"\n[app]\nenvFile = "app.env"\n`)
  for (const [value, exit] of [
    ['p#ss # note', 0],
    ['`x`', 2]
  ] as const) {
    writeFileSync(file, `A=${value}\n`)
    t.is((await run('run', '--dry-run')).exit, 0)
    t.alike(await run('setup', '--dry-run', '--env-file', file), { exit: 0, namesLine: true })
    t.alike(await run('config', 'check'), { exit, namesLine: true })
  }
})

test('setup reads a pipe itself, and refuses one that stays empty', async (t) => {
  const home = await t.tmp()
  const network = formatJoin(new Uint8Array(32).fill(1), null)
  const setup = (file: string): string => {
    const script = `"$0" setup ${network} --dry-run --home "$1" --env-file ${file}`
    const env = { PATH: `${dirname(process.execPath)}:${process.env['PATH']}` }
    const { status, stderr } = spawnSync('bash', ['--norc', '-c', script, bin, home], { env })
    return `${status} ${String(stderr)}`
  }
  t.ok(/^0 .*:2 the value of B contains #/.test(setup("<(printf 'A=1\\nB=a#b\\n')")))
  t.ok(/^2 .*nothing was written/.test(setup('<(false)')))
  t.ok(/^2 .*there is no file/.test(setup('missing.env')))
  t.is(setup('/dev/null'), '0 ')
})

test('a home with a release waits for a late file', async (t) => {
  const home = await t.tmp()
  writeFileSync(join(home, 'ota-node.toml'), 'invite = "none"\n[app]\nenvFile = "app.env"\n')
  writeFileSync(join(home, 'current'), '')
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
