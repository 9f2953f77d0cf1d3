/** Creates, unlocks, imports and exports encrypted signing keys. */
import { alloc, concat, copy, equal, fromText, toText, type Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { userFileBytesMax } from '../../core/base/limits.ts'
import { listedReaderKey } from '../../core/records/authority/privacy.ts'
import type { Trust } from '../../core/records/authority/trust.ts'
import type { Delegate } from '../../core/trust/delegation.ts'
import { buildAnchor } from '../../core/trust/draw.ts'
import { isKey, keyPairFromSeed, sign, verify, type KeyPair } from '../../core/trust/keys.ts'
import { boxPairOf, type BoxPair } from '../../core/trust/private/box.ts'
import { deriveReaderPair, readerRoles } from '../../core/trust/private/readers.ts'
import {
  boxCost,
  boxNonceBytes,
  boxSaltBytes,
  openSecret,
  sealSecret,
  wipe
} from '../../core/trust/secretbox.ts'
import { roleMembers } from '../../core/trust/state/quorum.ts'
import { fromLine, readLineFile, toLine } from '../../core/trust/z32-file.ts'
import type { PublisherContext } from '../context.ts'
import { createCard } from './card.ts'
import {
  checkLabel,
  decodeKeyExport,
  decodeKeyFile,
  encodeKeyExport,
  encodePublic,
  type KeyFile,
  type KeyInfo
} from './key-codec.ts'

export type { KeyInfo } from './key-codec.ts'

/** A local or external key that is ready to sign. */
export interface SigningKey extends KeyInfo {
  /** A raw signature over exactly these bytes. */
  readonly sign: (message: Bytes) => Promise<Bytes>
  /** The 32-byte secret of the draw anchor; null if the file was not decrypted. */
  readonly drawSecret: Bytes | null
}

/** A decrypted local key. Call `wipeKey` in a `finally`. */
export interface UnlockedKey extends SigningKey {
  readonly pair: KeyPair
  readonly drawSecret: Bytes
}

/** Returns a raw signature made by an externally held key. */
export type ExternalSigner = (message: Bytes) => Promise<Bytes>

/** `seed` is null for an external key. */
interface KeySource {
  readonly key: Bytes
  readonly sign: ExternalSigner
  readonly seed: Bytes | null
}

export interface NewKey {
  readonly label: string
  readonly passphrase: Bytes
  /** Key derivation memory in bytes, 64 MiB to 1 GiB; null means 256 MiB. */
  readonly memory: number | null
  /** The hypercore key of a feed's public key. */
  readonly feedKeyOf: (publicKey: Bytes) => Bytes
  /** An external key to use; null generates one. */
  readonly external: { readonly key: Bytes; readonly sign: ExternalSigner } | null
}

/**
 * Writes an encrypted key file (0600) and a feed seed, and returns the card. For an external key
 * the file holds only the draw secret, and is written after the card is signed. Throws `USAGE` if
 * either file exists.
 */
export async function createKey(
  publisher: PublisherContext,
  { label, passphrase, memory, feedKeyOf, external }: NewKey
): Promise<{ info: KeyInfo; card: Bytes }> {
  checkLabel(label)
  await checkLabelFree(publisher, label)
  const secrets: Bytes[] = []
  const random = (): Bytes => {
    const bytes = alloc(32)
    secrets.push(bytes)
    return publisher.random.fill(bytes)
  }
  const pairOf = (seed: Bytes): KeyPair => {
    const pair = keyPairFromSeed(seed)
    secrets.push(pair.secret)
    return pair
  }
  const generateKey = (): KeySource => {
    const seed = random()
    const pair = pairOf(seed)
    return { key: pair.key, seed, sign: async (message) => sign(message, pair) }
  }
  try {
    const source = external === null ? generateKey() : { ...external, seed: null }
    const { key, seed } = source
    if (!isKey(key)) throw new OtaError('BAD_KEY', `key "${label}" is not a valid Ed25519 key`)
    const [feedSeed, drawSecret] = [random(), random()]
    const feed = feedKeyOf(pairOf(feedSeed).key)
    const drawRoot = buildAnchor(key, drawSecret).root
    const info = { label, key, feed, drawRoot, isExternal: seed === null }
    const card = await createCard(info, verified(info, source.sign))
    const secret = concat(seed === null ? [drawSecret] : [seed, drawSecret])
    secrets.push(secret)
    const file = await seal(publisher, info, { secret, passphrase, memory })
    await publisher.disk.makeFolder(publisher.paths.keys, 0o700)
    await publisher.disk.makeFolder(publisher.paths.feeds, 0o700)
    const line = toLine(feedSeed)
    secrets.push(line)
    await publisher.disk.create(feedPath(publisher, label), line, 0o600)
    await publisher.disk.create(keyPath(publisher, label), toLine(file), 0o600)
    // An external signer may need a touch for each signature, so its delegate waits until it is used.
    if (external === null) {
      const { ensureDelegate } = await import('./delegate-key.ts')
      wipe((await ensureDelegate(publisher, { label, key, sign: source.sign })).pair.secret)
    }
    return { info, card }
  } finally {
    for (const bytes of secrets) wipe(bytes)
  }
}

export async function listKeys(publisher: PublisherContext): Promise<readonly KeyInfo[]> {
  const names = await publisher.disk.list(publisher.paths.keys)
  const labels = names.filter((name) => name.endsWith('.key')).map((name) => name.slice(0, -4))
  const found: KeyInfo[] = []
  for (const label of labels) found.push(await readKeyFile(publisher, label))
  return found.map(toKeyInfo)
}

/** The key with this label, or all local keys. Throws `USAGE` if there is none. */
export async function requireKeys(
  publisher: PublisherContext,
  label: string | null
): Promise<readonly [KeyInfo, ...KeyInfo[]]> {
  const local = await listKeys(publisher)
  const [first, ...others] = local.filter((key) => label === null || key.label === label)
  if (first === undefined) throw missingKeyError(label)
  return [first, ...others]
}

function missingKeyError(label: string | null): OtaError {
  const message = label === null ? 'no local keys found' : `there is no key "${label}"`
  return new OtaError('USAGE', message, { hint: 'see: ota-publish keys list' })
}

/**
 * Throws `USAGE` if the key is missing or external, and `NO_PERMISSION` for a wrong passphrase or
 * modified file.
 */
export async function unlockKey(
  publisher: PublisherContext,
  label: string,
  passphrase: Bytes
): Promise<UnlockedKey> {
  const file = await readKeyFile(publisher, label)
  if (file.isExternal) {
    throw new OtaError('USAGE', `key "${label}" is external: its file has no seed`, {
      hint: 'pass --sign-with ssh-agent, or --sign-with "PROGRAM ARG..."'
    })
  }
  const secret = await openBox(file, passphrase)
  try {
    const pair = keyPairFromSeed(secret.subarray(0, 32))
    const drawSecret = copy(secret.subarray(32))
    const signer = async (message: Bytes): Promise<Bytes> => sign(message, pair)
    const key = { ...toKeyInfo(file), pair, drawSecret, sign: signer }
    if (equal(pair.key, file.key)) return key
    wipeKey(key)
    throw new OtaError('BAD_KEY', `the secret of key "${label}" does not match its public key`)
  } finally {
    wipe(secret)
  }
}

/**
 * Opens a key that signs through another program. `passphrase` is needed only for the draw secret.
 * Signatures are verified (`BAD_SIGNATURE`). Otherwise throws like `unlockKey`.
 */
export async function openExternalKey(
  publisher: PublisherContext,
  label: string,
  options: { readonly sign: ExternalSigner; readonly passphrase: Bytes | null }
): Promise<SigningKey> {
  const file = await readKeyFile(publisher, label)
  const info = toKeyInfo(file)
  const signer = verified(info, options.sign)
  if (options.passphrase === null) return { ...info, drawSecret: null, sign: signer }
  const secret = await openBox(file, options.passphrase)
  try {
    return { ...info, drawSecret: copy(secret.subarray(-32)), sign: signer }
  } finally {
    wipe(secret)
  }
}

/** Overwrites the secret half. */
export function wipeKey(key: Pick<SigningKey, 'drawSecret'> & { readonly pair?: KeyPair }): void {
  if (key.pair !== undefined) wipe(key.pair.secret)
  if (key.drawSecret !== null) wipe(key.drawSecret)
}

/** Loads the key pairs of local feeds. The caller must wipe them. */
export async function feedPairs(publisher: PublisherContext): Promise<readonly KeyPair[]> {
  const pairs: KeyPair[] = []
  try {
    for (const name of await publisher.disk.list(publisher.paths.feeds)) {
      if (!name.endsWith('.feed')) continue
      const seed = await readLineFile(publisher.disk, `${publisher.paths.feeds}/${name}`)
      pairs.push(keyPairFromSeed(seed))
      wipe(seed)
    }
    return pairs
  } catch (error) {
    for (const { secret } of pairs) wipe(secret)
    throw error
  }
}

/** Returns the encrypted key file. With its delegate, the importing home can connect at once. */
export async function exportKey(
  publisher: PublisherContext,
  label: string,
  { withDelegate }: { readonly withDelegate: boolean }
): Promise<Bytes> {
  const file = await readKeyFile(publisher, label)
  if (!withDelegate) return file.bytes
  const { readDelegateFiles } = await import('./delegate-key.ts')
  return encodeKeyExport({ key: file.bytes, ...(await readDelegateFiles(publisher, file)) })
}

/** Imports a file from `exportKey`. The feed seed is not transferred. */
export async function importKey(
  publisher: PublisherContext,
  line: Bytes,
  fileName: string
): Promise<KeyInfo> {
  const { key, ...delegateFiles } = decodeKeyExport(fromLine(line, fileName), fileName)
  const file = decodeKeyFile(key, fileName)
  await checkLabelFree(publisher, file.label)
  await publisher.disk.makeFolder(publisher.paths.keys, 0o700)
  await publisher.disk.create(keyPath(publisher, file.label), toLine(file.bytes), 0o600)
  const { writeDelegateFiles } = await import('./delegate-key.ts')
  await writeDelegateFiles(publisher, file, delegateFiles)
  return toKeyInfo(file)
}

/** The delegates of the local keys. The caller must wipe them. */
export async function listDelegates(publisher: PublisherContext): Promise<readonly Delegate[]> {
  const keys = await listKeys(publisher)
  const { readDelegate } = await import('./delegate-key.ts')
  const delegates = await Promise.all(keys.map((key) => readDelegate(publisher, key)))
  return delegates.filter((delegate) => delegate !== null)
}

function toKeyInfo({ label, key, feed, drawRoot, isExternal }: KeyInfo): KeyInfo {
  return { label, key, feed, drawRoot, isExternal }
}

/** Wraps a signer to verify each signature it returns. */
function verified({ label, key }: KeyInfo, signer: ExternalSigner): ExternalSigner {
  return async (message) => {
    const signature = await signer(message)
    if (verify(message, signature, key)) return signature
    throw new OtaError(
      'BAD_SIGNATURE',
      `the external signer returned an invalid signature for "${label}"`,
      {
        hint: 'it signed with another key, or not exactly the bytes it was given'
      }
    )
  }
}

async function checkLabelFree(publisher: PublisherContext, label: string): Promise<void> {
  for (const path of [keyPath(publisher, label), feedPath(publisher, label)]) {
    if ((await publisher.disk.stat(path)) !== null) {
      throw new OtaError('USAGE', `key "${label}" already exists: ${path}`)
    }
  }
}

async function seal(
  publisher: PublisherContext,
  info: KeyInfo,
  input: { secret: Bytes; passphrase: Bytes; memory: number | null }
): Promise<Bytes> {
  const salt = publisher.random.fill(alloc(boxSaltBytes))
  const nonce = publisher.random.fill(alloc(boxNonceBytes))
  const options = { salt, nonce, cost: { ...boxCost, memory: input.memory ?? boxCost.memory } }
  const associatedData = encodePublic(info, { ...options, associatedData: alloc(0) })
  const box = await sealSecret(input.secret, input.passphrase, { ...options, associatedData })
  return concat([associatedData, box])
}

async function openBox(file: KeyFile, passphrase: Bytes): Promise<Bytes> {
  const others = otherAccentForms(passphrase)
  try {
    for (const form of [passphrase, ...others]) {
      const secret = await openSecret(file.box, form, file.options)
      if (secret !== null) return secret
    }
  } finally {
    for (const form of others) wipe(form)
  }
  throw new OtaError('NO_PERMISSION', `wrong passphrase for key "${file.label}"`)
}

/** Keyboards and editors write a letter and its accent as one character or as two. */
function otherAccentForms(passphrase: Bytes): readonly Bytes[] {
  // A string cannot be wiped.
  if (passphrase.every((byte) => byte < 0x80)) return []
  const text = toText(passphrase)
  const forms = new Set([text.normalize('NFC'), text.normalize('NFD')])
  return [...forms].filter((form) => form !== text).map(fromText)
}

async function readKeyFile(publisher: PublisherContext, label: string): Promise<KeyFile> {
  checkLabel(label)
  const path = keyPath(publisher, label)
  const line = await publisher.disk.read(path, userFileBytesMax)
  if (line === null) throw missingKeyError(label)
  return decodeKeyFile(fromLine(line, path), path)
}

function keyPath(publisher: PublisherContext, label: string): string {
  return `${publisher.paths.keys}/${label}.key`
}

function feedPath(publisher: PublisherContext, label: string): string {
  return `${publisher.paths.feeds}/${label}.feed`
}

/** Selects a local key that may decrypt, preferably of the given kind. Throws `NO_KEY`. */
export async function selectReaderKey(
  publisher: PublisherContext,
  trust: Trust,
  { label, isExternal }: { readonly label: string | null; readonly isExternal: boolean }
): Promise<KeyInfo> {
  const readers = readerRoles.flatMap((role) => roleMembers(trust, role))
  const candidates = (await listKeys(publisher)).filter(
    (info) =>
      (label ?? info.label) === info.label && readers.some(({ key }) => equal(key, info.key))
  )
  const chosen = candidates.find((info) => info.isExternal === isExternal) ?? candidates[0]
  if (chosen !== undefined) return chosen
  const text = label === null ? 'no local key can decrypt' : `key "${label}" cannot decrypt`
  throw new OtaError('NO_KEY', text, {
    hint: 'use a key with the role root, release, enrol or build: see ota-publish trust show'
  })
}

/** The public key that a card must carry for this signer, if any. */
export async function externalReaderKey(key: SigningKey): Promise<Bytes | undefined> {
  return key.isExternal ? (await deriveReaderPair(key.key, key.sign)).key : undefined
}

/** The pair with which an open signing key decrypts. Throws `NO_KEY` if it has none. */
export async function readerPairOf(
  trust: Trust,
  key: SigningKey & { readonly pair?: KeyPair }
): Promise<BoxPair> {
  const listed = listedReaderKey(trust, key.key)
  if (listed === null) {
    if (key.pair !== undefined) return boxPairOf(key.pair)
    throw new OtaError('NO_KEY', `the trust lists no reader key for external key "${key.label}"`, {
      hint: key.isExternal
        ? 'in a private network, write it with "keys card" and add it with "trust propose --card"'
        : 'omit --sign-with'
    })
  }
  const pair = await deriveReaderPair(key.key, key.sign)
  if (equal(pair.key, listed)) return pair
  throw new OtaError('NO_KEY', `the signer of "${key.label}" did not reproduce its reader key`, {
    hint: 'decrypting needs deterministic Ed25519 signatures (RFC 8032)'
  })
}
