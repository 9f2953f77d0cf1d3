/** Selects the signed records that go into a bundle or mirror. */
import { equal, toHex, type Bytes } from '../../core/base/bytes.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { compareOrder } from '../../core/trust/state/release-order.ts'
import type { BundleStorage } from './bundle-storage.ts'
import { isVerdict } from '../../core/evidence/durable-records.ts'

/** First byte of encoded evidence. The pool also persists other kinds of record. */
const evidenceByte = 0x01

/**
 * Returns every statement a peer would get, so that no pause or abort is omitted, plus
 * attestations, brakes, beacons and the outcomes of rollouts. Node reports are excluded, because a
 * hand-picked sample proves nothing.
 *
 * With `release`, newer releases and other channels are excluded too: the importing node would wait
 * for content it cannot get.
 */
export function selectRecords(
  { authority, pool }: Pick<BundleStorage, 'authority' | 'pool'>,
  release: KnownRelease | null
): readonly Bytes[] {
  const { trustState } = authority
  const excluded = release === null ? new Set<string>() : excludedReleases(trustState, release)
  const statements = authority
    .list()
    .filter(({ id }) => !excluded.has(toHex(id)))
    .flatMap(({ id }) => authority.read(id) ?? [])
  const verdicts = pool
    .durable()
    .map(({ wire }) => wire)
    .filter(isVerdict)
  return [...statements, ...selectEvidence({ pool }), ...verdicts]
}

/** Returns the persisted attestations, brakes and beacons. */
export function selectEvidence({ pool }: Pick<BundleStorage, 'pool'>): readonly Bytes[] {
  const records = pool.kept().map(({ wire }) => wire)
  return records.filter((wire) => wire[0] === evidenceByte && wire.byteLength > 1)
}

function excludedReleases({ held }: TrustState, release: KnownRelease): ReadonlySet<string> {
  const { channel } = release.body
  const others = [...held.values()].flatMap(({ parsed }) => {
    if (parsed.tag !== 'release' || equal(parsed.known.id, release.id)) return []
    const isOlder =
      parsed.known.body.channel === channel && compareOrder(parsed.known.body, release.body) < 0
    return isOlder ? [] : [toHex(parsed.known.id)]
  })
  return new Set(others)
}
