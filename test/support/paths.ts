import { delimiter, join } from 'node:path'

/** The repository root. No other test file depends on its own depth in the tree. */
export const repoRoot = join(import.meta.dirname, '..', '..', '..')

/** The absolute path of a compiled file or folder, such as `lib/index.js`. */
export function distPath(path: string): string {
  return join(repoRoot, 'dist', path)
}

/** The entry script of a compiled program. */
export function binPath(program: 'ota-node' | 'ota-publish'): string {
  return distPath(`bin/${program}.js`)
}

/** Other Node binaries, supplied by `.ci/run` and `npm run suite -- encoder`. */
export const otherNodes = (process.env['OTA_OTHER_NODES'] ?? '').split(delimiter).filter(Boolean)
