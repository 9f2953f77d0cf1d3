import { resolve } from 'node:path'
import { OtaError } from '../../core/base/errors.ts'

/** Resolves the `-o` path of a bundle. Throws `USAGE` if it is missing or `-` (stdout). */
export function resolveBundleOutput(path: string | null): string {
  if (path === null || path === '-') {
    throw new OtaError('USAGE', 'a bundle must be written to a file', {
      hint: 'specify it with -o FILE'
    })
  }
  return resolve(path)
}
