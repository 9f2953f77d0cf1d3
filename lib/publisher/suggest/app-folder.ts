/** Reads the files from which an `ota.json` is guessed. */
import { looksExecutable, magicBytes } from '../../core/artifact/portable-attributes.ts'
import type { Disk } from '../../core/base/ports.ts'
import { MIB } from '../../core/base/units.ts'
import { decodeText } from '../../core/base/user-text.ts'

const sourceBytesMax = 4 * MIB
const sourceFilesMax = 5_000
const notSource = /(?:^|\/)(?:\.[^/]*|node_modules|vendor|__pycache__|tests?)$/
const installedPackage = /\.dist-info$|\/pyvenv\.cfg$/

export interface PackageJson extends Readonly<
  Record<'name' | 'version' | 'main' | 'start', string | null>
> {
  readonly scripts: ReadonlyMap<string, string>
  readonly dependencies: readonly string[]
}

/** Paths are relative to the folder. */
export class AppFolder {
  readonly path: string
  readonly #disk: Disk

  constructor(disk: Disk, path: string) {
    this.#disk = disk
    this.path = path
  }

  async has(path: string): Promise<boolean> {
    return (await this.#disk.stat(`${this.path}/${path}`)) !== null
  }

  async isFile(path: string): Promise<boolean> {
    return (await this.#disk.stat(`${this.path}/${path}`))?.type === 'file'
  }

  async isFolder(path: string): Promise<boolean> {
    return (await this.#disk.stat(`${this.path}/${path}`))?.type === 'folder'
  }

  /** The paths of a folder's entries. */
  async list(folder = ''): Promise<readonly string[]> {
    const names = await this.#disk.list(`${this.path}/${folder}`)
    return folder === '' ? names : names.map((name) => `${folder}/${name}`)
  }

  /** Empty for a missing or very large file. */
  async text(path: string): Promise<string> {
    const stat = await this.#disk.stat(`${this.path}/${path}`)
    const isSmall = stat?.type === 'file' && stat.size <= sourceBytesMax
    const bytes = isSmall ? await this.#disk.read(`${this.path}/${path}`) : null
    return bytes === null ? '' : decodeText(bytes)
  }

  /** Judges by content: a downloaded program often lacks its executable bit. */
  async isProgram(path: string): Promise<boolean> {
    if (!(await this.isFile(path))) return false
    return looksExecutable(path, await this.#disk.readAt(`${this.path}/${path}`, 0, magicBytes))
  }

  async hasExecutableBit(path: string): Promise<boolean> {
    const stat = await this.#disk.stat(`${this.path}/${path}`)
    return stat?.type === 'file' && (stat.mode & 0o100) !== 0
  }

  /** The project's own files, the topmost first. Leaves out packages, tests and hidden folders. */
  async sourceFiles(top = ''): Promise<readonly string[]> {
    const files: string[] = []
    const folders = [top]
    for (const folder of folders) {
      const paths = await this.list(folder)
      if (files.length > sourceFilesMax) break
      if (folder !== top && paths.some((path) => installedPackage.test(path))) continue
      for (const path of paths.filter((one) => !notSource.test(one))) {
        const list = (await this.isFolder(path)) ? folders : files
        list.push(path)
      }
    }
    return files
  }

  /** The value at `keys` in a JSON file; undefined if the file is missing or invalid. */
  async json(path: string, ...keys: readonly string[]): Promise<unknown> {
    try {
      return valueAt(JSON.parse(await this.text(path)), ...keys)
    } catch (error) {
      if (!(error instanceof SyntaxError)) throw error
      return undefined
    }
  }

  /** A missing or invalid file has no values. */
  async packageJson(): Promise<PackageJson> {
    const value = await this.json('package.json')
    const at = (...keys: readonly string[]): string | null => textAt(value, ...keys)
    const keysOf = (key: string): readonly string[] => Object.keys(valueAt(value, key) ?? {})
    return {
      name: at('name'),
      version: at('version'),
      main: at('main'),
      start: at('scripts', 'start'),
      scripts: new Map(keysOf('scripts').map((name) => [name, at('scripts', name) ?? ''])),
      dependencies: keysOf('dependencies')
    }
  }

  /** From `pyproject.toml`, only a version that every channel accepts as a label. */
  async version(): Promise<string | null> {
    const { version } = await this.packageJson()
    return version ?? /^\d[\w.+!]{0,31}$/.exec((await this.pyproject()).version ?? '')?.[0] ?? null
  }

  /** A missing or invalid file has no values. */
  async pyproject(): Promise<Pick<PackageJson, 'name' | 'version'>> {
    const { value } = await this.#readPyproject()
    const at = (key: string): string | null =>
      textAt(value, 'project', key) ?? textAt(value, 'tool', 'poetry', key)
    return { name: at('name'), version: at('version') }
  }

  async pyprojectWarnings(): Promise<readonly string[]> {
    const { invalidLine } = await this.#readPyproject()
    if (invalidLine === undefined) return []
    return [
      `pyproject.toml is invalid at line ${invalidLine}, so its name and version are not used.`
    ]
  }

  async #readPyproject(): Promise<{ readonly value?: unknown; readonly invalidLine?: number }> {
    const text = await this.text('pyproject.toml')
    if (text === '') return {}
    const { parse, TomlError } = await import('smol-toml')
    try {
      return { value: parse(text) }
    } catch (error) {
      if (!(error instanceof TomlError)) throw error
      return { invalidLine: error.line }
    }
  }
}

export function valueAt(value: unknown, ...keys: readonly string[]): unknown {
  return keys.reduce((item, key) => Reflect.get(Object(item), key), value)
}

export function textAt(value: unknown, ...keys: readonly string[]): string | null {
  const found = valueAt(value, ...keys)
  return typeof found === 'string' ? found : null
}

export async function filterAsync<T>(
  items: readonly T[],
  isWanted: (item: T) => Promise<boolean>
): Promise<readonly T[]> {
  const found: T[] = []
  for (const item of items) if (await isWanted(item)) found.push(item)
  return found
}
