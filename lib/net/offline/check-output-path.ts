import { basename, dirname } from 'node:path'
import { shellQuote } from '../../core/base/shell.ts'
import { OtaError } from '../../core/base/errors.ts'
import type { Disk } from '../../core/base/ports.ts'

/**
 * Checks an absolute output path before any work is done. Throws `USAGE` if it is a folder or its
 * parent is missing.
 */
export async function checkOutputPath(disk: Disk, path: string): Promise<void> {
  if (basename(path) === '-') return
  if ((await disk.stat(path))?.type === 'folder') {
    throw new OtaError('USAGE', `"${path}" is a folder, expected a file`, {
      hint: `specify a file: -o ${shellQuote(path)}/NAME`
    })
  }
  const folder = dirname(path)
  if ((await disk.stat(folder)) !== null) return
  throw new OtaError('USAGE', `output folder "${folder}" does not exist`, {
    hint: `create it first: mkdir -p ${shellQuote(folder)}`
  })
}
