import { closeSync, constants, mkdirSync, openSync } from 'node:fs'
import { join } from 'node:path'
import { OtaError } from '../../core/base/errors.ts'
import { errnoOf } from '../system/system-errors.ts'
import { mountOverlayFs } from './syscalls.ts'

const { O_DIRECTORY, O_NOFOLLOW, O_RDONLY } = constants

/**
 * Mounts an overlay of `lower`, topmost first, that keeps its changes in `folder/upper`. Changing a
 * file's owner, mode or name copies no data. Returns the mount point; throws `HOST_UNSUPPORTED`.
 */
export function mountOverlay(folder: string, lower: readonly string[], target: string): string {
  const own = [join(folder, 'upper'), join(folder, 'work')]
  for (const path of [...own, target]) mkdirSync(path, { recursive: true, mode: 0o700 })
  // Mount options cannot express every path, and the container can read them.
  const fds = [...own, ...lower].map((path) => openSync(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW))
  const [upper, work, ...below] = fds.map((fd) => `/proc/self/fd/${fd}`)
  const layers = `lowerdir=${below.join(':')},upperdir=${upper},workdir=${work}`
  try {
    mountVolatile(target, `${layers},metacopy=on,redirect_dir=on,index=off`)
    return target
  } catch (cause) {
    const errno = errnoOf(cause)
    if (errno === null || errno === 'ENOSPC') throw cause
    throw new OtaError('HOST_UNSUPPORTED', `cannot mount an overlay with metacopy (${errno})`, {
      cause
    })
  } finally {
    for (const fd of fds) closeSync(fd)
  }
}

/** Without `volatile`, which needs Linux 5.10, unmounting syncs the home's whole file system. */
function mountVolatile(target: string, options: string): void {
  try {
    mountOverlayFs(target, `${options},volatile`)
  } catch (error) {
    if (errnoOf(error) !== 'EINVAL') throw error
    mountOverlayFs(target, options)
  }
}
