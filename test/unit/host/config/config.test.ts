// Tests node configuration: precedence, origins and validation errors.
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { isOtaError } from '../../../../lib/core/base/errors.ts'
import { dropInWarnings } from '../../../../lib/host/config/layers.ts'
import { findNearest, indexKeyLines } from '../../../../lib/host/config/toml.ts'
import { localApp } from '../../../../lib/host/config/app-settings.ts'
import { validateConfig, readConfig } from '../../../../lib/host/config/read-config.ts'
import { windowText } from '../../../../lib/host/config/value-schemas.ts'

type Options = Partial<Parameters<typeof readConfig>[0]>

async function writeConfig(t: TestContext, text: string): Promise<string> {
  const file = join(await t.tmp(), 'ota-node.toml')
  await writeFile(file, text)
  return file
}

async function configError(file: string, options: Options = {}): Promise<string> {
  try {
    await readConfig({ file, named: true, env: {}, flags: {}, ...options })
  } catch (error) {
    if (isOtaError(error, 'CONFIG_INVALID')) return error.message
    throw error
  }
  return 'accepted'
}

test('a missing file is an error only if it was specified', async (t) => {
  const file = join(await t.tmp(), 'none.toml')
  const { config } = await readConfig({ file, named: false, env: {}, flags: {} })
  t.alike([config.level, config.channel, config.policy.tier], ['auto', 'stable', 0])
  t.comment("tier 0 defers to the certificate's label")
  t.is(await configError(file), `there is no file ${file}`)
})

test('precedence is flags, environment, drop-ins, then the main file', async (t) => {
  const file = await writeConfig(
    t,
    'level = "auto"\nchannel = "a"\n[swarm]\nport = 1\nhost = "h"\n'
  )
  await mkdir(`${file}.d`)
  await writeFile(join(`${file}.d`, '10-a.toml'), 'channel = "b"\n[swarm]\nport = 2\n')
  await writeFile(join(`${file}.d`, '20-b.toml'), '[swarm]\nport = 3\n')
  await writeFile(join(`${file}.d`, 'note.toml'), 'channel = "never"\n')
  const env = { OTA_NODE_SWARM_PORT: '4', OTA_NODE_APP_DRAIN: '5s' }
  const options = { file, named: true, env, flags: { level: 'stage' } }
  const { config, origins } = await readConfig(options)
  t.alike([config.level, config.channel, config.swarm.port], ['stage', 'b', 4])
  t.is(config.swarm.host, 'h', 'tables are merged by key')
  t.is(config.app.drain, 5_000)
  t.alike([origins.get('level'), origins.get('swarm.port')], ['flag', 'environment'])
  t.is(origins.get('channel'), join(`${file}.d`, '10-a.toml'))
})

test('unknown keys and invalid values are reported with their key and origin', async (t) => {
  const unknown = await writeConfig(t, '[swarm]\nports = 1\n')
  t.is(await configError(unknown), `swarm.ports (${unknown}:2): unknown key, did you mean "port"?`)
  const invalid = await writeConfig(t, 'level = "later"\n')
  const output = await configError(invalid)
  t.is(output, `level (${invalid}:1): the value must be "auto", "stage" or "notify", got "later"`)
  const bare = await writeConfig(t, '[app]\nstartTimeout = 30\n')
  const expected = 'the value must be a duration in quotes, such as "90s" or "10m"'
  t.is(await configError(bare), `app.startTimeout (${bare}:2): ${expected}, got 30`)
  const badMirror = await writeConfig(t, '[mirrors]\nurls = ["https://a.example/m", "m"]\n')
  const mirrorError = '"m" is not a mirror address such as https://HOST/PATH'
  t.is(await configError(badMirror), `mirrors.urls.1 (${badMirror}:2): ${mirrorError}`)
  const broken = await writeConfig(t, 'level = \n')
  t.ok((await configError(broken)).startsWith(`${broken}:1 is not valid TOML: `))
  const fine = await writeConfig(t, '')
  const port = { env: { OTA_NODE_SWARM_PORT: '70000' } }
  t.ok((await configError(fine, port)).startsWith('swarm.port (environment): '))
  const drain = { env: { OTA_NODE_APP_DRAIN: '5' } }
  t.is(await configError(fine, drain), `app.drain (environment): ${expected}, got "5"`)
  t.is(await configError(fine), 'accepted')
})

