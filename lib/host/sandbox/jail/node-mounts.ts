import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import * as fs from 'node:fs/promises'
import { dirname, join, normalize, relative } from 'node:path'
import { promisify } from 'node:util'
import type { Mount } from './job.ts'
import { systemPath, systemMounts } from './system-mounts.ts'

const jailPrefix = '/node'
const jailBin = `${jailPrefix}/bin`

/** The search path and the mounts that make this process's Node available in a jail. */
export async function nodeMounts(): Promise<{
  readonly path: string
  readonly places: readonly Mount[]
}> {
  // If a package manager has removed the binary, the jail uses the system's Node.
  if (!existsSync(process.execPath)) return { path: systemPath, places: [] }
  const program = await fs.realpath(process.execPath)
  if (systemPath.split(':').includes(dirname(program))) return { path: systemPath, places: [] }
  const { readOnly, links } = await systemMounts()
  const mounted = [...readOnly, ...links].map(({ at }) => at)
  const libraries = libraryMounts(program, await traceLibraries(program), mounted)
  return {
    path: `${jailBin}:${systemPath}`,
    places: [{ path: program, at: `${jailBin}/node` }, ...libraries]
  }
}

/**
 * Mounts for the shared libraries in a loader trace that are not under a `mounted` folder. Each is
 * a single file, because the rest of Node's prefix may be private. A library found relative to the
 * binary (`$ORIGIN`, as in conda builds) keeps its position relative to it.
 */
export function libraryMounts(
  program: string,
  trace: string,
  mounted: readonly string[]
): readonly Mount[] {
  const origin = `${dirname(program)}/`
  return [...trace.matchAll(/^\s*(?:\S+ => )?(\/.*) \(0x[\da-f]+\)$/gm)]
    .map(([, found = '']) => ({
      path: normalize(found),
      at: found.startsWith(origin) ? join(jailBin, found.slice(origin.length)) : normalize(found)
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
  return await promisify(execFile)(program, ['--version'], { env, timeout: 10_000 }).then(
    ({ stdout }) => stdout,
    () => ''
  )
}
