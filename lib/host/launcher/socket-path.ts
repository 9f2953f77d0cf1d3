import { existsSync, openSync } from 'node:fs'
import { join, relative } from 'node:path'

/** `sun_path` holds 108 bytes on Linux, 104 on macOS, the ending zero included. */
const socketPathBytesMax = 103

const folders = new Map<string, number>()

/**
 * A path to the Unix socket `folder/name` that fits `sun_path`: absolute, relative, or through an
 * open descriptor of the folder (Linux).
 */
export function socketPath(folder: string, name: string): string {
  const whole = join(folder, name)
  const near = relative(process.cwd(), whole)
  for (const path of [whole, near]) {
    if (Buffer.byteLength(path) <= socketPathBytesMax) return path
  }
  if (!existsSync(folder)) return whole
  const handle = folders.get(folder) ?? openSync(folder, 'r')
  folders.set(folder, handle)
  return `/proc/self/fd/${handle}/${name}`
}
