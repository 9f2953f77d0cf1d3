/** Tells apart the files that signers handle: requests, answers, cards, invites and keys. */
import { equal, fromText, type Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import type { Disk } from '../../core/base/ports.ts'
import { readLineFile } from '../../core/trust/z32-file.ts'

/** File headers, used to report when the wrong kind of file is given. */
const KINDS: Readonly<Record<string, string>> = {
  request: 'upswell/request/1',
  answer: 'upswell/answer/1',
  card: 'upswell/card/1',
  invite: 'upswell/invite/1',
  key: 'upswell/key/1'
}

export async function readFileOfKind(disk: Disk, kind: string, path: string): Promise<Bytes> {
  const bytes = await readLineFile(disk, path)
  checkFileKind(bytes, kind, path)
  return bytes
}

/** Throws `WRONG_TYPE` for an Upswell file of a different kind. */
export function checkFileKind(bytes: Bytes, want: string, path: string): void {
  for (const [kind, head] of Object.entries(KINDS)) {
    const tag = fromText(head)
    if (kind === want || !equal(bytes.subarray(0, tag.byteLength), tag)) continue
    throw new OtaError('WRONG_TYPE', `${path} is a ${kind} file, need a ${want} file`)
  }
}
