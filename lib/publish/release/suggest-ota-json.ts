/** Guesses an `ota.json` from the files of an app. */
import { basename } from 'node:path'
import { toText } from '../../base/bytes.ts'
import type { Disk } from '../../base/ports.ts'
import { MIB } from '../../base/units.ts'

const ENTRY_FILES = ['server', 'app', 'main', 'index'].flatMap((name) =>
  ['js', 'mjs', 'cjs', 'py'].map((extension) => `${name}.${extension}`)
)
const PROGRAM_FILE = /^(?:bin|package\.json)$|\.(?:[cm]?[jt]s|py|sh|rb|pl|php|jar|exe)$/
/** What a script for Node has and one for a browser does not. */
const SERVER_CODE = /\brequire\(|['"]node:|\bprocess\.|\.listen\(/
const SOURCE_BYTES_MAX = 4 * MIB

export interface SuggestedOtaJson {
  readonly text: string
  /** False if `start` is only an example, because no program was recognised. */
  readonly isComplete: boolean
  /** The suggestion is a data release, without `start`. */
  readonly isData: boolean
}

/** Leaves out `$schema`, which nodes reject. */
export async function suggestOtaJson(disk: Disk, folder: string): Promise<SuggestedOtaJson> {
  const manifest = await readPackageJson(disk, folder)
  const start = await findStart(disk, folder, manifest)
  const name = (manifest.name ?? basename(folder))
    .toLowerCase()
    .replace(/^@.*\//, '')
    .replaceAll(/[^a-z0-9.-]+/g, '-')
    .replace(/^[.-]+/, '')
    .slice(0, 32)
  const sources = await Promise.all(
    (start ?? []).map((path) => readSource(disk, `${folder}/${path}`))
  )
  // Only a program that takes its port from the environment can run behind the proxy.
  const service = sources.some((source) => /env[^\n]{0,16}\bPORT\b|\$\{?PORT\b/.test(source)) && {
    listen: [{ name: 'http', default: '0.0.0.0:8080' }],
    handover: { class: 'overlap', proxy: 'bytes' }
  }
  const isData = manifest.start === null && (await holdsData(disk, folder, start, sources))
  const program = { start: start ?? ['./PROGRAM'], ...service, state: { class: 'none' } }
  const fields = { ota: 1, name: name || 'app', ...(isData ? {} : program) }
  const lines = Object.entries(fields).map(
    ([key, value]) =>
      `  "${key}": ${JSON.stringify(value, null, 1)
        .replaceAll(/(?<=\[)\n *|\n *(?=\])/g, '')
        .replaceAll(/\n */g, ' ')}`
  )
  return { text: `{\n${lines.join(',\n')}\n}\n`, isComplete: isData || start !== null, isData }
}

/** Whether the folder is a static site, or has files of which none looks like a program. */
async function holdsData(
  disk: Disk,
  folder: string,
  start: readonly string[] | null,
  sources: readonly string[]
): Promise<boolean> {
  const names = await disk.list(folder)
  if (names.includes('index.html')) {
    const isPageScript = start?.[0] === 'node' && !sources.some((text) => SERVER_CODE.test(text))
    return start === null || isPageScript
  }
  if (start !== null || names.some((name) => PROGRAM_FILE.test(name))) return false
  const stats = await Promise.all(names.map((name) => disk.stat(`${folder}/${name}`)))
  const modes = stats.flatMap((stat) => (stat?.type === 'file' ? [stat.mode] : []))
  return modes.length > 0 && modes.every((mode) => (mode & 0o100) === 0)
}

type PackageJson = Readonly<Record<'name' | 'version' | 'main' | 'start', string | null>>

/** A missing or invalid file has no values. */
export async function readPackageJson(disk: Disk, folder: string): Promise<PackageJson> {
  let value: unknown = null
  try {
    value = JSON.parse((await readSource(disk, `${folder}/package.json`)).trim())
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error
  }
  const at = (...path: readonly string[]): string | null => {
    const found = path.reduce<unknown>((item, key) => Reflect.get(Object(item), key), value)
    return typeof found === 'string' ? found : null
  }
  return {
    name: at('name'),
    version: at('version'),
    main: at('main'),
    start: at('scripts', 'start')
  }
}

async function findStart(
  disk: Disk,
  folder: string,
  { start, main }: PackageJson
): Promise<readonly string[] | null> {
  if (start !== null)
    return /^node [\w ./=-]+$/.test(start) ? start.trim().split(/ +/) : ['npm', 'start']
  for (const file of main === null ? ENTRY_FILES : [main, ...ENTRY_FILES]) {
    if ((await disk.stat(`${folder}/${file}`))?.type === 'file')
      return [file.endsWith('.py') ? 'python3' : 'node', file]
  }
  const programs: string[] = []
  for (const file of await disk.list(folder)) {
    const stat = await disk.stat(`${folder}/${file}`)
    if (stat?.type === 'file' && (stat.mode & 0o100) !== 0) programs.push(`./${file}`)
  }
  return programs.length === 1 ? programs : null
}

async function readSource(disk: Disk, path: string): Promise<string> {
  const stat = await disk.stat(path)
  const bytes =
    stat?.type === 'file' && stat.size <= SOURCE_BYTES_MAX ? await disk.read(path) : null
  return bytes === null ? '' : toText(bytes)
}
