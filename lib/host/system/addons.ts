/** Loads native addons, and explains why a runtime or a bundle cannot. */
import { createRequire } from 'node:module'
import { errorMessage, isOtaError, OtaError } from '../../core/base/errors.ts'

/** The native half of `fs-native-extensions`, whose version is pinned. */
export interface LockAddon {
  /** Throws `EAGAIN` if the lock is taken. A length of 0 covers the whole file. */
  tryLock(fd: number, offset: number, length: number, exclusive: boolean): void
  /** An extended attribute; null if the file lacks it. Not provided on Bare. */
  getAttrSync?(fd: number, name: string): ArrayBuffer | null
}

/** Loading the addons without this version of Node-API ends the process with a segmentation fault. */
const nodeApi = 10

let lockAddon: LockAddon | null = null

/** Throws `HOST_UNSUPPORTED` where addons cannot work. */
export function loadLockAddon(): LockAddon {
  if (lockAddon !== null) return lockAddon
  const runtime = ['Bun', 'Deno'].find((name) => name.toLowerCase() in process.versions)
  if (runtime !== undefined) {
    const message = `Upswell needs Node.js or Electron, and its native addons do not work in ${runtime}`
    throw new OtaError('HOST_UNSUPPORTED', message)
  }
  if (Number(process.versions['napi']) < nodeApi) {
    const message = `Upswell needs Node 26 or newer, and its native addons do not work in Node ${process.versions.node}`
    throw new OtaError('HOST_UNSUPPORTED', message)
  }
  try {
    const load = createRequire(import.meta.url)
    const beside = createRequire(load.resolve('fs-native-extensions/package'))
    try {
      // The package's own search for this file takes half as long as starting Node.
      lockAddon = beside(
        `./prebuilds/${process.platform}-${process.arch}/fs-native-extensions.node`
      ) as LockAddon
    } catch {
      lockAddon = beside('./binding.js') as LockAddon
    }
    return lockAddon
  } catch (cause) {
    throw addonError(cause)
  }
}

export function addonError(cause: unknown): OtaError {
  if (isOtaError(cause, 'HOST_UNSUPPORTED')) return cause
  // oxlint-disable-next-line messages/no-matching -- The message is Node's.
  const [detail] = errorMessage(cause).split('\n')
  return new OtaError('HOST_UNSUPPORTED', `Upswell cannot load its native addons: ${detail}`, {
    cause,
    hint: 'do not bundle upswell: mark it as external, and ship its node_modules for this platform'
  })
}
