import { copy, fromText } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import type { Trust } from '../../core/records/authority/trust.ts'
import type { BoxPair } from '../../core/trust/private/box.ts'
import type { PublisherContext } from '../context.ts'
import { openExternalKey, unlockKey, wipeKey, type SigningKey } from '../keys/key-store.ts'
import { readerPairOf, selectReaderKey } from '../keys/reader-key.ts'
import type { SignOptions } from './types.ts'

/** The caller wipes the key. */
export async function openKey(
  publisher: PublisherContext,
  label: string,
  { passphrase, signWith }: SignOptions
): Promise<SigningKey> {
  const secret =
    passphrase === undefined
      ? null
      : typeof passphrase === 'string'
        ? fromText(passphrase)
        : copy(passphrase)
  try {
    if (signWith !== undefined)
      return await openExternalKey(publisher, label, { sign: signWith, passphrase: secret })
    if (secret !== null) return await unlockKey(publisher, label, secret)
    throw new OtaError('USAGE', 'sign needs the passphrase or signWith option')
  } finally {
    secret?.fill(0)
  }
}

export async function openReader(
  publisher: PublisherContext,
  trust: Trust,
  options: SignOptions
): Promise<BoxPair> {
  const wanted = { label: options.key ?? null, isExternal: options.signWith !== undefined }
  const { label } = await selectReaderKey(publisher, trust, wanted)
  const key = await openKey(publisher, label, options)
  try {
    return await readerPairOf(trust, key)
  } finally {
    wipeKey(key)
  }
}
