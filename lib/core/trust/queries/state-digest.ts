/**
 * Hashes the signed statements that currently matter, so that two peers can tell whether they have the same.
 * A trust lists the network's keys, a control steers a rollout, an era schedules a fleet-wide change of
 * behaviour, and a key record distributes decryption keys.
 */

import { alloc, compare, concat, fromText, toHex, u32le, type Bytes } from '../../base/bytes.ts'
import type { TrustState } from '../state/trust-state.ts'
import { hash } from '../hash.ts'
import type { KnownEra, KnownRelease } from '../state/known-statement.ts'
import { conflictingReleases } from '../state/release-order.ts'
import { isLifted, resumeNumber } from './release-permission.ts'
import { heldRecords } from '../private/held-records.ts'
import { retirementOf } from '../../records/authority/control.ts'

const domainTag = fromText('upswell/authority/1')

/**
 * A 32-byte summary of the trust state, computed as BLAKE2b-256 over:
 * - the domain tag, the network id and the trust id (zeros if there is no trust)
 * - the channel count (u8) and, per channel by name: length (u8), name, newest release id
 * - the count (u32le) and the ascending ids of live controls, revokes, eras and key records
 *
 * It does not depend on evidence, the clock or pending statements.
 */
export function authorityDigest(trustState: TrustState): Bytes {
  const channels = newestByChannel(trustState)
  const parts: Bytes[] = [domainTag, trustState.network, trustState.trust?.id ?? alloc(32)]
  parts.push(Uint8Array.of(channels.length))
  for (const [name, release] of channels) {
    const bytes = fromText(name)
    parts.push(Uint8Array.of(bytes.byteLength), bytes, channelHeadId(trustState, release))
  }
  const live = liveIds(trustState)
  parts.push(u32le(live.length), ...live)
  return hash([concat(parts)])
}

/** Ids of live controls, revokes, eras and key records, ascending. */
export function liveIds(trustState: TrustState): readonly Bytes[] {
  const controls = trustState.controls.filter((control) => isLiveControl(trustState, control))
  const eras = trustState.eras.filter((era) => isNewestEra(trustState, era))
  const keyParts = heldRecords(trustState).flatMap(({ isInForce, ids }) => (isInForce ? ids : []))
  const others = [...controls, ...eras, ...trustState.revokes].map(({ id }) => id)
  return [...others, ...keyParts].toSorted(compare)
}

/** The newest admitted release of each channel, sorted by channel name. */
function newestByChannel({ releases }: TrustState): readonly [string, KnownRelease][] {
  const newest = new Map<string, KnownRelease>()
  for (const release of releases) {
    if (!newest.has(release.body.channel)) newest.set(release.body.channel, release)
  }
  return [...newest].toSorted(([a], [b]) => (a < b ? -1 : 1))
}

/** The release id or, if several share its number, the hash of the two lowest ids. */
function channelHeadId(trustState: TrustState, release: KnownRelease): Bytes {
  const ids = [release, ...conflictingReleases(trustState, release)]
    .map(({ id }) => id)
    .toSorted(compare)
  const [first, second] = ids
  return first === undefined || second === undefined ? release.id : hash([first, second])
}

/** Whether an admitted control is included in the digest. */
export function isLiveControl(
  trustState: TrustState,
  { id, body }: TrustState['controls'][number]
): boolean {
  const { action, release, resume } = body
  if (retirementOf(body) !== null) return true
  if (action === 'pause' || action === 'abort') return !isLifted(trustState, id)
  const entry = trustState.held.get(toHex(release))
  const isKept = entry?.status.tag === 'admitted' || entry?.status.tag === 'kept'
  if (action === 'resume') return isKept
  if (resume !== resumeNumber(trustState, release) || entry?.parsed.tag !== 'release') return false
  const { channel } = entry.parsed.known.body
  const head = trustState.releases.find((known) => known.body.channel === channel)
  if (head === undefined) return false
  return [head, ...conflictingReleases(trustState, head)].some(
    (known) => compare(known.id, release) === 0
  )
}

/** Whether no era of the same name has a higher sequence number. */
export function isNewestEra({ eras }: TrustState, era: KnownEra): boolean {
  return !eras.some(({ body }) => body.name === era.body.name && body.seq > era.body.seq)
}
