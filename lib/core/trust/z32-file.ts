/** Encodes files that signers exchange as one line of z-base-32. */
import { fromText, type Bytes } from '../base/bytes.ts'
import { OtaError } from '../base/errors.ts'
import type { Disk } from '../base/ports.ts'
import { decodeText } from '../base/user-text.ts'
import { decodeInviteFile, type InviteFile } from '../records/signer-exchange.ts'
import { tryDecodeZ32, toZ32 } from './z32.ts'
import type { Join } from './join-string.ts'

/** Fits an encoded request with a 60 KiB trust. */
const LINE_BYTES_MAX = 128 * 1024

export function toLine(bytes: Bytes): Bytes {
  return fromText(`${toZ32(bytes)}\n`)
}

/** Throws `NOT_CANONICAL` for invalid text. */
export function fromLine(line: Bytes, fileName: string): Bytes {
  const name = fileName === '-' ? 'standard input' : fileName
  if (line.byteLength > LINE_BYTES_MAX) {
    throw new OtaError('OVER_LIMIT', `${name} is larger than ${LINE_BYTES_MAX} bytes`)
  }
  const text = decodeText(line)
  const bytes = tryDecodeZ32(text)
  if (bytes !== null) return bytes
  if (text.trim() === '') {
    throw new OtaError('NOT_CANONICAL', `${name} is empty`, {
      hint: 'if it comes from a variable or a CI secret, check that this is set'
    })
  }
  throw new OtaError('NOT_CANONICAL', `${name} is damaged, or was not written by Upswell`, {
    hint: 'copy the whole file again: it is one line of letters and digits'
  })
}

/** The bytes in a file that holds one line of z32. Throws `USAGE` if there is no such file. */
export async function readLineFile(disk: Disk, path: string): Promise<Bytes> {
  const line = await disk.read(path, LINE_BYTES_MAX)
  if (line === null) throw new OtaError('USAGE', `there is no file ${path}`)
  return fromLine(line, path)
}

/** Reads an invite file. Throws `USAGE` if it is missing and `NOT_CANONICAL` if malformed. */
export async function readInvite(disk: Disk, path: string): Promise<InviteFile> {
  return decodeInviteFile(await readLineFile(disk, path))
}

/** The invite's network, and the version of its list of keys from which a new node starts. */
export function joinOfInvite({ invite, join: { version, trustId } }: InviteFile): Join {
  return { network: invite.network, checkpoint: { version, id: trustId } }
}
