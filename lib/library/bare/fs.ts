/** `node:fs` on Bare. */
import {
  constants as known,
  lstatSync as plainLstat,
  statSync as plainStat,
  type Stats
} from 'node:fs'
import { errnoOf } from '../../host/system/system-errors.ts'

export * from 'node:fs'

/** Bare passes any flag to the system, but has no names for these. Windows has none of them. */
function missingFlags(): Readonly<Record<string, number>> {
  const platform: string = process.platform
  if (platform === 'darwin' || platform === 'ios')
    return { O_NONBLOCK: 0x4, O_NOFOLLOW: 0x100, O_NOCTTY: 0x2_0000 }
  if (platform !== 'linux' && platform !== 'android') return {}
  const isArm = process.arch.startsWith('arm')
  return { O_NONBLOCK: 0x800, O_NOFOLLOW: isArm ? 0x8000 : 0x2_0000, O_NOCTTY: 0x100 }
}

export const constants: typeof known = { ...missingFlags(), ...known }

interface StatOptions {
  readonly bigint?: boolean
  readonly throwIfNoEntry?: boolean
}

export function statSync(path: string, options: StatOptions = {}): object | undefined {
  return withOptions(() => plainStat(path), options)
}

export function lstatSync(path: string, options: StatOptions = {}): object | undefined {
  return withOptions(() => plainLstat(path), options)
}

/** Bare ignores both options. */
function withOptions(
  read: () => Stats,
  { bigint = false, throwIfNoEntry = true }: StatOptions
): object | undefined {
  try {
    return bigint ? withBigInts(read()) : read()
  } catch (error) {
    if (throwIfNoEntry || errnoOf(error) !== 'ENOENT') throw error
    return undefined
  }
}

function withBigInts(stats: Stats): object {
  const { dev, ino, mode, nlink, size, mtimeMs, ctimeMs, atime } = stats
  const [mtimeNs, ctimeNs] = [mtimeMs * 1e6, ctimeMs * 1e6]
  const numbers = Object.entries({ dev, ino, mode, nlink, size, mtimeMs, mtimeNs, ctimeNs })
  return {
    ...Object.fromEntries(numbers.map(([name, value]) => [name, BigInt(Math.floor(value))])),
    atime,
    isFile: () => stats.isFile(),
    isDirectory: () => stats.isDirectory()
  }
}
