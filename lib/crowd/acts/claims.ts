/** Uses beacons to detect that statements are being withheld from this node. */
import { equal, toHex, type Bytes } from '../../base/bytes.ts'
import type { Beacon } from '../../records/evidence/evidence.ts'
import type { Believed } from '../../trust/belief/believed.ts'
import type { Act } from './act.ts'
import type { BeaconBook } from './beacon-book.ts'
import { staleMs } from './freshness.ts'
import type { Ground } from './ground.ts'
import type { Claim } from './types.ts'

/** Whether a digest matches this node's current trust state or an earlier one. */
export type HadDigest = (digest: Bytes) => boolean

interface Report {
  readonly label: string
  readonly code: Claim['code']
  readonly said: Beacon
  /** The key's previous beacon also reported something this node lacks. */
  readonly again: boolean
}

/**
 * Finds a state that fresh beacons report and this node has never had (S39, S40). Uses the newest
 * beacon of each key and returns the most common claim.
 */
export function claimOf(
  store: BeaconBook,
  context: Ground,
  hadDigest: HadDigest,
  nowMs: number
): Claim | null {
  const reports = [...context.beacons].flatMap(([signer, { label }]): readonly Report[] => {
    const [newest, previous] = store.saidBy(signer)
    if (newest === undefined || !isFresh(newest, nowMs)) return []
    const code = classify(newest.said, context.believed, hadDigest)
    const previousCode = previous === undefined ? null : classify(previous.said, context.believed, hadDigest)
    return code === null ? [] : [{ label, code, said: newest.said, again: previousCode !== null }]
  })
  const [first] = reports.toSorted((a, b) => countMatching(reports, b) - countMatching(reports, a) || byPriority(a, b))
  if (first === undefined) return null
  const { trustVersion, trustId, digest } = first.said
  return {
    code: first.code,
    by: reports.map(({ label }) => label).toSorted(),
    majority: reports.length * 2 > context.beacons.size,
    alarm: reports.some(({ again }) => again),
    trustVersion,
    trustId,
    digest
  }
}

function isFresh({ tsMs, endMs }: Act<Beacon>, nowMs: number): boolean {
  return nowMs < tsMs + staleMs && nowMs <= endMs
}

/** Returns null if the beacon agrees with this node or is behind it. */
function classify(
  { trustVersion, trustId, digest }: Beacon,
  trustState: Believed,
  hadDigest: HadDigest
): Claim['code'] | null {
  const { trust, trusts, fork } = trustState
  // An unknown older trust is not missing: the chain may have skipped it.
  const isAhead = trustVersion >= (trust?.body.version ?? 0)
  const hasTrust = [...trusts, ...fork].some(({ id }) => equal(id, trustId))
  if (isAhead && !hasTrust) return 'TRUST_WITHHELD'
  return hadDigest(digest) ? null : 'WITHHELD'
}

function countMatching(reports: readonly Report[], report: Report): number {
  return reports.filter(
    ({ code, said }) => code === report.code && equal(said.digest, report.said.digest)
  ).length
}

/** A missing trust first, then the higher version, then the smaller digest. */
function byPriority(a: Report, b: Report): number {
  if (a.code !== b.code) return a.code === 'TRUST_WITHHELD' ? -1 : 1
  if (a.said.trustVersion !== b.said.trustVersion) return b.said.trustVersion - a.said.trustVersion
  return toHex(a.said.digest) < toHex(b.said.digest) ? -1 : 1
}
