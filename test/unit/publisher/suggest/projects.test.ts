// A suggestion fits what a framework's generator or tutorial makes, or says what is missing.
import test, { type TestContext } from 'brittle'
import { fromText } from '../../../../lib/core/base/bytes.ts'
import { decodeOtaJson } from '../../../../lib/core/records/ota-json/decode.ts'
import { commandWarnings } from '../../../../lib/publisher/pack/command-warnings.ts'
import { AppFolder } from '../../../../lib/publisher/suggest/app-folder.ts'
import { suggestOtaJson } from '../../../../lib/publisher/suggest/suggest-ota-json.ts'
import { disk, writeTree, type TreeSpec } from '../../../support/core/artifact/trees.ts'

/** The files of a project, and texts that its suggestion must have, or lack after a "!". */
type Case = readonly [TreeSpec, ...string[]]

async function check(t: TestContext, cases: readonly Case[]): Promise<void> {
  const top = await t.tmp()
  for (const [index, [files, ...parts]] of cases.entries()) {
    const { text, notes } = await suggestOtaJson(disk, await writeTree(`${top}/${index}`, files))
    t.alike(commandWarnings(decodeOtaJson(fromText(text))), [], 'the review has no objection')
    const shown = [text.replaceAll('", "', ' ').replaceAll('"', ''), ...notes].join('\n')
    const wrong = parts.filter(
      (part) => shown.includes(part.replace(/^!/, '')) === part.startsWith('!')
    )
    t.alike(wrong, [], wrong.length > 0 ? shown : parts[0])
  }
}

function packageJson(scripts: object, dependencies: object = {}): TreeSpec {
  return { 'package.json': JSON.stringify({ scripts, dependencies }) }
}

function warningsOf(fields: object): string {
  const file = JSON.stringify({ name: 'a', start: ['a'], health: '/', ...fields })
  return commandWarnings(decodeOtaJson(fromText(file))).join()
}

test('the package manager of the project installs, and is not needed on a node', async (t) => {
  const scripts = { start: 'node server.js', jobs: 'a && b', 'db:migrate': 'knex migrate:latest' }
  const app = (files: TreeSpec, fields: object = {}): TreeSpec => ({
    'package.json': JSON.stringify({ scripts, dependencies: { knex: '3' }, ...fields }),
    'server.js': '',
    ...files
  })
  const knex = './node_modules/.bin/knex migrate:latest'
  const Procfile = 'web: yarn start\nworker: pnpm run jobs --all\nrelease: yarn knex migrate:latest'
  await check(t, [
    [app({ 'package-lock.json': '' }), 'npm ci --omit=dev', knex, 'suggestion again'],
    [app({}), 'npm install --omit=dev', '!npm ci'],
    [app({ 'yarn.lock': '' }), 'yarn install --production', knex, '!npm ci'],
    [app({ 'yarn.lock': '', '.yarnrc.yml': '' }), 'node-modules yarn workspaces focus'],
    [app({ 'package-lock.json': '' }, { packageManager: 'yarn@4.9.1' }), 'yarn workspaces focus'],
    [app({ 'pnpm-lock.yaml': '' }), 'pnpm install --prod', knex],
    [app({ 'bun.lock': '' }), 'bun install --production'],
    [
      app({ Procfile, 'node_modules/.bin/knex': '' }),
      'start: [node server.js]',
      'npm run jobs -- --all',
      knex,
      '!yarn',
      '!pnpm'
    ],
    [app({}, { scripts: { start: 'yarn build && node server.js' } }), 'A command runs yarn'],
    [app({ Procfile: 'web: pnpm --filter web start' }), 'A command runs pnpm']
  ])
})