test('an operator may require more attestations than the trust does', async (t) => {
  const file = await writeConfig(t, '[policy]\nattest = 2\n')
  const { config, origins } = await readConfig({ file, named: true, env: {}, flags: {} })
  t.alike([config.policy.attest, config.policy.tier], [2, 0])
  t.is(origins.get('policy.attest'), file)
  const env = { OTA_NODE_POLICY_ATTEST: '3' }
  t.is((await readConfig({ file, named: true, env, flags: {} })).config.policy.attest, 3)
  const none = await readConfig({ file: `${file}.no`, named: false, env: {}, flags: {} })
  t.is(none.config.policy.attest, 0, 'the default adds no requirement')
  for (const text of ['-1', '1.5', '65', '"two"']) {
    const invalid = await writeConfig(t, `[policy]\nattest = ${text}\n`)
    t.ok((await configError(invalid)).startsWith(`policy.attest (${invalid}:2): `), text)
  }
})

test('policy.build enables building from source', async (t) => {
  const file = await writeConfig(t, '[policy]\nbuild = true\n')
  t.ok((await readConfig({ file, named: true, env: {}, flags: {} })).config.policy.build)
  const env = { OTA_NODE_POLICY_BUILD: 'false' }
  t.absent((await readConfig({ file, named: true, env, flags: {} })).config.policy.build)
  const invalid = await writeConfig(t, '[policy]\nbuild = "yes"\n')
  t.ok((await configError(invalid)).startsWith(`policy.build (${invalid}:2): `))
})

const badEverywhere = `network = "nonsense"
level = "later"
chanel = "x"

[app]
env = { NODE_OPTIONS = "--require x", LD_PRELOAD = "y", FINE = "z" }
listen = ["http:8080"]
health = [{ htp = "http:/x" }]

[policy]
consent = "maybe"
windows = [{ days = "sun-fri,someday", start = "25:00", length = "1m", tz = "Europe/Atlantis" }]

[[policy.more]]
a = 1

[limits]
memory = "much"
pids = 0
`

test('all errors are reported together, each with its line and key', async (t) => {
  const file = await writeConfig(t, badEverywhere)
  await mkdir(`${file}.d`)
  await writeFile(join(`${file}.d`, '10-broken.toml'), 'a = 1\nb = \n')
  const env = { OTA_NODE_SWARM_PORT: 'abc' }
  const { loaded, errors } = await validateConfig({ file, named: true, env, flags: { slot: -1 } })
  t.is(loaded, null)
  const short = (origin: string): string => origin.replace(file, 'FILE')
  const messages = errors.map(
    (error) => `${error.key} ${short(error.origin)}:${error.line} ${error.text}`
  )
  t.alike(messages.map((text) => text.split(' ').slice(0, 2).join(' ')).toSorted(), [
    ' FILE.d/10-broken.toml:2',
    'app.env FILE:6',
    'app.env FILE:6',
    'app.health.0 FILE:8',
    'app.listen.0 FILE:7',
    'chanel FILE:3',
    'level FILE:2',
    'limits.memory FILE:18',
    'limits.pids FILE:19',
    'network FILE:1',
    'policy.consent FILE:11',
    'policy.more FILE:14',
    'policy.windows.0 FILE:12',
    'policy.windows.0 FILE:12',
    'policy.windows.0 FILE:12',
    'policy.windows.0 FILE:12',
    'slot flag:null',
    'swarm.port environment:null'
  ])
  const text = messages.join('\n')
  t.ok(text.includes('unknown key, did you mean "channel"?'))
  t.ok(text.includes('unknown time zone "Europe/Atlantis"'))
  t.ok(text.includes('the variable NODE_OPTIONS is reserved'))
  t.ok((await configError(file)).includes('(and 15 more)'), await configError(file))
})

