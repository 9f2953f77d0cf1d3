/** Guesses how to run a Django project. */
import { filterAsync, type AppFolder } from './app-folder.ts'
import { guessOf, type Guess } from './guess.ts'

const address = '127.0.0.1:${PORT}'
const migrate = ['python3', 'manage.py', 'migrate', '--noinput']
const mediaFolder = /^MEDIA_ROOT.*BASE_DIR\s*[/,]\s*['"](\w[\w-]*(?:\/\w[\w-]*)*)\/?['"]\)?\s*$/m
const staticFolder = new RegExp(mediaFolder.source.replace('MEDIA', 'STATIC'), 'm')
const staticUrl = /^STATIC_URL\s*=\s*['"]\/?([\w-]+(?:\/[\w-]+)*)\/?['"]/m
const dependencyFiles = ['requirements.txt', 'pyproject.toml', 'Pipfile']
/** Arguments of each server for the project's package, in order of preference. */
const servers: Readonly<Record<string, (name: string) => readonly string[]>> = {
  gunicorn: (name) => ['--bind', address, `${name}.wsgi`],
  uvicorn: (name) => ['--port', '${PORT}', `${name}.asgi:application`],
  daphne: (name) => ['--port', '${PORT}', `${name}.asgi:application`],
  waitress: (name) => [`--listen=${address}`, `${name}.wsgi:application`]
}

/** Null for another kind of app. Keeps the command of the project's Procfile, if it has one. */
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
  const [vendor = null] = await filterAsync(await folder.list(), (path) =>
    folder.isFile(`${path}/django/__init__.py`)
  )
  const base = procfile ?? (await guessServer(folder, name, vendor))
  const [program = '', ...args] = base.start
  const guess: Guess = {
    ...base,
    // The scripts of vendored packages are not on PATH.
    start:
      vendor !== null && Object.hasOwn(servers, program)
        ? ['python3', '-m', program, ...args]
        : base.start,
    env: { ...(vendor !== null && { PYTHONPATH: `{tree}/${vendor}` }), ...base.env },
    assets: staticFiles(settings),
    notes: [...base.notes, ...projectNotes(settings, vendor)]
  }
  return withData(guess, settings)
}

/** Where `collectstatic` puts its files. */
function staticFiles(settings: string): Readonly<Record<string, string>> {
  const [url, folder] = [staticUrl, staticFolder].map((form) => form.exec(settings)?.[1])
  return url === undefined || folder === undefined ? {} : { [`/${url}`]: folder }
}

/** The stock settings keep uploads and an SQLite database beside `manage.py`. */
function withData(guess: Guess, settings: string): Guess {
  const media = mediaFolder.exec(settings)?.[1]
  const folders = media === undefined ? {} : { folders: [media] }
  const notes =
    media === undefined ? guess.notes : [...guess.notes, `Each node keeps its own ${media} folder.`]
  const known = { ...guess, notes, ...(media !== undefined && { persist: folders }) }
  const release = guess.release ?? migrate
  if (/backends\.(?:postgres|mysql|oracle)|dj_database_url|DATABASE_URL|env\.db\(/.test(settings)) {
    return { ...known, release, data: 'remote' }
  }
  const file = /BASE_DIR\s*[/,]\s*['"]([\w.-]+\.(?:sqlite3?|db))['"]/.exec(settings)?.[1]
  if (file === undefined) return known
  const persist = { ...folders, files: [file] }
  const note = `Each node keeps its own ${file}.`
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

async function guessServer(folder: AppFolder, name: string, vendor: string | null): Promise<Guess> {
  const files = [...dependencyFiles, ...(await folder.list('requirements'))]
  const texts = await Promise.all(files.map((file) => folder.text(file)))
  const listed = [...texts, ...(vendor === null ? [] : await folder.list(vendor))]
    .join('\n')
    .replaceAll(/#.*/g, '')
  const port = { tag: 'proxied', number: null, isHttp: true } as const
  for (const [server, args] of Object.entries(servers)) {
    if (name !== '' && new RegExp(`\\b${server}\\b`, 'i').test(listed)) {
      return guessOf(['python3', '-m', server, ...args(name)], { port })
    }
  }
  return guessOf(['python3', 'manage.py', 'runserver', '--noreload', address], {
    port,
    notes: ["This is Django's development server. Add gunicorn to requirements.txt for production."]
  })
}

function projectNotes(settings: string, vendor: string | null): readonly string[] {
  const notes = {
    'Nodes install no packages. Install them on each node, or run "pip install --target vendor -r requirements.txt" and ask for this suggestion again.':
      vendor === null,
    'Add the names of your site to ALLOWED_HOSTS.': /^ALLOWED_HOSTS = \[\]/m.test(settings),
    'The release folder is read-only: list the folder of MEDIA_ROOT under "persist".':
      /^MEDIA_ROOT.*BASE_DIR/m.test(settings) && !mediaFolder.test(settings)
  }
  return Object.entries(notes).flatMap(([note, applies]) => (applies ? [note] : []))
}
