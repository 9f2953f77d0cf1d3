/** Cards: self-signed files with a signer's public keys. */
import type { Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import {
  cardCanonical,
  decodeCard,
  encodeCard,
  type Card
} from '../../core/records/signer-exchange.ts'
import { isKey, verify } from '../../core/trust/keys.ts'
import type { PublisherContext } from '../context.ts'
import type { KeyInfo } from './key-codec.ts'
import { readFileOfKind } from './file-kinds.ts'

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
