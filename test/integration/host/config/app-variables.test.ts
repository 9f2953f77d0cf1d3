/** The variables of an app: their names, placeholders in their values, and an emptied file. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { formatJoin } from '../../../../lib/core/trust/join-string.ts'
import { localApp } from '../../../../lib/host/config/app-settings.ts'
import { parseEnvFile } from '../../../../lib/host/config/env-file.ts'
import { readConfig } from '../../../../lib/host/config/read-config.ts'
import { runNodeCli } from '../../../support/cli/node-cli.ts'
import { decode, minimal, refusedAt } from '../../../support/core/records/ota-json-samples.ts'
import { launchedHome, openDaemon } from '../../../support/host/test-host.ts'
import { until } from '../../../support/wait.ts'

const ordinary = ['LISTEN_ADDR', 'LD_SDK_KEY', 'PORT_RANGE', 'ENV', 'BASH_ENV', 'port', 'Home']
const release = 'w'.repeat(52)
const proxied = {
  listen: [{ name: 'http', default: '127.0.0.1:0' }],
  handover: { proxy: 'bytes', warm: 0, observe: 0.1 }
}

test('a release may set ordinary names', (t) => {
  for (const name of [...ordinary, 'ENVIRONMENT', 'PORTAL'])
    t.is(decode({ ...minimal, env: { [name]: 'x' } }).env.get(name), 'x', name)
  t.is(refusedAt({ ...minimal, ...proxied, env: { PORT_HTTP: '1' } }), 'env')
})

test('a placeholder gets a warning without the value, unless a comment decides', (t) => {
  const text = [
    "A='hidden{state}'",
    'B=hidden${PORT}',
    'C=hidden${state}{other}$PORT',
    '# upswell: literal',
    'D={tmp}',
    'E={tmp}',
    "F='\n# upswell: expand\n{tmp}'",
    '  #Upswell:expand ',
    'E={tree}'
  ]
  const { ambiguities, literal } = parseEnvFile(Buffer.from(text.join('\r\n')))
  t.alike(
    [ambiguities.map(({ line }) => line), literal],
    [
      [1, 2],
      ['D', 'F']
    ]
  )
  t.absent(JSON.stringify(ambiguities).includes('hidden'))
})

/** Installs an app whose process and probe write their variables to the state folder. */
async function install(t: TestContext, envFile: string) {
  const folder = join(await t.tmp(), 'app')
  const home = await launchedHome(t)
  const file = join(home, 'ota-node.toml')
  const network = formatJoin(new Uint8Array(32).fill(1), null)
  const policy = '[policy]\nshadow = "off"\nphoneHome = "off"'
  writeFileSync(file, `network = "${network}"\n${policy}\n[app]\nenvFile = "app.env"\n`)
  writeFileSync(join(home, 'app.env'), envFile, { mode: 0o600 })
  const { config, origins } = await readConfig({ file, named: true, env: {}, flags: {} })
  const health = { probe: { command: ['sh', '-c', 'env > {state}/probe; test -s {state}/app'] } }
  const start = ['sh', '-c', 'env > {state}/new; mv {state}/new {state}/app; exec sleep 600']
  mkdirSync(folder)
  const ota = { ...minimal, ...proxied, start, health, env: { SIGNED: '1' } }
  writeFileSync(join(folder, 'ota.json'), JSON.stringify(ota))
  const events: string[] = []
  const daemon = await openDaemon(t, home, {
    local: localApp(config, null, origins),
    laid: new Map([[release, { folder, kind: 'code' }]]),
    log: (event) => void events.push(event)
  })
  await daemon.upgradeTo(release)
  await daemon.until(({ op, pointer }) => op === null && pointer !== null)
  const lines = (name: string) => readFileSync(join(home, 'state/live', name), 'utf8').split('\n')
  return { home, events, lines }
}

test('the app and its probe get ordinary names and literal values unchanged', async (t) => {
  const given = [...ordinary.map((name) => `${name}=x`), 'URL=?state={state}&port=${PORT}']
  const text = ['DATA={config}/db', 'PORT_HTTP=1', '# upswell: literal', ...given].join('\n')
  const { home, events, lines } = await install(t, text)
  const expected = [...given, `DATA=${home}/config/db`]
  for (const name of ['app', 'probe']) await until(() => lines(name).length > expected.length)
  for (const name of ['app', 'probe']) {
    const found = lines(name)
    t.alike(
      expected.filter((line) => !found.includes(line)),
      [],
      name
    )
  }
  t.ok(events.includes('variable-not-applied'), 'the name of its port is the exception')
})

test('an empty file that replaces a full one gets a warning', async (t) => {
  const { home } = await install(t, 'SECRET=hidden\nTOKEN=hidden\n')
  const warning = async (...argv: readonly string[]): Promise<string> => {
    const { exit, stderr } = await runNodeCli([...argv, '--home', home])
    return `${exit} ${stderr}`
  }
  const empty = join(home, 'new.env')
  writeFileSync(empty, '# nothing\n')
  const lost = 'is empty, so the app loses 2 variables (SECRET, TOKEN)'
  const setup = await warning('setup', '--dry-run', '--env-file', empty)
  t.ok(setup.startsWith('0 ') && setup.includes(lost) && setup.includes('app.env.previous'), setup)
  t.is(await warning('config', 'check'), '0 ')
  writeFileSync(join(home, 'app.env'), '')
  const check = await warning('config', 'check')
  t.ok(check.includes(lost), check)
  t.is(await warning('setup', '--dry-run', '--env-file', empty), '0 ', 'it was empty before')
})

test('config check warns of a stray placeholder, an unusual name and a missing user', async (t) => {
  const home = await t.tmp()
  const env = '{ A = "{state}", B = "sqlite://{state}/db", C = "p{tmp}w", "a.b" = "" }'
  writeFileSync(join(home, 'ota-node.toml'), `[app]\nuser = "no-such"\nenv = ${env}\n`)
  const { exit, stderr } = await runNodeCli(['config', 'check', '--home', home])
  const warned = stderr.match(/value of \w|app\.env\.a\.b|no user/g)
  t.alike([exit, warned], [0, ['value of C', 'app.env.a.b', 'no user']])
})
