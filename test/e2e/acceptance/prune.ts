import { readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'

/** Removes source maps, types and documentation, which are about a third of a tree. */
export async function prune(modules: string): Promise<void> {
  const entries = await readdir(modules, { recursive: true, withFileTypes: true })
  const idle = /\.(map|[cm]?ts|flow|md|markdown)$/i
  for (const entry of entries) {
    if (entry.isFile() && idle.test(entry.name)) await rm(join(entry.parentPath, entry.name))
  }
}
