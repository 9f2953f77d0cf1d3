/**
 * The files that signers exchange: cards, which are self-signed files with a signer's public keys, and
 * how to tell a card from a request, an answer or an invite.
 */
import { equal, fromText, type Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import type { Disk } from '../../core/base/ports.ts'
import {
  cardCanonical,
  decodeCard,
  encodeCard,
  type Card
} from '../../core/records/signer-exchange.ts'
import { isKey, verify } from '../../core/trust/keys.ts'
import { readLineFile } from '../../core/trust/z32-file.ts'
import type { PublisherContext } from '../context.ts'
import type { KeyInfo } from './key-codec.ts'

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

export async function createCard(
  info: Omit<KeyInfo, 'isExternal'>,
  sign: (message: Bytes) => Promise<Bytes>,
  reader?: Bytes
): Promise<Bytes> {
  const { label, key, feed, drawRoot } = info
  const fields = { label, key, feed, draw: { root: drawRoot, first: 0 }, ...(reader && { reader }) }
  const signature = await sign(cardCanonical(fields))
  return encodeCard(fields, () => signature)
}

/** Reads and verifies a card. Throws `WRONG_TYPE` for another kind of Upswell file. */
export async function readCard(publisher: PublisherContext, path: string): Promise<Card> {
  const card = decodeCard(await readFileOfKind(publisher.disk, 'card', path))
  if (!isKey(card.key)) throw new OtaError('BAD_KEY', `${path} contains an invalid key`)
  if (!verify(cardCanonical(card), card.signature, card.key)) {
    throw new OtaError('BAD_SIGNATURE', `the card ${path} is not signed by the key it names`)
  }
  return card
}
