import { chmodSync, lstatSync, readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'

/** Removes a folder, including read-only release trees, which plain `rm` can do only as root. */
export function removeTree(path: string): void {
  makeWritable(path)
  rmSync(path, { recursive: true, force: true, maxRetries: 5 })
}

/** Gives an ordinary user full access to every folder below `path`. */
export function makeWritable(path: string): void {
  if (process.getuid?.() === 0) return
  try {
    if (!lstatSync(path).isDirectory()) return
    chmodSync(path, 0o700)
    for (const entry of readdirSync(path, { withFileTypes: true })) {
      if (entry.isDirectory()) makeWritable(join(path, entry.name))
    }
  } catch (error) {
    // A process that is still exiting may remove its files.
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
  }
}