test('Next.js and other Node projects', async (t) => {
  const scripts = {
    start: 'next start -p 3000',
    worker: 'node jobs.js',
    'db:migrate': 'prisma migrate dev'
  }
  const built = { ...packageJson(scripts, { next: '16' }), '.next/BUILD_ID': 'a' }
  const server = 'process.env.__NEXT_PRIVATE_STANDALONE_CONFIG = a'
  const home = { ...built, '.next/prerender-manifest.json': '{ "routes": { "/": {} } }' }
  await check(t, [
    [
      { ...built, 'server.js': server, '.next/server/app/(a)/api/health/route.js': '' },
      'start: [node server.js]',
      'health: /api/health',
      'writable: [.next/cache',
      'Copy .next/static',
      'jobs.js is missing',
      '.bin/prisma is missing',
      '!ota: 1'
    ],
    [
      { ...home, 'jobs.js': '', 'node_modules/.bin/prisma': '' },
      '.bin/next start --hostname 127.0.0.1]',
      'worker: { start: [node jobs.js]',
      '.bin/prisma migrate deploy',
      'health: /,'
    ],
    [{ ...home, '.next/server/middleware.js': '' }, 'tcp: http', '!--hostname'],
    [
      { ...home, '.next/required-server-files.json': '{ "config": { "basePath": "/a" } }' },
      'health: /a,'
    ],
    [{ 'apps/web/server.js': server }, 'node apps/web/server.js', 'apps/web/.next/cache'],
    [packageJson({ start: 'next start' }), 'npm run build'],
    [
      {
        ...packageJson({ start: 'nest start', 'start:prod': 'node dist/main' }),
        'dist/main.js': 'app.listen(process.env.PORT ?? 3000)'
      },
      'node dist/main',
      'proxy: hold'
    ],
    [{ '.output/nitro.json': '', '.output/server/index.mjs': '' }, 'node .output/server/index.mjs'],
    [
      { 'a.proto': '', 'greeter_server.js': "s.bindAsync('0.0.0.0:50051')" },
      ':50051',
      'port in PORT',
      'SIGTERM'
    ]
  ])
})

test('FastAPI, Flask and their workers', async (t) => {
  const main = { 'app/main.py': '\uFEFFapp = FastAPI()\r\n@app.get("/health")' }
  const vendor = { 'vendor/uvicorn-1.dist-info/a': '' }
  await check(t, [
    [
      { ...main, 'pyproject.toml': '[project]\nname = "chat"', '.venv/pyvenv.cfg': '' },
      'name: chat',
      'python3 -m uvicorn app.main:app --port ${PORT}',
      'health: /health',
      'Add uvicorn',
      'vendor ."',
      '/.venv to .otaignore'
    ],
    [
      { ...vendor, 'src/chat/api.py': 'def make():\n    api = FastAPI()' },
      'chat.api:make --factory',
      '{tree}/src:{tree}/vendor',
      '/openapi.json',
      '!pip install'
    ],
    [
      {
        ...main,
        ...vendor,
        Procfile:
          'web: uvicorn a:b --port $PORT\nworker: rq worker -u $URL\nrelease: alembic upgrade head'
      },
      '-m uvicorn a:b',
      '-m rq.cli worker',
      '-m alembic'
    ],
    [
      {
        'main.py': 'app = FastAPI()\napp.include_router(ops.router, prefix="/api")',
        'routers/ops.py': 'router = APIRouter(prefix="/v1")\n@router.get("/health")'
      },
      'health: /api/v1/health'
    ],
    [{ 'main.py': 'app = FastAPI()\napp.add_middleware(TrustedHostMiddleware)' }, 'tcp: http'],
    [{ ...main, 'app/db.py': 'url = "sqlite:///./a.db"' }, 'files: [a.db]', '!overlap'],
    [
      { ...main, 'app/jobs.py': 'class WorkerSettings:\n    functions = []' },
      'arq app.jobs.WorkerSettings',
      'job_completion_wait'
    ],
    [{ ...main, 'app/jobs.py': 'jobs = Celery()' }, 'celery -A app.jobs worker'],
    [
      { ...main, 'app/jobs.py': 'from rq import Queue\nQueue("mail", env["REDIS_URL"])' },
      'mail --url'
    ],
    [
      {
        'flaskr/__init__.py': 'def create_app():\n  app = Flask(a)\n  app.instance_path',
        'requirements.txt': 'gunicorn'
      },
      'flaskr:create_app()',
      'folders: [instance]'
    ]
  ])
})

