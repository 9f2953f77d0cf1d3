/** Finds the program in a folder. */
import { basename } from 'node:path'
import * as consumers from 'node:stream/consumers'
import { KIB } from '../../core/base/units.ts'
import { filterAsync, type AppFolder } from './app-folder.ts'
import { guessOf, isLikelyHttp, type Guess, type Port } from './guess.ts'
import { guessFromProcfile } from './procfile.ts'

const entryFiles = ['server', 'app', 'main', 'index'].flatMap((name) =>
  ['js', 'mjs', 'cjs', 'py'].map((extension) => `${name}.${extension}`)
)
const programFile = /^(?:bin|package\.json)$|\.(?:[cm]?[jt]s|py|sh|rb|pl|php|jar|exe)$/
/** Files that often have an executable bit without being programs. */
const notProgram = /\.(?:so(?:\.\d+)*|node|html?|md|txt)$/
/** What a script for Node has and one for a browser does not. */
const serverCode = /\brequire\(|['"]node:|\bprocess\.|\.listen\(/
/** Signs of a plain HTTP server, and of one for TLS or another protocol, in a script. */
const httpServer = /\bhttp['")]*\.createServer\(|\bHTTPServer\(/
const otherServer =
  /\b(?:net|tls|https|http2)['")]*\.create\w*Server\(|\bcreate\w*Server\b[^\n]{0,60}['"](?:node:)?(?:net|tls|https|http2)['"]|\bsocket\.(?:socket|create_server)\(|\b(?:socketserver|start_server|grpc)\b/

/**
 * Returns `data` for a folder without a program, and null if no program was recognised. `copied`
 * names a file that got its executable bit only by being copied into the folder.
 */
export async function detectApp(
  folder: AppFolder,
  copied: string | null
): Promise<Guess | 'data' | null> {
  const procfile = guessFromProcfile(await folder.text('Procfile'))
  const declared = (await guessDjango(folder, procfile)) ?? procfile
  if (declared !== null) return await withLocalProgram(folder, declared)
  const { start, main } = await folder.packageJson()
  if (start !== null) {
    const argv = /^node [\w ./=-]+$/.test(start) ? start.trim().split(/ +/) : ['npm', 'start']
    return await guessScript(folder, argv, start)
  }
  const names = await folder.list()
  const isSite = names.includes('index.html')
  const scripts = names.length === 1 ? names.filter((name) => /\.(?:[cm]?js|py)$/.test(name)) : []
  const [entry] = await filterAsync(
    [...(main === null ? [] : [main]), ...entryFiles, ...scripts],
    (path) => folder.isFile(path)
  )
  if (entry?.endsWith('.py') === true) return await guessScript(folder, ['python3', entry])
  if (entry !== undefined) {
    const isPageScript = isSite && !serverCode.test(await folder.text(entry))
    return isPageScript ? 'data' : await guessScript(folder, ['node', entry])
  }
  const programs = await filterAsync(
    [...names, ...(await folder.list('bin'))],
    async (path) =>
      (await folder.isProgram(path)) ||
      (path !== copied && !notProgram.test(path) && (await folder.hasExecutableBit(path)))
  )
  const guess = (await guessJar(folder)) ?? (await guessProgram(folder, programs))
  if (guess !== null || isSite) return guess ?? 'data'
  const hasFiles = (await filterAsync(names, (name) => folder.isFile(name))).length > 0
  const hasCode = programs.length > 0 || names.some((name) => programFile.test(name))
  return hasFiles && !hasCode ? 'data' : null
}

/** Hosting platforms put `node_modules/.bin` on the PATH, and nodes do not. */
async function withLocalProgram(folder: AppFolder, guess: Guess): Promise<Guess> {
  const resolve = async ([program = '', ...args]: readonly string[]): Promise<string[]> => {
    const local = `./node_modules/.bin/${program}`
    return [(await folder.has(local)) ? local : program, ...args]
  }
  const release = guess.release && { release: await resolve(guess.release) }
  const processes = await mapProcesses(guess, resolve)
  return { ...guess, start: await resolve(guess.start), ...release, ...processes }
}

async function mapProcesses(
  { processes }: Guess,
  map: (start: readonly string[]) => Promise<readonly string[]>
): Promise<Pick<Guess, 'processes'>> {
  if (processes === undefined) return {}
  const entries = Object.entries(processes).map(
    async ([name, one]) => [name, { ...one, start: await map(one.start) }] as const
  )
  return { processes: Object.fromEntries(await Promise.all(entries)) }
}

/** Reads the port from the script's source. `command` is what `npm start` runs. */
async function guessScript(
  folder: AppFolder,
  start: readonly string[],
  command = ''
): Promise<Guess> {
  const paths = [...start, ...command.split(/ +/)]
  const source = [command, ...(await Promise.all(paths.map((path) => folder.text(path))))].join(
    '\n'
  )
  const port = portInSource(source)
  // A script that neither imports anything nor listens has nothing to ask about.
  const isPlain =
    port.tag === 'unknown' &&
    /^(?:node|python3)$/.test(start[0] ?? '') &&
    !/\b(?:import|require|listen|serve)\b/.test(source)
  return guessOf(start, isPlain ? { port: { tag: 'none' }, data: 'none' } : { port })
}

function portInSource(source: string): Port {
  // Only a program that takes its port from the environment can run behind the proxy.
  if (/env[^\n]{0,16}\bPORT\b|\$\{?PORT\b|^(?:next start|react-router-serve)\s*$/m.test(source)) {
    const number = Number(/\bPORT\b[^\n\d;]{1,12}(\d{2,5})\b/.exec(source)?.[1] ?? 0) || null
    const isHttp = httpServer.test(source) || (!otherServer.test(source) && isLikelyHttp(number))
    return { tag: 'proxied', number, isHttp, isAssumed: !httpServer.test(source) }
  }
  const fixed = /\.listen\(\s*(\d{2,5})\b/.exec(source)?.[1]
  return fixed === undefined ? { tag: 'unknown' } : { tag: 'fixed', number: Number(fixed) }
}

/** The only program at the top or in `bin`, or the one with a usual name. */
async function guessProgram(folder: AppFolder, all: readonly string[]): Promise<Guess | null> {
  const usual = [basename(folder.path), 'start', 'run', 'server', 'app']
  const named = all.filter((path) => usual.includes(basename(path, '.sh')))
  const compiled = await filterAsync(
    all,
    async (path) => !(await folder.text(path)).startsWith('#!')
  )
  const [path] = [all, named, compiled].find((found) => found.length === 1) ?? []
  if (path === undefined) return null
  const notes = (await folder.hasExecutableBit(path)) ? [] : [`Run chmod +x on ${path}.`]
  const guess = compiled.includes(path)
    ? guessOf([`./${path}`])
    : await guessScript(folder, [`./${path}`])
  return { ...guess, isSingleFile: compiled.includes(path), notes }
}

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

/** The module behind the script of each queue library. */
const workers: Readonly<Record<string, string>> = {
  celery: 'celery',
  dramatiq: 'dramatiq',
  rq: 'rq.cli'
}

/** Null for another kind of app. Keeps the command of the project's Procfile, if it has one. */
async function guessDjango(folder: AppFolder, procfile: Guess | null): Promise<Guess | null> {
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
  // The scripts of vendored packages are not on PATH.
  const asModule = async ([program = '', ...args]: readonly string[]): Promise<string[]> => {
    const isVendored =
      vendor !== null && (Object.hasOwn(servers, program) || Object.hasOwn(workers, program))
    return isVendored ? ['python3', '-m', workers[program] ?? program, ...args] : [program, ...args]
  }
  const guess: Guess = {
    ...base,
    start: await asModule(base.start),
    ...(await mapProcesses(base, asModule)),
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

/** The top of a release, and where Maven and Gradle put their output. */
const jarFolders = ['', 'target', 'build/libs']
const manifestBytesMax = 1_024 * KIB
/** Frameworks by their trace in the manifest, with the property that sets their port. */
const frameworks = [
  [/^Spring-Boot-|org\.springframework\.boot/m, 'server.port'],
  [/^Main-Class: io\.quarkus/m, 'quarkus.http.port']
] as const

/** Null unless there is one jar, or one with a main class. */
async function guessJar(folder: AppFolder): Promise<Guess | null> {
  const paths = (await Promise.all(jarFolders.map((name) => folder.list(name))))
    .flat()
    .filter((path) => /\.[jw]ar$/.test(path) && !/(?:^|\/)original-/.test(path))
  const jars = await Promise.all(
    paths.map(async (path) => ({ path, manifest: await readManifest(`${folder.path}/${path}`) }))
  )
  const runnable = jars.filter(({ manifest }) => /^Main-Class:/m.test(manifest))
  const [jar, ...others] = runnable.length > 0 ? runnable : jars
  if (jar === undefined || others.length > 0) return null
  const notes = ['Each node needs "java" on its PATH.']
  if (runnable.length === 0) notes.push(`${jar.path} names no Main-Class: start it with -cp.`)
  const property = frameworks.find(([trace]) => trace.test(jar.manifest))?.[1]
  const known = { notes, isSingleFile: true }
  if (property === undefined) return guessOf(['java', '-jar', jar.path], known)
  return guessOf(['java', `-D${property}=\${PORT}`, '-jar', jar.path], {
    ...known,
    port: { tag: 'proxied', number: null, isHttp: true }
  })
}

/** Empty if the file is not a jar with a manifest. */
async function readManifest(path: string): Promise<string> {
  const { default: yauzl } = await import('yauzl')
  try {
    const zip = await yauzl.openPromise(path, { autoClose: false })
    try {
      for await (const entry of zip.eachEntry()) {
        if (entry.fileName !== 'META-INF/MANIFEST.MF') continue
        if (entry.uncompressedSize > manifestBytesMax) break
        return await consumers.text(await zip.openReadStreamPromise(entry))
      }
      return ''
    } finally {
      zip.close()
    }
  } catch (error) {
    // The suggestion then says that the jar has no main class.
    if (error instanceof Error) return ''
    throw error
  }
}
