import { resolve } from 'node:path'
import { OtaError } from '../../../base/errors.ts'

/** Where a bundle is to be written. Throws `USAGE` for none, and for standard output. */
export function outputOf(path: string | null): string {
  if (path === null || path === '-') {
    throw new OtaError('USAGE', 'a bundle is written to a file', { hint: 'name it with -o FILE' })
  }
  return resolve(path)
}
