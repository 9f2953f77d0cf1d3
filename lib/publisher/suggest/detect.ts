/** Finds the program in a folder. */
import { basename } from 'node:path'
import { filterAsync, type AppFolder } from './app-folder.ts'
import { guessDjango } from './django.ts'
import { guessOf, type Guess, type Port } from './guess.ts'
import { guessJar } from './jar.ts'
import { guessFromProcfile } from './procfile.ts'

const entryFiles = ['server', 'app', 'main', 'index'].flatMap((name) =>
  ['js', 'mjs', 'cjs', 'py'].map((extension) => `${name}.${extension}`)
)
const programFile = /^(?:bin|package\.json)$|\.(?:[cm]?[jt]s|py|sh|rb|pl|php|jar|exe)$/
/** Files that often have an executable bit without being programs. */
const notProgram = /\.(?:so(?:\.\d+)*|node|html?|md|txt)$/
/** What a script for Node has and one for a browser does not. */
const serverCode = /\brequire\(|['"]node:|\bprocess\.|\.listen\(/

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
  return { ...guess, start: await resolve(guess.start), ...release }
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
    const number = /\bPORT\b[^\n\d;]{1,12}(\d{2,5})\b/.exec(source)?.[1]
    return { tag: 'proxied', number: number === undefined ? null : Number(number), isHttp: false }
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
