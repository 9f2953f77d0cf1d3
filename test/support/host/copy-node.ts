import { constants, cp } from 'node:fs/promises'
import { join } from 'node:path'
import { bundledLibraries } from '../../../lib/host/sandbox/jail/node-mounts.ts'

/** Copies a Node binary and the libraries it ships with into `prefix`. Returns the new binary. */
export async function copyNode(program: string, prefix: string): Promise<string> {
  const files = [{ path: program, at: 'bin/node' }, ...(await bundledLibraries(program))]
  for (const { path, at } of files) {
    await cp(path, join(prefix, at), { dereference: true, mode: constants.COPYFILE_FICLONE })
  }
  return join(prefix, 'bin/node')
}
