/** Finds the program in a folder. */
import { basename, posix } from 'node:path'
import * as consumers from 'node:stream/consumers'
import { KIB } from '../../core/base/units.ts'
import { filterAsync, type AppFolder } from './app-folder.ts'
import { guessDjango } from './frameworks/django.ts'
import { guessLaravel } from './frameworks/laravel.ts'
import { guessNext } from './frameworks/next.ts'
import { withNodeProject } from './frameworks/node.ts'
import { guessPythonWeb } from './frameworks/python-web.ts'
import { withPythonProject } from './frameworks/python.ts'
import { guessRails } from './frameworks/rails.ts'
import { applicableNotes, guessOf, isLikelyHttp, webPort, type Guess, type Port } from './guess.ts'
import { withLocalPrograms } from './package-manager.ts'
import { guessFromProcfile } from './procfile.ts'

/** By the file that describes a project, how to build it. */
const builds: readonly (readonly [RegExp, string])[] = [
  [/^go\.mod$/, 'go build'],
  [/^Cargo\.toml$/, 'cargo build --release'],
  [/^pom\.xml$/, 'mvn package'],
  [/^build\.gradle(?:\.kts)?$/, 'gradle build'],
  [/^mix\.exs$/, 'mix release'],
  [/\.(?:[cf]sproj|sln)$/, 'dotnet publish'],
  [/^(?:Docker|Container)file$/, 'docker build']
]
const projectFile =
  /^(?:pyproject\.toml|requirements\.txt|Pipfile|Gemfile|composer\.json|deno\.jsonc?)$/
const serverSource =
  /\.(?:py|rb|ru|pl|php|go|rs|java|kts?|scala|clj|groovy|exs?|erl|gleam|[cf]s|swift|dart|hs|ml|zig|nim|cr|jl|lua|R|c|cc|cpp|[jt]sx|vue|svelte|jar|exe)$/
/** Beside a page, such a file is taken for a part of a site. */
const script = /^package\.json$|\.(?:[cm]?[jt]s|sh)$/

/** A site can offer source files for download, so only its top folder counts. */
async function hasSourceCode(folder: AppFolder): Promise<boolean> {
  const top = await folder.list()
  if (top.includes('index.html')) return top.some(isCode) || (await buildCommand(folder)) !== null
  const names = (await folder.sourceFiles()).map((path) => posix.basename(path))
  const scripts = names.some((name) => name.endsWith('.html')) ? top : names
  return top.includes('bin') || names.some(isCode) || scripts.some((name) => script.test(name))
}

/** What is missing in a folder in which no program was recognised. */
export async function missingProgramNote(folder: AppFolder): Promise<string> {
  const command = await buildCommand(folder)
  return command === null
    ? 'No start command was found. Replace "./PROGRAM" with the command that starts the app, or remove "start" to publish the files as data.'
    : `Nodes do not compile this project. Run "${command}" and release its output, or replace "./PROGRAM" with the command that starts the app.`
}

async function buildCommand(folder: AppFolder): Promise<string | null> {
  if ((await folder.packageJson()).scripts.has('build')) return 'npm run build'
  const names = await folder.list()
  return builds.find(([file]) => names.some((name) => file.test(name)))?.[1] ?? null
}

function isCode(name: string): boolean {
  return (
    projectFile.test(name) || serverSource.test(name) || builds.some(([file]) => file.test(name))
  )
}

