/** Guesses how to run a Django project. */
import { filterAsync, type AppFolder } from './app-folder.ts'
import { guessOf, shellCommand, type Guess } from './guess.ts'

const address = '127.0.0.1:${PORT}'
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
    notes: [...base.notes, ...(await projectNotes(folder, settings, vendor))]
  }
  if (/backends\.(?:postgres|mysql|oracle)|dj_database_url|DATABASE_URL|env\.db\(/.test(settings)) {
    const note = 'Nodes do not migrate the database: run "manage.py migrate" before each release.'
    return { ...guess, data: 'remote', notes: [...guess.notes, note] }
  }
  const file = /BASE_DIR\s*[/,]\s*['"]([\w.-]+\.(?:sqlite3?|db))['"]/.exec(settings)?.[1]
  return file === undefined || module === null ? guess : withSqliteInState(guess, module, file)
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

async function projectNotes(
  folder: AppFolder,
  settings: string,
  vendor: string | null
): Promise<readonly string[]> {
  const notes = {
    'Nodes install no packages. Install them on each node, or run "pip install --target vendor -r requirements.txt" and ask for this suggestion again.':
      vendor === null,
    'Add the names of your site to ALLOWED_HOSTS.': /^ALLOWED_HOSTS = \[\]/m.test(settings),
    'List db.sqlite3 in .otaignore, or every node receives your local database.':
      await folder.has('db.sqlite3'),
    'The release folder is read-only: set MEDIA_ROOT to a path below OTA_STATE_DIR.':
      /^MEDIA_ROOT.*BASE_DIR/m.test(settings)
  }
  return Object.entries(notes).flatMap(([note, applies]) => (applies ? [note] : []))
}

/** The stock settings keep the database in the release folder, which is read-only and replaced. */
function withSqliteInState(guess: Guess, module: string, file: string): Guess {
  const isShell = guess.start[0] === 'sh' && guess.start[1] === '-c'
  const steps = [
    'echo "$NODE_SETTINGS" >"$TMPDIR/node_settings.py"',
    'python3 manage.py migrate --noinput',
    isShell ? guess.start[2] : `exec ${shellCommand(guess.start)}`
  ]
  const env = {
    ...guess.env,
    PYTHONPATH: [guess.env['PYTHONPATH'] ?? [], '{tmp}'].flat().join(':'),
    DJANGO_SETTINGS_MODULE: 'node_settings',
    NODE_SETTINGS: `from ${guess.env['DJANGO_SETTINGS_MODULE'] ?? module} import *; DATABASES['default']['NAME'] = '{state}/${file}'`
  }
  const note = `Each node keeps its own ${file} in its state folder, and migrates it at every start.`
  const start = ['sh', '-c', steps.join(' && ')]
  return { ...guess, start, env, data: 'state', notes: [...guess.notes, note] }
}
