import { dirname, resolve } from 'node:path'
import { isOtaError, orNull } from '../core/base/errors.ts'
import { diskError } from '../host/system/system-errors.ts'
import { alloc, toHex, type Bytes } from '../core/base/bytes.ts'
import { blockingDisk } from '../host/system/blocking-disk.ts'
import { realClock } from '../host/system/clock.ts'
import { realRandom } from '../host/system/random.ts'
import { userFolders, type Environment } from '../host/system/user-folders.ts'
import {
  pathsInHome,
  publisherPaths,
  type PublisherContext,
  type PublisherPaths
} from './context.ts'

/** Uses the real disk and clock. A null `home` selects the user's default folders. */
export function openContext(home: string | null, env: Environment): PublisherContext {
  const paths = home === null ? defaultPaths(env) : pathsInHome(resolve(home))
  const disk = blockingDisk({ stampClock: Date.now })
  const random = realRandom()
  // Several commands may write to a home at once, so each needs its own temporary file.
  // Outside the home, a fixed name could be that of a user's file.
  const writeDurable = async (path: string, bytes: Bytes): Promise<void> => {
    const temporary = `${path}.${toHex(random.fill(alloc(4)))}.tmp`
    try {
      await disk.create(temporary, bytes, 0o600)
      await disk.rename(temporary, path)
    } catch (error) {
      await orNull(() => disk.remove(temporary))
      throw isOtaError(error) ? diskError('write', path, error.cause) : error
    }
    await disk.syncFolder(dirname(path))
  }
  return { disk: { ...disk, writeDurable }, random, clock: realClock(), paths }
}

/** The config folder for keys and the state folder for the rest. */
function defaultPaths(env: Environment): PublisherPaths {
  const { config, state } = userFolders(env)
  return publisherPaths(resolve(config, 'upswell/keys'), resolve(state, 'upswell/publish'))
}
