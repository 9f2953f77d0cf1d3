/**
 * Chooses the Node of apps, hooks and builds. It is the daemon's, unless that came with the `.deb`
 * or the archive: then the machine's own takes precedence, so that installing or upgrading Upswell
 * does not change the runtime of an app.
 */
import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { systemPath } from './system-mounts.ts'

/** A file beside the `bin` folder of a bundled Node. */
export const bundledMarker = 'BUNDLED'

// Read once, because the file is missing for a moment during a package upgrade.
const isBundled = existsSync(join(dirname(process.execPath), '..', bundledMarker))

/** The search path of an app. `folder` holds the daemon's Node or a copy of it. */
export function appPath(folder: string): string {
  return isBundled ? `${systemPath}:${folder}` : `${folder}:${systemPath}`
}

/** The binary that `node` in a start command stands for. */
export function appNode(): string {
  if (!isBundled) return process.execPath
  const candidates = systemPath.split(':').map((folder) => join(folder, 'node'))
  return candidates.find((path) => existsSync(path)) ?? process.execPath
}

/** The version of `appNode`, or `none` if it does not run. */
export function appNodeVersion(): string {
  const program = appNode()
  if (program === process.execPath) return process.versions.node
  const { stdout } = spawnSync(program, ['--version'], { encoding: 'utf8', timeout: 10_000 })
  return /^v(\S+)/.exec(stdout ?? '')?.[1] ?? 'none'
}
