import { OtaError } from '../../base/errors.ts'
import type { Disk } from '../../base/ports.ts'

/**
 * Whether a file can get this absolute path, asked before the work that makes it. Throws `USAGE`
 * where a folder has it, or where there is no folder for it.
 */
export async function checkOutput(disk: Disk, path: string): Promise<void> {
  if (path.endsWith('/-')) return
  if ((await disk.stat(path))?.type === 'folder') {
    throw new OtaError('USAGE', `"${path}" is a folder, need a file`, {
      hint: `name one in it: -o ${path}/NAME`
    })
  }
  const folder = path.slice(0, Math.max(1, path.lastIndexOf('/')))
  if ((await disk.stat(folder)) !== null) return
  throw new OtaError('USAGE', `there is no folder "${folder}" to write to`, {
    hint: `make it first: mkdir -p ${folder}`
  })
}
