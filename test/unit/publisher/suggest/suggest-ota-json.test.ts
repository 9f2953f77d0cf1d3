// The suggested `ota.json` is valid, and follows the app's files and the user's answers.
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { fromText } from '../../../../lib/core/base/bytes.ts'
import { suggestOtaJson } from '../../../../lib/publisher/suggest/suggest-ota-json.ts'
import { decodeOtaJson } from '../../../../lib/core/records/ota-json/decode.ts'
import { disk, writeTree, type TreeSpec } from '../../../support/core/artifact/trees.ts'
import { skipWithout } from '../../../support/programs.ts'

/** Summarises the suggestion. Without `answers` there is no terminal; all of them must be asked for. */
async function suggestFor(t: TestContext, folder: string, answers?: readonly string[]) {
  const left = [...(answers ?? [])]
  const ask = (question: string) => {
    const answer = left.shift()
    return answer === undefined ? Promise.reject(new Error(question)) : Promise.resolve(answer)
  }
  const { text, notes } = await suggestOtaJson(disk, folder, { ask: answers ? ask : null })
  t.alike(left, [])
  const { start, env, listen, handover, state, release, persist } = decodeOtaJson(fromText(text))
  return {
    start: start.join('|'),
    release: release?.run.join('|'),
    persist,
    env: Object.fromEntries(env),
    service: `${listen[0]?.port ?? 'no port'} ${handover.proxy} ${handover.class} ${state.class}`,
    notes: notes.join(' ')
  }
}

async function suggest(t: TestContext, files: TreeSpec, answers?: readonly string[]) {
  return await suggestFor(t, await writeTree(await t.tmp(), files), answers)
}

const binary = { relay: { exec: '\x7fELF' }, 'libx.so': { exec: '\x7fELF' }, README: '' }

test('a Procfile gives the command and the port', async (t) => {
  const cases = [
    ['web: gunicorn a:b --bind 0.0.0.0:$PORT', 'gunicorn|a:b|--bind|127.0.0.1:${PORT}', 8080],
    ['web: gunicorn -b :8000 a', 'gunicorn|-b|127.0.0.1:${PORT}|a', 8000],
    ['web: a --host=0.0.0.0 --allow 0.0.0.0', 'a|--host=127.0.0.1|--allow|0.0.0.0', 8080],
    ['web: PORT=3000 node a', 'sh|-c|PORT=${PORT} node a', 3000],
    ['# a\r\nworker: w\r\nweb:\tpython a.py "b c"\r\n', 'python3|a.py|b c', 8080],
    ['web: exec bin/rails s -p ${PORT:-3000}', 'bin/rails|s|-p|${PORT}', 3000],
    ['web: ./a --port 5000', './a|--port|${PORT}', 5000],
    ['web: a && b -p $PORT $OPTS', 'sh|-c|a && b -p ${PORT} $OPTS', 8080],
    ['web: /usr/bin/a', 'sh|-c|/usr/bin/a', 8080],
    ['web: NODE_OPTIONS=--a node a', 'sh|-c|NODE_OPTIONS=--a node a', 8080],
    ['web: a ${B:-c}', 'sh|-c|eval "$START_COMMAND"', 8080],
    ['web: next start', './node_modules/.bin/next|start', 8080]
  ] as const
  for (const [Procfile, start, port] of cases) {
    const found = await suggest(t, { Procfile, 'node_modules/.bin/next': '' })
    t.alike([found.start, found.service], [start, `${port} hold overlap none`])
  }
  const worker = await suggest(t, { Procfile: 'release: m\nworker: A=b w -p 22' }, [''])
  t.alike(
    [worker.start, worker.env, worker.service],
    ['env|A=b|w|-p|22', {}, 'no port off exclusive none']
  )
  t.is(worker.release, 'm')
})

