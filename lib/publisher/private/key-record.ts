/**
 * The key record of a private network: signing the next one, and making sure that no release is
 * encrypted for someone who has lost access.
 */
import type { Authority } from '../../core/authority/authority.ts'
import { equal, toHex, type Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import type { KeyRecord } from '../../core/records/authority/key-record.ts'
import { envelopeOf, isPrivate } from '../../core/records/authority/privacy.ts'
import type { Release } from '../../core/records/authority/release.ts'
import { encodeEntry } from '../../core/records/authority/signature-entries.ts'
import { encodeStatement } from '../../core/records/authority/statement.ts'
import { currentGroup } from '../../core/trust/private/current-group.ts'
import {
  nextRecord,
  type NextRecord,
  type RecordChange
} from '../../core/trust/private/next-record.ts'
import { wipe } from '../../core/trust/secretbox.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import type { PublisherContext } from '../context.ts'
import { currentTrust } from '../drafts/control.ts'
import type { Draft } from '../drafts/request.ts'
import { readerPairOf, type SigningKey } from '../keys/key-store.ts'

export type KeyChange = Partial<Pick<RecordChange, 'added' | 'revoked' | 'formerReaders'>>

/** Works offline. Throws `NO_KEY` or `OVER_LIMIT`, and then stores nothing. */
export async function writeKeyRecord(
  { clock, random }: PublisherContext,
  authority: Authority,
  key: SigningKey,
  { added = [], revoked = [], formerReaders = [] }: KeyChange
): Promise<NextRecord> {
  const reader = await readerPairOf(currentTrust(authority.trustState).body, key)
  const change = { author: key.key, reader, formerReaders, added, revoked, nowMs: clock.wallMs() }
  let next: NextRecord
  try {
    next = nextRecord(authority.trustState, change, random)
  } finally {
    wipe(reader.secret)
  }
  const parts: Bytes[] = []
  for (const part of next.parts) {
    const entry = encodeEntry({
      key: key.key,
      signature: await key.sign(part.canonical),
      proof: null
    })
    parts.push(encodeStatement({ ...part, entries: [entry] }))
  }
  for (const verdict of await Promise.all(parts.map((part) => authority.intake(part, 'commit')))) {
    if (verdict.tag === 'refused' || verdict.tag === 'pending')
      throw new OtaError(verdict.code, `the key record was refused: ${verdict.message}`)
  }
  return next
}

export function isPrivateNetwork({ trust }: TrustState): boolean {
  return trust !== null && isPrivate(trust.body)
}

/** Throws `STALE_KEYS` unless the newest key record can be used for a release. */
export function requireUsableRecord(trustState: TrustState, subject = 'release'): KeyRecord {
  const current = currentGroup(trustState)
  if (current.tag === 'usable') return current.record
  throw new OtaError('STALE_KEYS', `cannot encrypt the ${subject}: ${current.reason}`, {
    hint: 'an enroller runs: ota-publish rekey'
  })
}

/** Whether the release is encrypted as a new one would be. */
export function hasCurrentKey(trustState: TrustState, release: Release): boolean {
  if (!isPrivateNetwork(trustState)) return true
  const current = currentGroup(trustState)
  const group = envelopeOf(release)?.group
  return current.tag === 'usable' && group !== undefined && equal(group, current.record.group)
}

/** Throws `STALE_KEYS` for a release or variables drafted before a revocation, or before privacy was enabled. */
export function refuseStaleKey(trustState: TrustState, { id, body }: Draft): void {
  // Committing a published statement again only adds signatures.
  if (trustState.held.get(toHex(id))?.settled === true) return
  if (
    body.tag === 'variables' &&
    body.variables.edits.length > 0 &&
    !equal(requireUsableRecord(trustState, 'variables').group, body.variables.group)
  ) {
    const text = 'the variables are encrypted for a key that has been replaced'
    throw new OtaError('STALE_KEYS', text, { hint: 'nothing was published; set them again' })
  }
  if (body.tag !== 'release' || hasCurrentKey(trustState, body.release)) return
  requireUsableRecord(trustState)
  const text = isPrivate(body.release)
    ? 'the release is encrypted for a key that has been replaced'
    : 'the network is private, but the release is not encrypted'
  throw new OtaError('STALE_KEYS', text, { hint: 'nothing was published; propose it again' })
}
