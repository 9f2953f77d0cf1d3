/**
 * The extensions that mark a trust (a network's signed list of keys) or a release as private. A private
 * release's files are in encrypted cores (hypercores). Its envelope holds their keys, sealed to a group key
 * whose secret the members and signers have. See spec/private-releases.md.
 */

import { equal, type Bytes } from '../../base/bytes.ts'
import { decodeWhole, encodeWhole, struct, type Infer } from '../codec/codec.ts'
import { list, type Ext } from '../codec/collections.ts'
import { blob, key } from '../codec/primitives.ts'
import { readPolicyExtension } from './approval-extensions.ts'
import type { CoreRef, Release } from './release.ts'
import type { Trust } from './trust.ts'

/** Not critical: older nodes must still follow the trust, and report what a release requires. */
export const privacyTag = 128

/** The first version that can install a private release. */
export const privacySince = '0.6.0'

/** The X25519 key of a signer whose Ed25519 key is external and so cannot decrypt. */
export type ExternalReader = Infer<typeof externalReader>
const externalReader = struct({ signer: key, reader: key })

/** Both limits follow from the size of an extension. */
const externalReaders = list(15, externalReader)
export const privateCoresMax = 28

/** The keys of a private release's cores, sealed to a group key. */
export type Envelope = Infer<typeof envelope>
const envelope = struct({ group: key, sealed: blob(80 + 32 * privateCoresMax) })

export function isPrivate({ ext }: Pick<Trust | Release, 'ext'>): boolean {
  return ext.some(({ tag }) => tag === privacyTag)
}

export function privacyExtension(readers: readonly ExternalReader[]): Ext {
  return { tag: privacyTag, bytes: encodeWhole(externalReaders, readers, 'external signers') }
}

export function externalReadersOf({ ext }: Trust): readonly ExternalReader[] {
  const found = readPolicyExtension(ext, privacyTag, externalReaders)
  return typeof found === 'string' ? [] : found
}

/** The key that the trust lists for an external signer, or null. */
export function listedReaderKey(trust: Trust, signer: Bytes): Bytes | null {
  return externalReadersOf(trust).find((entry) => equal(entry.signer, signer))?.reader ?? null
}

export function envelopeExtension(value: Envelope): Ext {
  return { tag: privacyTag, bytes: encodeWhole(envelope, value, 'envelope') }
}

/** Null for a public release. Throws `NOT_CANONICAL` or `OVER_LIMIT`. */
export function envelopeOf({ ext }: Pick<Release, 'ext'>): Envelope | null {
  const found = ext.find(({ tag }) => tag === privacyTag)
  if (found === undefined) return null
  return decodeWhole(envelope, found.bytes, { what: 'envelope', bytesMax: 1_024 })
}

/** The cores of a decoded release, in the order in which its envelope lists them. */
export function releaseCores({
  artifacts,
  source
}: Pick<Release, 'artifacts' | 'source'>): readonly CoreRef[] {
  const cores = [...artifacts.flatMap(({ tree, patch }) => [tree, patch]), source?.core ?? null]
  return cores.filter((core) => core !== null)
}