const entryFiles = ['server', 'app', 'main', 'index'].flatMap((name) =>
  ['js', 'mjs', 'cjs', 'py'].map((extension) => `${name}.${extension}`)
)
/** The servers that Nuxt, SvelteKit and Astro build, each after a file that identifies the build. */
const builtServers = [
  ['.output/nitro.json', '.output/server/index.mjs'],
  ['nitro.json', 'server/index.mjs'],
  ['build/handler.js', 'build/index.js'],
  ['astro.config.mjs', 'dist/server/entry.mjs']
] as const
const buildWrappers = new Set(['mvnw', 'mvnw.cmd', 'gradlew', 'gradlew.bat', 'configure'])
/** Files that often have an executable bit without being programs. */
const notProgram = /\.(?:so(?:\.\d+)*|node|html?|md|txt)$/
/** What a script for Node has and one for a browser does not. */
const serverCode = /\brequire\(|['"]node:|\bprocess\.|\.listen\(/
/** The number that stands in for `PORT`, and not a radix, a backlog or part of an address. */
const portDefault =
  /\bPORT\b(?:['"]\s*,\s*(?:default\s*=\s*)?|['"\]!]*(?:,\s*10\s*)?\)*\s*(?:\|\||\?\?|or\b|:?[-=]|:)\s*)['"]?(\d{2,5})\b(?!\.\d)/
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
  const declared =
    (await guessDjango(folder, procfile)) ??
    (await guessRails(folder, procfile)) ??
    (await guessLaravel(folder, procfile)) ??
    (await guessNext(folder, procfile)) ??
    (await guessPythonWeb(folder, procfile))
  const found = declared ?? procfile ?? (await guessEntry(folder))
  if (found === null) return await detectProgram(folder, copied)
  const guess = declared ?? (await withPythonProject(folder, await withNodeProject(folder, found)))
  return await withLocalPrograms(folder, guess)
}

/** The script that `package.json` starts, or one with a usual name. */
async function guessEntry(folder: AppFolder): Promise<Guess | null> {
  const { scripts, main } = await folder.packageJson()
  // The "start" of NestJS compiles the sources first.
  const name = scripts.has('start:prod') ? 'start:prod' : 'start'
  const start = scripts.get(name) ?? ''
  if (start !== '') {
    const viaNpm = name === 'start' ? ['npm', name] : ['npm', 'run', name]
    const argv = /^node [\w ./=-]+$/.test(start) ? start.trim().split(/ +/) : viaNpm
    return await guessScript(folder, argv, start)
  }
  for (const [marker, server] of builtServers) {
    if (!(await folder.isFile(marker)) || !(await folder.isFile(server))) continue
    const env = { HOST: '127.0.0.1' }
    return guessOf(['node', server], { port: webPort, env })
  }
  const names = await folder.list()
  const servers = names.length === 1 ? names : names.filter((one) => /[_-]server\.\w+$/.test(one))
  const only = servers.length === 1 ? servers.filter((one) => /\.(?:[cm]?js|py)$/.test(one)) : []
  const [entry] = await filterAsync(
    [...(main === null ? [] : [main]), ...entryFiles, ...only],
    (path) => folder.isFile(path)
  )
  if (entry === undefined) return null
  if (entry.endsWith('.py')) return await guessScript(folder, ['python3', entry])
  const isPageScript = names.includes('index.html') && !serverCode.test(await folder.text(entry))
  return isPageScript ? null : await guessScript(folder, ['node', entry])
}

async function detectProgram(
  folder: AppFolder,
  copied: string | null
): Promise<Guess | 'data' | null> {
  const names = await folder.list()
  const programs = await filterAsync(
    [...names.filter((name) => !buildWrappers.has(name)), ...(await folder.list('bin'))],
    async (path) =>
      (await folder.isProgram(path)) ||
      (path !== copied && !notProgram.test(path) && (await folder.hasExecutableBit(path)))
  )
  const guess = (await guessJar(folder)) ?? (await guessProgram(folder, programs))
  if (guess !== null || (await hasSourceCode(folder))) return guess
  const hasFiles = (await filterAsync(names, (name) => folder.isFile(name))).length > 0
  return names.includes('index.html') || (hasFiles && programs.length === 0) ? 'data' : null
}

/** Reads the port from the script's source. `command` is what `npm start` runs. */
async function guessScript(
  folder: AppFolder,
  start: readonly string[],
  command = ''
): Promise<Guess> {
  const paths = [...start, ...command.split(/ +/), `${start.at(-1)}.js`]
  const source = [command, ...(await Promise.all(paths.map((path) => folder.text(path))))].join(
    '\n'
  )
  const port = portInSource(source)
  // A script that neither imports anything nor listens has nothing to ask about.
  const isPlain =
    port.tag === 'unknown' &&
    /^(?:node|python3)$/.test(start[0] ?? '') &&
    !/\b(?:import|require|listen|serve)\b/.test(source)
  const isGrpc = /\b(?:bindAsync|add_(?:in)?secure_port)\(/.test(source)
  const notes = applicableNotes({
    'The app stops for each upgrade, because its port is fixed. Let it listen on the port in PORT, and ask for this suggestion again.':
      port.tag === 'fixed',
    'Let the gRPC server finish its calls on SIGTERM, with tryShutdown() in Node or stop(grace) in Python.':
      isGrpc && !source.includes('SIGTERM')
  })
  return guessOf(start, isPlain ? { port: { tag: 'none' }, data: 'none' } : { port, notes })
}

function portInSource(source: string): Port {
  // Only a program that takes its port from the environment can run behind the proxy.
  if (/env[^\n]{0,16}\bPORT\b|\$\{?PORT\b|^(?:next start|react-router-serve)\s*$/m.test(source)) {
    const number = Number(portDefault.exec(source)?.[1] ?? 0) || null
    const isHttp = httpServer.test(source) || (!otherServer.test(source) && isLikelyHttp(number))
    return { tag: 'proxied', number, isHttp, isAssumed: !httpServer.test(source) }
  }
  const fixed = /(?:\.listen\(\s*|(?:bindAsync|secure_port)\(\s*['"][^'"\s]*:)(\d{2,5})\b/.exec(
    source
  )?.[1]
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
    port: webPort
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
