/** Reads the files from which an `ota.json` is guessed. */
import { looksExecutable, magicBytes } from '../../core/artifact/executables.ts'
import type { Disk } from '../../core/base/ports.ts'
import { MIB } from '../../core/base/units.ts'
import { decodeLossy } from '../../core/base/user-text.ts'

const sourceBytesMax = 4 * MIB

export type PackageJson = Readonly<Record<'name' | 'version' | 'main' | 'start', string | null>>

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
    return bytes === null ? '' : decodeLossy(bytes)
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

  /** A missing or invalid file has no values. */
  async packageJson(): Promise<PackageJson> {
    let value: unknown = null
    try {
      value = JSON.parse(await this.text('package.json'))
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
}

export async function filterAsync<T>(
  items: readonly T[],
  isWanted: (item: T) => Promise<boolean>
): Promise<readonly T[]> {
  const found: T[] = []
  for (const item of items) if (await isWanted(item)) found.push(item)
  return found
}
