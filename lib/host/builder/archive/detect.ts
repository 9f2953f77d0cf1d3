/** Recognises archives by name and content. */
import { toHex } from '../../../core/base/bytes.ts'
import type { Disk } from '../../../core/base/ports.ts'

export type ArchiveFormat = 'tar' | 'zip' | '7z' | 'rar'

export const tarName = /\.(?:tar(?:\.[a-z0-9]+)?|tgz|tbz2?|txz|tzst)$/i
/** Zip files that a runtime starts as they are. */
const programName = /\.(?:jar|war|ear|pyz|pex|phar)$/i
/** Matched against the start of the file in hexadecimal. A compressed file is taken for a tar. */
const signatures: readonly (readonly [RegExp, ArchiveFormat])[] = [
  [/^504b(?:0304|0506)/, 'zip'],
  [/^(?:1f8b08|fd377a585a00|28b52ffd|425a683[1-9]|.{514}7573746172)/, 'tar'],
  [/^377abcaf271c/, '7z'],
  [/^526172211a07/, 'rar']
]

/** Null for any other file. */
export async function detectArchive(disk: Disk, path: string): Promise<ArchiveFormat | null> {
  if (programName.test(path)) return null
  const start = toHex(await disk.readAt(path, 0, 262))
  const format = signatures.find(([signature]) => signature.test(start))?.[1]
  // By its name, a damaged archive gets the error of its format.
  return format ?? (tarName.test(path) ? 'tar' : /\.zip$/i.test(path) ? 'zip' : null)
}