test('windows, limits, probes and hooks are parsed', async (t) => {
  const file = await writeConfig(
    t,
    `[app]
health = [{ http = "web:/healthz" }, { tcp = "web" }, { command = ["./probe"] }]
[policy]
jitter = "2h"
[[policy.windows]]
days = "fri-mon"
start = "23:30"
length = "4h"
tz = "Europe/Berlin"
[limits]
memory = "512MiB"
[hooks]
dialect = "mender"
before = ["/usr/local/bin/drain", "now"]
`
  )
  const { config } = await readConfig({ file, named: true, env: {}, flags: {} })
  const window = { days: 0b111_0001, startMinute: 1_410, lengthMs: 14_400_000, tz: 'Europe/Berlin' }
  t.alike(config.policy.windows, [window])
  const output = windowText(window)
  t.is(output, '{ days = "mon,fri,sat,sun", start = "23:30", length = "4h", tz = "Europe/Berlin" }')
  const again = await writeConfig(t, `[policy]\nwindows = [${output}]\n`)
  const read = await readConfig({ file: again, named: true, env: {}, flags: {} })
  t.alike(read.config.policy.windows, [window], 'a formatted window parses back')
  t.is(config.policy.jitter, 7_200_000)
  const local = localApp(config, ['node', 'mine.js'], read.origins)
  t.alike(local.command, ['node', 'mine.js'])
  t.alike(local.probes, [
    { tag: 'http', listen: 'web', path: '/healthz', expect: 200 },
    { tag: 'tcp', listen: 'web' },
    { tag: 'command', run: ['./probe'] }
  ])
  t.alike(local.limits, { memory: 536_870_912, pids: null, nofile: null, disk: null })
  t.alike(local.hooks.before, ['/usr/local/bin/drain', 'now'])
  t.is(local.hooks.timeoutMs, 600_000)
})

test('the shadow policy of a node counts only if the operator set it', async (t) => {
  const file = await writeConfig(t, '[policy]\nphoneHome = "prefer"\n')
  const { config, origins } = await readConfig({ file, named: true, env: {}, flags: {} })
  const { shadow, phoneHome } = localApp(config, null, origins)
  t.alike([shadow, phoneHome], [null, 'prefer'])
})

test('line numbers are found in tables, arrays of tables and inline values', (t) => {
  const lines = indexKeyLines('a = 1\n[b."c"]\n# d = 2\nd = 3\n[[e]]\nf = 1\n[[e]]\nf = 2\n')
  const of = (path: string) => findNearest(lines, path)
  t.alike(['a', 'b.c.d', 'e.0.f', 'e.1.f', 'e.1', 'b.c.x.y', 'z'].map(of), [1, 4, 6, 8, 7, 2, null])
})

test('a misnamed drop-in gets a warning, but a backup file does not', async (t) => {
  const file = await writeConfig(t, '')
  t.alike(await dropInWarnings(file), [])
  await mkdir(`${file}.d`)
  const misnamed = ['1-a.toml', '10-a.conf', 'local.toml']
  for (const name of [...misnamed, '10-a.toml', '10-a.toml~', '10-a.toml.bak', '.keep']) {
    await writeFile(join(`${file}.d`, name), '')
  }
  t.alike(
    await dropInWarnings(file),
    misnamed.map((name) => `${file}.d/${name} is ignored: drop-ins must be named NN-NAME.toml`)
  )
})

test('what the node could not start with is refused, at its key', async (t) => {
  const key = 'y'.repeat(52)
  const cases: readonly (readonly [string, string, string])[] = [
    ['swarm', `peers = ["a.test:65536#${key}"]`, 'from 1 to 65535'],
    ['swarm', `relayThrough = ["a.test:0#${key}"]`, 'from 1 to 65535'],
    ['swarm', `peers = ["a.test:1#${'l'.repeat(52)}"]`, 'mistyped'],
    ['swarm', 'bootstrap = ["a.test:0"]', 'from 1 to 65535'],
    ['swarm', 'host = "localhost"', 'an IP address'],
    ['app', 'listen = ["http=tcp:127.0.0.1:65536"]', 'from 0 to 65535'],
    ['app', 'command = [""]', 'no program'],
    ['app', 'health = [{ command = [""] }]', 'no program'],
    ['hooks', `before = ["a", "${'x'.repeat(70_000)}"]`, 'too long'],
    ['hooks', 'after = ["a\\u0000"]', 'zero byte'],
    ['limits', 'memory = 512', 'less than 1 MiB'],
    ['mirrors', 'homes = ["a\\u0000"]', 'zero byte']
  ]
  for (const [section, line, reason] of cases) {
    const error = await configError(await writeConfig(t, `[${section}]\n${line}\n`), {
      strict: true
    })
    const name = `${section}.${line.split(' ')[0]}`
    t.ok(error.startsWith(name) && error.includes(':2)') && error.includes(reason), error)
  }
  const valid = `[swarm]\nhost = "::1"\npeers = ["a.test:65535#${key}"]\n`
  t.is(await configError(await writeConfig(t, valid), { strict: true }), 'accepted')
})
