/** Finds the mounts that make Node and its shared libraries available in a jail (sandbox). */
import { existsSync } from 'node:fs'
import * as fs from 'node:fs/promises'
import { dirname, join, normalize, relative } from 'node:path'
import { appNode } from './app-node.ts'
import type { Mount } from './job.ts'
import { systemPath, systemMounts } from './system-mounts.ts'
import { outputOf } from '../../system/run-bounded.ts'

const jailPrefix = '/node'
/** Where the daemon's Node is mounted if apps use another. */
const ownPrefix = '/.upswell-node'

interface JailedNode {
  /** The search path, on which `node` is the one that apps get. */
  readonly path: string
  /** The program for Upswell's own scripts. */
  readonly own: string
  readonly places: readonly Mount[]
}

export async function nodeMounts(): Promise<JailedNode> {
  const program = appNode()
  const places = await mountNode(program, jailPrefix)
  const path = places.length === 0 ? systemPath : `${jailPrefix}/bin:${systemPath}`
  const own = program === process.execPath ? [] : await mountNode(process.execPath, ownPrefix)
  return { path, own: own[0]?.at ?? 'node', places: [...places, ...own] }
}

/** Mounts a Node binary at `prefix/bin/node`, unless the system path already leads to it. */
async function mountNode(path: string, prefix: string): Promise<readonly Mount[]> {
  // If a package manager has removed the binary, the jail uses the system's Node.
  if (!existsSync(path)) return []
  const program = await fs.realpath(path)
  if (systemPath.split(':').includes(dirname(program))) return []
  const { readOnly, links } = await systemMounts()
  const mounted = [...readOnly, ...links].map(({ at }) => at)
  const libraries = libraryMounts(program, await traceLibraries(program), mounted, prefix)
  return [{ path: program, at: `${prefix}/bin/node` }, ...libraries]
}

/**
 * Mounts for the shared libraries in a loader trace that are not under a `mounted` folder. Each is
 * a single file, because the rest of Node's prefix may be private. A library found relative to the
 * binary (`$ORIGIN`, as in conda builds) keeps its position relative to it.
 */
export function libraryMounts(
  program: string,
  trace: string,
  mounted: readonly string[],
  prefix = jailPrefix
): readonly Mount[] {
  const origin = `${dirname(program)}/`
  return [...trace.matchAll(/^\s*(?:\S+ => )?(\/.*) \(0x[\da-f]+\)$/gm)]
    .map(([, found = '']) => ({
      path: normalize(found),
      at: found.startsWith(origin)
        ? join(prefix, 'bin', found.slice(origin.length))
        : normalize(found)
    }))
    .filter(({ at }) => !mounted.some((folder) => at.startsWith(`${folder}/`)))
}

/**
 * The libraries that a copy of this Node binary at `bin/node` needs beside it. Each `at` is relative
 * to the copy's prefix.
 */
export async function bundledLibraries(program: string): Promise<readonly Mount[]> {
  return libraryMounts(program, await traceLibraries(program), [])
    .filter(({ path, at }) => at !== path && at.startsWith(`${jailPrefix}/`))
    .map(({ path, at }) => ({ path, at: relative(jailPrefix, at) }))
}

/** What `ldd` would print. A static binary prints its version instead, which lists no library. */
async function traceLibraries(program: string): Promise<string> {
  const env = { LD_TRACE_LOADED_OBJECTS: '1' }
  return (await outputOf([program, '--version'], { env, timeout: 10_000 })) ?? ''
}
