import { OtaError } from '../base/errors.ts'
import type { Disk } from '../base/ports.ts'

/**
 * Checks an absolute output path before any work is done. Throws `USAGE` if it is a folder or its
 * parent is missing.
 */
export async function checkOutputPath(disk: Disk, path: string): Promise<void> {
  if (path.endsWith('/-')) return
  if ((await disk.stat(path))?.type === 'folder') {
    throw new OtaError('USAGE', `"${path}" is a folder, expected a file`, {
      hint: `specify a file: -o ${path}/NAME`
    })
  }
  const folder = path.slice(0, Math.max(1, path.lastIndexOf('/')))
  if ((await disk.stat(folder)) !== null) return
  throw new OtaError('USAGE', `output folder "${folder}" does not exist`, {
    hint: `create it first: mkdir -p ${folder}`
  })
}