test("a Procfile's other lines become processes", async (t) => {
  const lines = [
    'web: w',
    'Mail_Worker: QUEUE=mail python work.py',
    'jobs: bull ${N:-2}',
    'next:\u00a0next build',
    'no colon',
    'scheduled: celery -A shop beat',
    'console: rails console',
    'admin: a --port $PORT'
  ]
  const files = { Procfile: lines.join('\r\n'), 'node_modules/.bin/next': '' }
  const { text, notes } = await suggestOtaJson(disk, await writeTree(await t.tmp(), files))
  const { processes = [] } = decodeOtaJson(fromText(text))
  t.alike(
    processes.map(
      ({ name, start, env, servers }) => `${name} ${start.join('|')} ${[...env].join()} ${servers}`
    ),
    [
      'mail_worker python3|work.py QUEUE,mail all',
      'jobs sh|-c|eval "$PROCESS_COMMAND" PROCESS_COMMAND,bull ${N:-2} all',
      'next ./node_modules/.bin/next|build  all',
      'scheduled celery|-A|shop|beat|--schedule={state}/celerybeat-schedule  one'
    ]
  )
  t.ok(/"no colon" is not.*"console" is left out.*"admin" is left out/.test(notes.join(' ')))
})

test("a Procfile's release line becomes the release command", async (t) => {
  const cases = [
    ['python manage.py migrate', 'python3|manage.py|migrate'],
    ['prisma migrate deploy', './node_modules/.bin/prisma|migrate|deploy'],
    ['A=b m && n', 'sh|-c|A=b m && n'],
    ['A=b m', 'sh|-c|A=b m'],
    ['m ${B:-c}', 'sh|-c|eval "$RELEASE_COMMAND"']
  ]
  for (const [line, release] of cases) {
    const Procfile = `release: ${line}\nweb: w`
    const found = await suggest(t, { Procfile, 'node_modules/.bin/prisma': '' })
    t.is(found.release, release)
    t.absent('A' in found.env || found.notes.includes('"release"'))
  }
})

test("a script's relative data folder persists", async (t) => {
  const { persist } = await suggest(t, { Procfile: 'web: w' }, ['', './data/'])
  t.alike(persist, { folders: ['data'], files: [] })
})

const django = (settings: string): TreeSpec => ({
  'manage.py': "os.environ.setdefault('DJANGO_SETTINGS_MODULE', 'shop.settings')",
  'package.json': '{ "scripts": { "start": "webpack" } }',
  'shop/wsgi.py': '',
  'shop/settings.py': settings
})

test('Django runs under its server, is migrated, and keeps its database and uploads', async (t) => {
  const postgres = django("'ENGINE': 'django.db.backends.postgresql'")
  const served = await suggest(t, { ...postgres, 'requirements.txt': 'Gunicorn==23' }, ['80'])
  t.is(served.start, 'python3|-m|gunicorn|--bind|127.0.0.1:${PORT}|shop.wsgi')
  t.is(served.service, '80 hold overlap external')
  t.is(served.release, 'python3|manage.py|migrate|--noinput')
  t.ok((await suggest(t, postgres)).notes.includes('development server'))

  const found = await suggest(t, {
    ...django("'NAME': BASE_DIR / 'db.sqlite3'\nMEDIA_ROOT = os.path.join(BASE_DIR, 'media/')"),
    'vendor/django/__init__.py': '',
    Procfile: 'web: gunicorn shop.wsgi\nrelease: python manage.py setup'
  })
  t.is(found.start, 'python3|-m|gunicorn|--bind|127.0.0.1:${PORT}|shop.wsgi')
  t.is(found.release, 'python3|manage.py|setup')
  t.alike(found.env, { PYTHONPATH: '{tree}/vendor' })
  t.alike(found.persist, { folders: ['media'], files: ['db.sqlite3'] })
  t.is(found.service, '8080 hold exclusive external')
})

