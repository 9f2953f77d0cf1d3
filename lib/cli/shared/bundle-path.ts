import { resolve } from 'node:path'
import { OtaError } from '../../core/base/errors.ts'
import type { Flags } from './flags.ts'

/** Resolves where `export` writes: the bundle of `-o`, which cannot be stdout, or `--mirror`. */
export function exportPath(flags: Flags, hint: string): string {
  const [path, mirror] = [flags.text('output'), flags.text('mirror')]
  if (mirror !== null) {
    if (path === null) return resolve(mirror)
    throw new OtaError('USAGE', 'cannot export a file and a mirror at the same time', { hint })
  }
  if (path === null || path === '-') {
    throw new OtaError('USAGE', 'a bundle must be written to a file', {
      hint: 'specify it with -o FILE'
    })
  }
  return resolve(path)
}
