/** Makes this package's own scripts available inside a jail (sandbox). */
import * as fs from 'node:fs/promises'
import { createRequire } from 'node:module'
import { dirname, join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Mount } from './job.ts'
import { koffiPackage } from '../../system/koffi.ts'

/** Where this package is mounted in a jail. */
export const packageMountPoint = '/.upswell'

const libFolder = dirname(fileURLToPath(new URL('../../../index.js', import.meta.url)))

/** The path inside a jail of a compiled script of this package. */
export function pathInJail(script: URL): string {
  return join(packageMountPoint, 'lib', relative(libFolder, fileURLToPath(script)))
}

/** Mounts `lib`, an ES module manifest written to `scratch`, and the packages that it needs. */
export async function packageMounts(scratch: string): Promise<readonly Mount[]> {
  const manifest = join(scratch, 'package.json')
  await fs.writeFile(manifest, '{"type":"module"}\n')
  await fs.chmod(manifest, 0o644)
  const dns = createRequire(import.meta.url).resolve('dns-packet')
  const ipCodec = createRequire(dns).resolve('@leichtgewicht/ip-codec')
  const mounts = [
    { path: dirname(dns), at: `${packageMountPoint}/node_modules/dns-packet` },
    { path: dirname(ipCodec), at: `${packageMountPoint}/node_modules/@leichtgewicht/ip-codec` },
    { path: libFolder, at: `${packageMountPoint}/lib` },
    { path: manifest, at: `${packageMountPoint}/package.json` }
  ]
  const koffi = await packageFolder(koffiPackage)
  if (koffi === null) return mounts
  return [...mounts, { path: koffi, at: `${packageMountPoint}/node_modules/${koffiPackage}` }]
}

/** Null where it is not installed. */
async function packageFolder(name: string): Promise<string | null> {
  try {
    return dirname(await fs.realpath(fileURLToPath(import.meta.resolve(name))))
  } catch {
    return null
  }
}