test('the version in pyproject.toml is the label, unless a channel might refuse it', async (t) => {
  for (const [text, label] of [
    ['[project]\nversion = "1.2"', '1.2'],
    ['[tool.poetry]\nversion = "2.0rc1"', '2.0rc1'],
    ['[project]\nversion = "1.0.0-beta"', null],
    ['[project', null]
  ] as const) {
    const folder = await writeTree(await t.tmp(), { 'pyproject.toml': text })
    t.is(await new AppFolder(disk, folder).version(), label)
  }
})

test('Rails and Laravel run their jobs', async (t) => {
  const rails = {
    'bin/rails': '',
    'bin/jobs': '',
    'app/assets': null,
    'config/database.yml': 'a',
    'db/queue_schema.rb': '',
    'config/environments/production.rb': 'config.active_job.queue_adapter = :solid_queue'
  }
  await check(t, [
    [rails, 'start: [bin/jobs]', 'db:prepare', 'shutdown_timeout', 'assets:precompile'],
    [{ ...rails, 'config/puma.rb': 'plugin :solid_queue\n' }, '!bin/jobs'],
    [
      { ...rails, Procfile: 'web: ./bin/thrust ./bin/rails server' },
      'start: [./bin/rails server',
      'add "bin/jobs"'
    ],
    [
      {
        artisan: '',
        'config/queue.php': "'default' => env('QUEUE_CONNECTION', 'database'),",
        'routes/console.php': 'Schedule::job()'
      },
      'queue:work',
      'schedule:run'
    ],
    [
      { artisan: '', 'config/queue.php': "'default' => env('QUEUE_CONNECTION', 'sync')," },
      '!processes'
    ]
  ])
})

test('source code is never taken for data', async (t) => {
  await check(t, [
    [{ 'go.mod': '', 'main.go': '' }, './PROGRAM', 'go build'],
    [{ 'pom.xml': '', mvnw: { exec: '#!/bin/sh' } }, './PROGRAM', 'mvn package'],
    [{ README: '', 'src/a/b/c.py': '' }, './PROGRAM', 'No start command'],
    [{ README: '', 'src/a.ts': '' }, './PROGRAM'],
    [{ 'index.html': '', ...packageJson({ build: 'vite build' }) }, './PROGRAM', 'npm run build'],
    [{ 'index.html': '', 'downloads/a.py': 'app = Flask(a)' }, '!start'],
    [{ 'nginx.conf': '', 'html/a.html': '', 'html/a.js': '' }, '!start']
  ])
})

test('each queue gets the stop signal that lets its job finish', async (t) => {
  await check(t, [
    [{ Procfile: 'web: a\nworker: QUEUE=* bundle exec rake resque:work' }, 'SIGQUIT'],
    [{ Procfile: 'web: a\nworker: QUEUE=${A:-b} rake resque:work' }, 'SIGQUIT'],
    [{ Procfile: 'web: a\nworker: huey_consumer.py a.huey' }, 'SIGINT'],
    [{ Procfile: 'web: a\nworker: bundle exec shoryuken -R' }, 'SIGUSR1'],
    [{ Procfile: 'web: a\nworker: sidekiq -q shoryuken' }, '!SIG'],
    [
      { Procfile: 'worker: rake resque:work\nmail_worker: node a' },
      'SIGQUIT',
      '[node a], stop: { signal: SIGTERM'
    ]
  ])
})

test('the review warns of a wrong signal, and of a cache that releases share', (t) => {
  const resque = { start: ['bin/rake', 'resque:work'] }
  const cases: readonly (readonly [object, RegExp])[] = [
    [{ processes: { w: resque } }, /process w: Resque .* set stop.signal to "SIGQUIT"/],
    [{ processes: { w: resque }, env: { GRACEFUL_TERM: '1' } }, /^$/],
    [{ start: ['huey_consumer', 'a', '-g', 'TERM'] }, /^$/],
    [
      { processes: { w: { start: ['celery', 'worker'] } }, stop: { signal: 'SIGQUIT' } },
      /"SIGTERM"/
    ],
    [{ env: { APP_PACKAGES_CACHE: '{tmp}/a.php' } }, /remove APP_PACKAGES_CACHE/],
    [{ persist: { folders: ['tmp/cache'] } }, /to "writable"/]
  ]
  for (const [fields, warning] of cases) t.ok(warning.test(warningsOf(fields)), warning.source)
})
