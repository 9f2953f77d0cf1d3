// The suggestion for a framework is fit for production, and has no probe that a good app would fail.
import { cp, readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { fromText, toText } from '../../../../lib/core/base/bytes.ts'
import { decodeOtaJson } from '../../../../lib/core/records/ota-json/decode.ts'
import { suggestOtaJson } from '../../../../lib/publisher/suggest/suggest-ota-json.ts'
import { disk, writeTree, type TreeSpec } from '../../../support/core/artifact/trees.ts'
import { repoRoot } from '../../../support/paths.ts'
import { plainOtaJson } from '../../../../lib/core/artifact/plain-ota-json.ts'

async function suggest(t: TestContext, files: TreeSpec) {
  const { text, notes } = await suggestOtaJson(disk, await writeTree(await t.tmp(), files))
  decodeOtaJson(fromText(text))
  return { ...JSON.parse(toText(plainOtaJson(fromText(text)))), notes: notes.join(' ') }
}

const rails = (routes = '', production = ''): TreeSpec => ({
  'config/application.rb': 'class Application < Rails::Application',
  'config/routes.rb': routes,
  'config/environments/production.rb': production,
  'package.json': '{ "scripts": { "start": "webpack" } }'
})
const django = (settings: string, file = 'settings'): TreeSpec => ({
  'manage.py': "os.environ.setdefault('DJANGO_SETTINGS_MODULE', 'shop.settings')",
  'shop/wsgi.py': '',
  'shop/urls.py': "urlpatterns = [\n    path('up/', include(a)),\n    path('healthz/', b)]",
  [`shop/${file}.py`]: settings
})
const node = (source: string): TreeSpec => ({
  Procfile: 'web: npm start',
  'package.json': '{ "scripts": { "start": "node src/a.js" } }',
  'src/a.js': source
})

test("each example's ota.json is the suggestion", async (t) => {
  for (const name of [
    'rails-sidekiq',
    'django-celery',
    'laravel-queue',
    'node-bullmq',
    'fastapi-rq',
    'grpc'
  ]) {
    const folder = join(await t.tmp(), name)
    await cp(join(repoRoot, 'fixtures', 'examples', name), folder, { recursive: true })
    const text = await readFile(join(folder, 'ota.json'), 'utf8')
    await rm(join(folder, 'ota.json'))
    t.is((await suggestOtaJson(disk, folder)).text, text, name)
    await t.execution(() => decodeOtaJson(fromText(text)))
  }
})

test('the probe asks for the health route, with the headers that the app demands', async (t) => {
  const up = '  get "up" => "rails/health#show"'
  const cases: readonly (readonly [TreeSpec, string, object?])[] = [
    [rails(up, '  # config.force_ssl = true\n  # config.hosts = ["a.test"]'), '/up'],
    [rails(up, '  config.force_ssl = true'), '/up', { 'X-Forwarded-Proto': 'https' }],
    [rails(up, '  config.hosts = [\r\n    "a.test"]'), '/up', { Host: 'a.test' }],
    [django('ALLOWED_HOSTS = ["*"]'), '/healthz/'],
    [django('ALLOWED_HOSTS = [".a.test"]', 'settings/prod'), '/healthz/', { Host: 'a.test' }],
    [{ artisan: '', 'bootstrap/app.php': "        health: '/status'," }, '/status'],
    [node("app.get('/', a)\napp.get('/api/health', b)"), '/api/health']
  ]
  for (const [files, path, headers] of cases) {
    const { health } = await suggest(t, files)
    t.alike(health.probe, { http: `http:${path}`, ...(headers && { headers }) })
  }
})

test('only the port is probed if a request might be refused', async (t) => {
  const cases: readonly TreeSpec[] = [
    rails('  # get "up"\n  namespace :admin do\n    get "health"\n  end'),
    rails('  get "up"', '  config.hosts << ENV["HOST"]'),
    django('ALLOWED_HOSTS = os.environ["HOSTS"].split()'),
    django('if a:\n    ALLOWED_HOSTS = ["*"]\nelse:\n    ALLOWED_HOSTS = ["a.test"]'),
    django('ALLOWED_HOSTS = ["*"]\nSECURE_SSL_REDIRECT = True'),
    { artisan: '', 'bootstrap/app.php': "health: '/up',\n$middleware->trustHosts(at: $a)" },
    node("router.get('/health', a)\n// app.get('/health', a)"),
    { Procfile: 'web: ./server' }
  ]
  for (const files of cases) {
    const { health, listen, notes } = await suggest(t, files)
    t.alike([health.probe, listen[0].default], [{ tcp: 'http' }, '127.0.0.1:8080'])
    t.ok(notes.includes('answers with 200') && notes.includes('0.0.0.0'))
  }
})

test('an app without a web line gets no probe of a port, and a script listens on loopback', async (t) => {
  const worker = await suggest(t, { ...rails('  get "up"'), Procfile: 'worker: sidekiq' })
  t.absent(worker.listen ?? worker.health?.probe.http)
  t.is(worker.env.RAILS_ENV, 'production')
  const script = await suggest(t, { 'server.js': 'a.listen(process.env.PORT)' })
  t.is(script.listen[0].default, '127.0.0.1:8080')
})

test('production is selected, unless the Procfile chooses', async (t) => {
  const split = await suggest(t, django('', 'settings/production'))
  t.is(split.env.DJANGO_SETTINGS_MODULE, 'shop.settings.production')
  t.ok((await suggest(t, django('DEBUG = True'))).notes.includes('Set DEBUG to False'))
  const chosen = await suggest(t, { ...rails(), Procfile: 'web: RAILS_ENV=staging puma' })
  t.is(chosen.env.RAILS_ENV, 'staging')
})

test('two versions of "rails server" have different pid files', async (t) => {
  const option = '--pid tmp/pids/${PORT}.pid'
  for (const [Procfile, start] of [
    ['', `bin/rails server -b 127.0.0.1 -p \${PORT} ${option}`],
    ['web: bin/rails s -e $RAILS_ENV', `sh -c bin/rails s ${option} -e $RAILS_ENV`],
    ['web: bin/rails s -P a', 'bin/rails s -P a']
  ] as const)
    t.is((await suggest(t, { ...rails(), Procfile })).start.join(' '), start)
})

test('collectstatic gets a writable folder, wherever it is run', async (t) => {
  const collect = 'python manage.py collectstatic --no-input'
  const project = django("STATIC_ROOT = BASE_DIR / 'staticfiles'")
  for (const files of [
    { Procfile: `web: ${collect} && gunicorn shop.wsgi` },
    { Procfile: `web: gunicorn shop.wsgi\nrelease: ${collect}` },
    { Procfile: 'web: sh ./start.sh', 'start.sh': `${collect}\nexec gunicorn shop.wsgi` }
  ]) {
    t.alike((await suggest(t, { ...project, ...files })).writable, ['staticfiles'])
    const unknown = await suggest(t, { ...django('STATIC_ROOT = env("STATIC")'), ...files })
    t.ok(unknown.notes.includes('STATIC_ROOT under "writable"'))
  }
  t.absent((await suggest(t, { ...project, Procfile: 'web: gunicorn shop.wsgi' })).writable)
})

test('the SQLite database that Django falls back to persists', async (t) => {
  const sqlite = "DATABASES = {'default': {'NAME': BASE_DIR / 'db.sqlite3'}}"
  const remote = 'DATABASES = {"default": dj_database_url.config()}'
  for (const settings of [
    `if 'DYNO' in os.environ:\n    ${remote}\nelse:\n    ${sqlite}`,
    remote.replace('()', "(default='sqlite:///db.sqlite3')")
  ]) {
    const { persist, notes } = await suggest(t, django(settings))
    t.alike(persist, { files: ['db.sqlite3'] })
    t.ok(notes.includes('database server'))
  }
  t.absent((await suggest(t, { ...django(sqlite), ...django(remote, 'settings_prod') })).persist)
})

test('an SQLite database persists, and older nodes let only one version open it', async (t) => {
  const config = 'adapter: sqlite3\ndatabase: db/production.sqlite3'
  for (const [files, file] of [
    [{ ...rails(), 'config/database.yml': config }, 'db/production.sqlite3'],
    [{ artisan: '', 'database/database.sqlite': '' }, 'database/database.sqlite']
  ] as const) {
    const { persist, handover } = await suggest(t, files)
    t.alike([persist.files, handover.class], [[file], 'exclusive'])
  }
})

test("Laravel keeps Composer's list of packages, and starts without a buildpack", async (t) => {
  const { start, env, notes } = await suggest(t, {
    artisan: '',
    'bootstrap/cache/packages.php': '',
    Procfile: 'web: vendor/bin/heroku-php-apache2 public/'
  })
  t.alike(start.slice(0, 3), ['php', 'artisan', 'serve'])
  t.absent(env.APP_PACKAGES_CACHE)
  t.ok(/buildpack.*development server/.test(notes))
})
