/** Selects the signed records that go into a bundle or mirror. */
import { equal, toHex, type Bytes } from '../../../base/bytes.ts'
import type { Believed } from '../../../trust/belief/believed.ts'
import type { KnownRelease } from '../../../trust/belief/known.ts'
import { compareOrder } from '../../../trust/belief/order.ts'
import type { Shelf } from './ports.ts'

/** First byte of encoded evidence. The pool also persists other kinds of record. */
const evidenceByte = 0x01

/**
 * Returns every statement a peer would get, so that no pause or abort is omitted, plus
 * attestations, brakes and beacons. Node reports are excluded, because a hand-picked sample proves
 * nothing.
 *
 * With `release`, newer releases and other channels are excluded too: the importing node would wait
 * for content it cannot get.
 */
export function papersOf(
  { authority, pool }: Pick<Shelf, 'authority' | 'pool'>,
  release: KnownRelease | null
): readonly Bytes[] {
  const { believed } = authority
  const excluded = release === null ? new Set<string>() : excludedReleases(believed, release)
  const statements = authority
    .list()
    .filter(({ id }) => !excluded.has(toHex(id)))
    .flatMap(({ id }) => authority.read(id) ?? [])
  return [...statements, ...evidenceOf({ pool })]
}

/** Returns the persisted attestations, brakes and beacons. */
export function evidenceOf({ pool }: Pick<Shelf, 'pool'>): readonly Bytes[] {
  const records = pool.kept().map(({ wire }) => wire)
  return records.filter((wire) => wire[0] === evidenceByte && wire.byteLength > 1)
}

function excludedReleases({ held }: Believed, release: KnownRelease): ReadonlySet<string> {
  const { channel } = release.body
  const others = [...held.values()].flatMap(({ any }) => {
    if (any.tag !== 'release' || equal(any.known.id, release.id)) return []
    const isOlder =
      any.known.body.channel === channel && compareOrder(any.known.body, release.body) < 0
    return isOlder ? [] : [toHex(any.known.id)]
  })
  return new Set(others)
}