test('a jar is started as its manifest says', async (t) => {
  if (skipWithout(t, 'zip')) return
  const jarWith = async (manifest: string): Promise<string> => {
    const top = await writeTree(await t.tmp(), {
      'META-INF/MANIFEST.MF': manifest,
      'a/b-plain.jar': ''
    })
    execFileSync('zip', ['-qr', 'a/b.jar', 'META-INF'], { cwd: top })
    return join(top, 'a')
  }
  const spring = await suggestFor(t, await jarWith('Main-Class: a\r\nSpring-Boot-Version: 3\r\n'))
  t.is(spring.start, 'java|-Dserver.port=${PORT}|-jar|b.jar')
  const plain = await jarWith('Main-Class: a\n')
  const asked = await suggestFor(t, plain, ['9000', '-Dport', 'data'])
  t.is(
    asked.start,
    `sh|-c|cd "$OTA_STATE_DIR" && mkdir -p data && exec java -Dport=\${PORT} -jar '{tree}/b.jar'`
  )
  t.is(asked.service, '9000 hold exclusive append-only')
})

test('the port and the data folder of a binary are asked for', async (t) => {
  const cases: readonly (readonly [string[], string, string, object?])[] = [
    [['', ''], './relay', 'no port off exclusive none'],
    [['http', '70000', '81', '', '/srv/a'], './relay', '81 off exclusive external'],
    [['81', 'PORT', 'no'], './relay', '81 hold overlap none'],
    [
      ['81', '--port', '--dir='],
      './relay|--port|${PORT}|--dir={state}',
      '81 hold exclusive append-only'
    ],
    [
      ['81', 'serve -l :$PORT', '~/.a'],
      './relay|serve|-l|:${PORT}',
      '81 hold exclusive append-only'
    ],
    [
      ['81', 'ADDR=:$PORT', 'DIR'],
      './relay',
      '81 hold exclusive append-only',
      { ADDR: ':${PORT}', DIR: '{state}' }
    ]
  ]
  for (const [answers, start, service, env = {}] of cases) {
    const found = await suggest(t, binary, answers)
    t.alike([found.start, found.service, found.env], [start, service, env], answers.join(', '))
  }
  await t.exception(suggest(t, binary, ['a', 'b', 'c']), /no valid answer/)
  const { notes } = await suggest(t, binary)
  t.ok(notes.includes('Which port') && notes.includes('data folder'), 'without a terminal')
})

test('the port of a script is read from its source', async (t) => {
  const service = async (source: string) => (await suggest(t, { 'server.js': source })).service
  t.is(await service('a.listen(process.env.PORT || 3000)'), '3000 hold overlap none')
  for (const source of [
    "require('node:net').createServer().listen(process.env.PORT || 3000)",
    "import { createServer } from 'node:https'\ncreateServer().listen(process.env.PORT || 3000)"
  ])
    t.is(await service(source), '3000 bytes overlap none', source)
  t.is(await service('a.listen(process.env.PORT || 6379)'), '6379 bytes overlap none')
  for (const [source, port] of [
    ["const PORT = process.env.PORT; a.listen(PORT, '127.0.0.1')", 8080],
    ['a.listen(process.env.PORT, 511)', 8080],
    ['a.listen(parseInt(process.env.PORT, 10) || 3000)', 3000],
    ["a.listen(Number(process.env['PORT'] ?? '4000'), '127.0.0.1')", 4000],
    ['const { PORT = 5000 } = process.env; a.listen(process.env.PORT)', 5000]
  ] as const)
    t.is(await service(source), `${port} hold overlap none`, source)
  t.is(await service('a.listen(3001)'), '3001 off exclusive none')
})

test('the notes say who can reach the app, and an invalid pyproject.toml', async (t) => {
  const app = {
    'package.json': '{ "main": "a.js" }',
    'a.js': 'http.createServer().listen(process.env.PORT ?? 5000)'
  }
  const { notes } = await suggest(t, { ...app, 'pyproject.toml': '[project]\nname = ' })
  t.ok(notes.includes('Only the node itself can reach 127.0.0.1:5000'), notes)
  t.ok(notes.includes('pyproject.toml is invalid at line 2'), notes)
  const valid = await suggest(t, { ...app, 'pyproject.toml': '[project]\nname = "a"' })
  t.absent(valid.notes.includes('pyproject.toml'))
})
