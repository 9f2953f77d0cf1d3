/** Suggests settings for a Django project. */
import { filterAsync, type AppFolder } from '../app-folder.ts'
import { applicableNotes, guessOf, webPort, type Guess } from '../guess.ts'
import { findHealthPath, healthCheck } from './health.ts'
import { findWorkers, listedPackages, readModules, withPackages } from './python.ts'
import { startsScheduler } from '../procfile-kinds.ts'
import { withWorkers, type Workers } from '../workers.ts'

const address = '127.0.0.1:${PORT}'
const migrate = ['python3', 'manage.py', 'migrate', '--noinput']
const mediaFolder = /^MEDIA_ROOT.*BASE_DIR\s*[/,]\s*['"](\w[\w-]*(?:\/\w[\w-]*)*)\/?['"]\)?\s*$/m
const staticFolder = new RegExp(mediaFolder.source.replace('MEDIA', 'STATIC'), 'm')
const remoteDatabase = /backends\.(?:postgres|mysql|oracle)|dj_database_url|DATABASE_URL|env\.db\(/
const sqliteFile =
  /(?:BASE_DIR\s*[/,]\s*['"]|sqlite:\/\/\/(?:\{BASE_DIR\}\/)?)([\w.-]+\.(?:sqlite3?|db))['"]/
const staticUrl = /^STATIC_URL\s*=\s*['"]\/?([\w-]+(?:\/[\w-]+)*)\/?['"]/m
/** A route with more indentation is in a nested list, which may give it a prefix. */
const topRoute = /^(?: {1,4}|urlpatterns *= *\[)path\( *r?['"]([^'"\n]*)['"],(?! *include)/gm
/** Arguments of each server for the project's package, in order of preference. */
const servers: Readonly<Record<string, (name: string) => readonly string[]>> = {
  gunicorn: (name) => ['--bind', address, `${name}.wsgi`],
  uvicorn: (name) => ['--port', '${PORT}', `${name}.asgi:application`],
  daphne: (name) => ['--port', '${PORT}', `${name}.asgi:application`],
  waitress: (name) => [`--listen=${address}`, `${name}.wsgi:application`]
}

/** By the installed app of a queue, the arguments of `manage.py` that start its worker. */
const queueApps: Readonly<Record<string, readonly string[]>> = {
  'huey.contrib.djhuey': ['run_huey'],
  django_rq: ['rqworker', 'default'],
  django_q: ['qcluster'],
  django_dramatiq: ['rundramatiq']
}

/** Returns null if the folder is not a Django project. Keeps the commands of its Procfile. */
export async function guessDjango(
  folder: AppFolder,
  procfile: Guess | null
): Promise<Guess | null> {
  const manage = await folder.text('manage.py')
  if (!/django/i.test(manage)) return null
  const module = /DJANGO_SETTINGS_MODULE['"]\s*,\s*['"]([\w.]+)/.exec(manage)?.[1] ?? null
  const [name = ''] = await filterAsync(
    [...(module?.split('.').slice(0, 1) ?? []), ...(await folder.list())],
    (path) => folder.isFile(`${path}/wsgi.py`)
  )
  const settings = await readSettings(folder, module)
  // The migration that is suggested must use the same database as the web process.
  const chosen = { ...procfile?.env, ...procfile?.startEnv }['DJANGO_SETTINGS_MODULE']
  const production = chosen ?? (await productionModule(folder, name))
  const server = procfile ?? (await guessServer(folder, name))
  const base = await withPackages(folder, withWorkers(server, await workersOf(folder, settings)))
  const guess: Guess = {
    ...base,
    env: {
      ...(production !== null && { DJANGO_SETTINGS_MODULE: production }),
      ...base.env
    },
    ...(await findHealthCheck(folder, name, production ?? module, settings)),
    assets: staticFiles(settings),
    notes: [...base.notes, ...projectNotes(settings, production)]
  }
  const own = production === null ? '' : await folder.text(`${production.replaceAll('.', '/')}.py`)
  return withData(await withStaticRoot(folder, guess, settings), settings, own)
}

/** Many projects have separate settings for production, which `manage.py` does not choose. */
async function productionModule(folder: AppFolder, name: string): Promise<string | null> {
  const usual = ['settings/production', 'settings/prod', 'settings_production', 'settings_prod']
  const [path] = await filterAsync(usual, (one) => folder.isFile(`${name}/${one}.py`))
  return name === '' || path === undefined ? null : `${name}.${path.replace('/', '.')}`
}

/** `settings` includes those of other environments, so the allowed hosts are read from `module`. */
async function findHealthCheck(
  folder: AppFolder,
  name: string,
  module: string | null,
  settings: string
): Promise<Pick<Guess, 'health'>> {
  const own = await folder.text(`${module?.replaceAll('.', '/') ?? 'settings'}.py`)
  const [first, ...later] = own.split(/^ *ALLOWED_HOSTS *=/m).slice(1)
  const https = /^ *SECURE_SSL_REDIRECT *=(?! *False)/m.test(settings)
  if (later.length > 0 || (https && !settings.includes('HTTP_X_FORWARDED_PROTO'))) return {}
  const path = findHealthPath(await folder.text(`${name}/urls.py`), topRoute)
  return healthCheck(path, { hosts: first ?? '', https })
}

/** Where `collectstatic` puts its files. */
function staticFiles(settings: string): Readonly<Record<string, string>> {
  const [url, folder] = [staticUrl, staticFolder].map((form) => form.exec(settings)?.[1])
  return url === undefined || folder === undefined ? {} : { [`/${url}`]: folder }
}

/** `collectstatic` writes into the release folder, which is read-only. */
async function withStaticRoot(folder: AppFolder, guess: Guess, settings: string): Promise<Guess> {
  const words = [...guess.start, ...(guess.release ?? [])].flatMap((word) => word.split(/\s+/))
  const scripts = words.filter((word) => /^[\w./-]+$/.test(word) && !word.endsWith('.py'))
  const texts = await Promise.all(scripts.map((path) => folder.text(path.replace(/^\.\//, ''))))
  if (![...words, ...texts].some((text) => text.includes('collectstatic'))) return guess
  const root = staticFolder.exec(settings)?.[1]
  if (root !== undefined) return { ...guess, writable: [root] }
  const note = 'collectstatic needs to write: list the folder of STATIC_ROOT under "writable".'
  return { ...guess, notes: [...guess.notes, note] }
}

/**
 * The stock settings keep uploads and an SQLite database beside `manage.py`. Others fall back to
 * SQLite, unless they have a module for `production` that does not.
 */
function withData(guess: Guess, settings: string, production: string): Guess {
  const media = mediaFolder.exec(settings)?.[1]
  const folders = media === undefined ? {} : { folders: [media] }
  const notes =
    media === undefined ? guess.notes : [...guess.notes, `Each node keeps its own ${media} folder.`]
  const known = {
    ...guess,
    notes,
    ...(media !== undefined && { persist: folders, sharedFolders: [media] })
  }
  const release = guess.release ?? migrate
  const mayBeRemote = remoteDatabase.test(settings)
  const file = sqliteFile.exec(remoteDatabase.test(production) ? production : settings)?.[1]
  if (file === undefined) return mayBeRemote ? { ...known, release, data: 'remote' } : known
  const persist = { ...folders, files: [file] }
  const note = mayBeRemote
    ? `Each node keeps its own ${file}. If your nodes use a database server instead, remove that file from "persist".`
    : `Each node keeps its own ${file}.`
  return { ...known, release, persist, data: 'folder', notes: [...notes, note] }
}

/** The settings module and its siblings, if the settings are a package. Without comments. */
async function readSettings(folder: AppFolder, module: string | null): Promise<string> {
  if (module === null) return ''
  const path = module.replaceAll('.', '/')
  const siblings = await folder.list(path.replace(/(?<=\/settings)\/\w+$/, ''))
  const texts = await Promise.all([`${path}.py`, ...siblings].map((file) => folder.text(file)))
  return texts.join('\n').replaceAll(/^\s*#.*$/gm, '')
}

async function workersOf(folder: AppFolder, settings: string): Promise<Workers> {
  const words = new Set(settings.split(/['"]/))
  const [, args] = Object.entries(queueApps).find(([app]) => words.has(app)) ?? []
  if (args === undefined) return findWorkers(await readModules(folder))
  const start = ['python3', 'manage.py', ...args]
  return { worker: { start, ...(startsScheduler(start.join(' ')) && { servers: 'one' }) } }
}

async function guessServer(folder: AppFolder, name: string): Promise<Guess> {
  const listed = await listedPackages(folder)
  for (const [server, args] of Object.entries(servers)) {
    if (name !== '' && new RegExp(`\\b${server}\\b`, 'i').test(listed)) {
      return guessOf(['python3', '-m', server, ...args(name)], { port: webPort })
    }
  }
  return guessOf(['python3', 'manage.py', 'runserver', '--noreload', address], {
    port: webPort,
    notes: ["This is Django's development server. Add gunicorn to requirements.txt for production."]
  })
}

function projectNotes(settings: string, production: string | null): readonly string[] {
  return applicableNotes({
    'Set DEBUG to False for production.': production === null && /^DEBUG = True/m.test(settings),
    'Add the names of your site to ALLOWED_HOSTS.': /^ALLOWED_HOSTS = \[\]/m.test(settings),
    'The release folder is read-only: list the folder of MEDIA_ROOT under "persist".':
      /^MEDIA_ROOT.*BASE_DIR/m.test(settings) && !mediaFolder.test(settings)
  })
}
