/**
 * Seals the keys of a private release's cores (the hypercores with its files) into the release's envelope,
 * and recovers them. The envelope is encrypted to the network's group key, whose secret a reader gets from a
 * key record: a statement that holds the secret encrypted for each signer and member.
 */

import { concat, equal, toHex, type Bytes } from '../../base/bytes.ts'
import { OtaError } from '../../base/errors.ts'
import {
  envelopeOf,
  isPrivate,
  releaseCores,
  type Envelope
} from '../../records/authority/privacy.ts'
import type { CoreRef, Release } from '../../records/authority/release.ts'
import type { TrustState } from '../state/trust-state.ts'
import { boxPairFromSeed, seal, unseal, type BoxPair } from './box.ts'
import { coreCipher, type CoreCipher } from './core-cipher.ts'
import { heldRecords } from './held-records.ts'
import { openGroupSecrets, split, type ReaderSecret } from './record-boxes.ts'

/** By the hex key of the encrypted core. */
export type ReleaseCiphers = ReadonlyMap<string, CoreCipher>

/** `plain` lists the plaintext cores in the order of `releaseCores`. */
export function sealEnvelope(group: Bytes, releaseKey: Bytes, plain: readonly CoreRef[]): Envelope {
  return { group, sealed: seal(concat([releaseKey, ...plain.map(({ key }) => key)]), group) }
}

/** Null if no held record gives `reader` the group's secret. Throws for an invalid envelope. */
export function openRelease(
  trustState: TrustState,
  release: Release,
  reader: ReaderSecret
): ReleaseCiphers | null {
  const envelope = envelopeOf(release)
  const group = envelope === null ? null : findGroup(trustState, envelope.group, reader)
  if (envelope === null || group === null) return null
  const [releaseKey, ...plainKeys] = split(unseal(envelope.sealed, group))
  const cores = releaseCores(release)
  if (releaseKey === undefined || plainKeys.length !== cores.length) {
    throw new OtaError('NO_KEY', 'the envelope of the release does not contain its keys', {
      hint: 'publish it again'
    })
  }
  return new Map(
    cores.map((core, index) => {
      const plain = { ...core, key: plainKeys[index] ?? core.key }
      return [toHex(core.key), coreCipher(releaseKey, plain)]
    })
  )
}

/** A secret is checked against its public key, so any record may supply it. */
export function findGroup(
  trustState: TrustState,
  key: Bytes,
  reader: ReaderSecret
): BoxPair | null {
  for (const { read } of heldRecords(trustState)) {
    const record = read()
    for (const secret of record === null ? [] : openGroupSecrets(record, reader)) {
      const pair = boxPairFromSeed(secret)
      if (equal(pair.key, key)) return pair
    }
  }
  return null
}

/** The private release that has this core, or null. Drafts without a quorum do not count. */
export function privateReleaseOf({ held }: TrustState, core: CoreRef): Release | null {
  for (const { parsed, settled } of held.values()) {
    if (parsed.tag !== 'release' || !settled || !isPrivate(parsed.known.body)) continue
    const { body } = parsed.known
    if (releaseCores(body).some(({ key }) => equal(key, core.key))) return body
  }
  return null
}
