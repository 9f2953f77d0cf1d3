/** Locates build tools and checks their versions against the recipe. */
import { realpath } from 'node:fs/promises'
import { homedir } from 'node:os'
import { dirname } from 'node:path'
import { toText } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { isWithin, type Recipe } from '../../core/records/build-recipe.ts'
import { appNode } from '../sandbox/jail/app-node.ts'
import type { Mount } from '../sandbox/jail/job.ts'
import { systemPath } from '../sandbox/jail/system-mounts.ts'
import { runInWorkspace, type BuildCommand, type BuildWorkspace } from './workspace.ts'

/** Program folders that every jail mounts. */
const mountedFolders = ['/usr', '/bin', '/nix/store']

/** The search path and extra mounts for a build. */
export interface BuildToolPaths {
  readonly path: string
  readonly places: readonly Mount[]
}

/** Also mounts the prefix of the apps' Node, unless that would expose the user's home. */
export async function findTools(program = appNode(), home = homedir()): Promise<BuildToolPaths> {
  const bin = dirname(await realpath(program))
  const prefix = dirname(bin)
  if (systemPath.split(':').includes(bin)) return { path: systemPath, places: [] }
  const path = `${bin}:${systemPath}`
  if (mountedFolders.some((folder) => isWithin(prefix, folder))) return { path, places: [] }
  if (prefix === '/' || isWithin(home, prefix)) return { path: systemPath, places: [] }
  if (!isWithin(prefix, '/tmp')) return { path, places: [{ path: prefix, at: prefix }] }
  // The jail's own /tmp would cover the mount.
  return { path: `/node/bin:${systemPath}`, places: [{ path: prefix, at: '/node' }] }
}

/**
 * Queries each tool's version in the jail. A mismatch is the host's problem, not the source's, and
 * throws `CANNOT_BUILD` (S52).
 */
export async function checkToolchain(
  workspace: BuildWorkspace,
  { toolchain }: Recipe,
  base: Omit<BuildCommand, 'argv'>
): Promise<void> {
  // The recipe's timeout is for its steps: a short one must not cut off a version query.
  const { limits } = base
  const timeMs = Math.max(limits?.timeMs ?? 0, 30_000)
  const query = limits === undefined ? base : { ...base, limits: { ...limits, timeMs } }
  for (const [name, version] of toolchain) {
    const ask = async (argument: string) => {
      const { exit, output } = await runInWorkspace(workspace, { ...query, argv: [name, argument] })
      return { exit, text: toText(output.slice(0, 4_096)) }
    }
    const { exit, text } = await ask('--version')
    if (exit === 127) {
      throw new OtaError('CANNOT_BUILD', `${name} is not installed, need ${version}`)
    }
    // Some tools support only the second form.
    if (hasVersion(text, version) || hasVersion((await ask('version')).text, version)) continue
    const have = text.trim().split('\n')[0]?.slice(0, 80) ?? ''
    throw new OtaError('CANNOT_BUILD', `${name} here is "${have}", the recipe needs ${version}`, {
      hint: 'another version may build other bytes: install that one, or use the prebuilt release',
      facts: { tool: name, have, need: version }
    })
  }
}

/**
 * Matches a whole version: 1.2 is not found in 1.20 or 1.2.1. The version is untrusted, so it is
 * never used as a pattern (S88).
 */
export function hasVersion(text: string, version: string): boolean {
  if (version === '') return false
  for (let index = text.indexOf(version); index !== -1; index = text.indexOf(version, index + 1)) {
    const [before, after] = [text.slice(0, index), text.slice(index + version.length)]
    if (!/[0-9.]$/.test(before) && !/^(?:[\w+-]|\.\w)/.test(after)) return true
  }
  return false
}
