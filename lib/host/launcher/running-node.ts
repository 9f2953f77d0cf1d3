import { existsSync } from 'node:fs'

/** The kernel appends this to the path of a removed executable. */
const gone = / \(deleted\)$/

/** The path for spawning this Node. On Linux it works even after the binary was removed. */
export function runningNode(): string {
  const path = process.execPath.replace(gone, '')
  return process.platform !== 'linux' || existsSync(path) ? path : '/proc/self/exe'
}
