import { homedir } from 'node:os'
import { dirname, resolve } from 'node:path'
import { alloc, toHex, type Bytes } from '../base/bytes.ts'
import { blockingDisk } from '../host/system/blocking-disk.ts'
import { realClock } from '../host/system/clock.ts'
import { realRandom } from '../host/system/random.ts'
import {
  pathsInHome,
  publisherPaths,
  type PublisherContext,
  type PublisherPaths
} from './context.ts'

type Environment = Readonly<Record<string, string | undefined>>

/** Uses the real disk and clock. A null `home` selects the user's default folders. */
export function openContext(home: string | null, env: Environment): PublisherContext {
  const paths = home === null ? defaultPaths(env) : pathsInHome(resolve(home))
  const disk = blockingDisk()
  const random = realRandom()
  // Several commands may write to a home at once, so each needs its own temporary file.
  const writeDurable = async (path: string, bytes: Bytes): Promise<void> => {
    if (!path.startsWith(paths.home)) return await disk.writeDurable(path, bytes)
    const temporary = `${path}.${toHex(random.fill(alloc(4)))}.tmp`
    try {
      await disk.create(temporary, bytes, 0o600)
      await disk.rename(temporary, path)
    } catch (error) {
      await disk.remove(temporary)
      throw error
    }
    await disk.syncFolder(dirname(path))
  }
  return { disk: { ...disk, writeDurable }, random, clock: realClock(), paths }
}

/** The XDG config folder for keys and state folder for the rest. Empty variables count as unset. */
function defaultPaths(env: Environment): PublisherPaths {
  const user = env['HOME'] || homedir()
  const config = env['XDG_CONFIG_HOME'] || `${user}/.config`
  const state = env['XDG_STATE_HOME'] || `${user}/.local/state`
  return publisherPaths(resolve(config, 'upswell/keys'), resolve(state, 'upswell/publish'))
}
