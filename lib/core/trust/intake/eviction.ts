/** Storage limits for statements that have reached their quorum. */
import { equal, toHex, type Bytes } from '../../base/bytes.ts'
import {
  authoritySetBytesMax,
  authoritySetMax,
  permanentStatementsMax,
  releasesKeptMax
} from '../../base/limits.ts'
import type { TrustState, HeldStatement } from '../state/trust-state.ts'
import type { ParsedStatement, KnownControl, KnownRelease } from '../state/known-statement.ts'
import type { Ledger } from '../state/ledger.ts'
import { byNumber } from '../state/release-order.ts'
import { byChannel } from '../state/derive-state.ts'
import { isLiveControl, isNewestEra } from '../queries/state-digest.ts'
import { inServiceOf } from '../../records/authority/in-service-extension.ts'
import { rotatedKeysOf } from '../../records/authority/kept-invites.ts'
import { heldRecords, keyPartOf } from '../private/held-records.ts'

export interface Retention {
  /** Releases this node runs, retains or is fetching. They are exempt from eviction. */
  readonly inUse?: readonly Bytes[]
  /** The number of statements at which eviction begins. */
  readonly statementsMax?: number | undefined
}

/** How far a batch may exceed the statement limit before eviction runs. */
const batchSlack = 256
/** How many releases are retained after the one in service, apart from the newest. */
const laterReleasesMax = 16

/**
 * Evicts the oldest obsolete statements once there are more than 256, or more than 8 MiB.
 *
 * Never evicted: trusts, unlifted refusals, floors and their releases, resumes, the newest eras,
 * variables, revokes and key records in force, each channel's newest releases and its release in service, and
 * releases in use. Eviction therefore never changes the digest, and a flood cannot displace a
 * refusal. Those statements may exceed the limit, up to a quota per trust (`exceedsQuota`).
 */
export function evictStatements(
  ledger: Ledger,
  { inUse = [], statementsMax = authoritySetMax }: Retention,
  isEndOfBatch = true
): void {
  const isOverLimit = (slack = 0): boolean =>
    ledger.settledCount > statementsMax + slack || ledger.settledBytes > authoritySetBytesMax
  if (!isOverLimit(isEndOfBatch ? 0 : batchSlack)) return
  const { candidates, needed } = scan(ledger, inUse)
  for (const { hex } of candidates.toSorted(byEvictionOrder)) {
    if (!isOverLimit()) return
    if (!needed.has(hex)) ledger.drop([hex])
  }
  const tails = evictableByChannel(ledger, needed)
  while (isOverLimit()) {
    const oldest = takeOldest(tails)
    if (oldest === null) return
    ledger.drop([toHex(oldest.id)])
  }
}

/**
 * Whether the referenced trust (for a revoke, the signing key) has used up its quota of
 * non-evictable statements. Earlier arrivals stay, so a refusal cannot be displaced. Each trust has
 * its own quota, which previously retired keys cannot use.
 */
export function exceedsQuota(ledger: Ledger, parsed: ParsedStatement): boolean {
  if (ledger.settledCount < permanentStatementsMax || !isPermanent(parsed)) return false
  let others = 0
  for (const held of ledger.held.values()) {
    if (held.settled && isPermanent(held.parsed) && sharesQuota(held.parsed, parsed)) others++
  }
  return others >= permanentStatementsMax
}

function isPermanent(parsed: ParsedStatement): boolean {
  switch (parsed.tag) {
    case 'control':
      return parsed.known.body.action !== 'widen'
    case 'release':
      return parsed.known.body.floor.tag !== 'none'
    case 'era':
    case 'revoke':
      return true
    case 'trust':
    case 'variables':
    case 'other':
    default:
      return false
  }
}

function sharesQuota(existing: ParsedStatement, parsed: ParsedStatement): boolean {
  if (parsed.tag === 'revoke' || existing.tag === 'revoke') {
    if (existing.tag !== parsed.tag) return false
    return existing.known.signers.some((key) =>
      parsed.known.signers.some((other) => equal(key, other))
    )
  }
  const isNamed = 'head' in parsed.known.body && 'head' in existing.known.body
  if (!isNamed || existing.tag !== parsed.tag) return false
  return equal(existing.known.body.head.trustId, parsed.known.body.head.trustId)
}

/** An evictable statement other than an admitted release. Lower ranks are evicted first. */
interface Candidate {
  readonly hex: string
  readonly rank: number
  readonly issuedMs: number
}

function byEvictionOrder(a: Candidate, b: Candidate): number {
  return a.rank - b.rank || a.issuedMs - b.issuedMs || (a.hex < b.hex ? -1 : 1)
}

interface ScanResult {
  readonly candidates: readonly Candidate[]
  /** Hex ids of the releases that must be retained. */
  readonly needed: ReadonlySet<string>
}

/** Finds the eviction candidates and the protected releases in one pass. */
function scan(ledger: Ledger, inUse: readonly Bytes[]): ScanResult {
  const candidates: Candidate[] = []
  const needed = new Set(inUse.map(toHex))
  const draws = new Map<number, string>()
  const lapsed: KnownRelease[] = []
  ledger.held.forEach((held, hex) => {
    const { parsed, settled } = held
    if (parsed.tag === 'control') protectForControl(parsed.known, ledger, needed)
    if (parsed.tag === 'release' && settled)
      protectForRelease(parsed.known, hex, { ledger, needed, draws })
    if (ledger.waiting.has(hex)) return
    if (parsed.tag === 'release' && held.status.tag === 'pending') lapsed.push(parsed.known)
    const rank = evictionRank(held, ledger)
    if (rank !== null) candidates.push({ hex, rank, issuedMs: issuedMs(parsed) })
  })
  protectNewest(lapsed.toSorted(byChannel), needed)
  return { candidates, needed }
}

/** Eviction order. Null if never evicted, or only as the oldest release of its channel. */
function evictionRank(held: HeldStatement, trustState: TrustState): number | null {
  const { parsed, status } = held
  switch (parsed.tag) {
    case 'trust':
    // These are dropped as soon as they are obsolete.
    case 'variables':
      return null
    case 'control': {
      const { action } = parsed.known.body
      if (action === 'resume') return null
      if (action === 'widen') {
        return status.tag === 'admitted' && isLiveControl(trustState, parsed.known) ? null : 1
      }
      return trustState.lifted.has(toHex(parsed.known.id)) ? 1 : null
    }
    case 'era':
      return isNewestEra(trustState, parsed.known) ? null : 1
    case 'revoke':
      return status.tag === 'admitted' ? null : 0
    case 'release':
      if (status.tag === 'admitted') return null
      return status.tag === 'refused' ? 0 : 2
    case 'other':
    default:
      return isNeededKeyPart(held, trustState) ? null : 2
  }
}

/** A former enroller's record is needed until a successor has taken over its keys and invites. */
function isNeededKeyPart({ parsed, status }: HeldStatement, trustState: TrustState): boolean {
  const part = keyPartOf(parsed)
  if (part === null || status.tag === 'admitted') return part !== null
  const rotated = trustState.trust === null ? [] : rotatedKeysOf(trustState.trust.body)
  if (rotated.some(({ enrol }) => equal(enrol, part.author))) return true
  return !heldRecords(trustState).some(({ isInForce }) => isInForce)
}

/** A resume protects its release; an unlifted abort protects the release its floor names. */
function protectForControl(
  { id, body }: KnownControl,
  { lifted }: Ledger,
  needed: Set<string>
): void {
  const { action, release, floor } = body
  if (action === 'resume') needed.add(toHex(release))
  if (action !== 'abort' || floor.tag === 'none' || lifted.has(toHex(id))) return
  needed.add(toHex(floor.tag === 'self' ? release : floor.id))
}

interface ScanState {
  readonly ledger: Ledger
  readonly needed: Set<string>
  readonly draws: Map<number, string>
}

function protectForRelease(
  { body }: KnownRelease,
  hex: string,
  { ledger, needed, draws }: ScanState
): void {
  const { floor, drawNumber } = body
  if (floor.tag !== 'none' && !ledger.lifted.has(hex)) {
    needed.add(hex)
    if (floor.tag === 'release') needed.add(toHex(floor.id))
  }
  if (drawNumber === null) return
  // Keep both releases that share a draw number: without the first, the second would be admitted.
  const other = draws.get(drawNumber)
  if (other !== undefined) needed.add(hex).add(other)
  draws.set(drawNumber, hex)
}

/** Protects each channel's newest releases. Two with one number prove equivocation. */
function protectNewest(releases: readonly KnownRelease[], needed: Set<string>): void {
  for (let i = 0; i < releases.length; i++) {
    const isFirst = releases[i - 1]?.body.channel !== releases[i]?.body.channel
    if (isFirst) for (const { id } of newestFrom(releases, i)) needed.add(toHex(id))
  }
}

/** The newest eight releases of the channel beginning at `start`, at most two per number. */
function newestFrom(releases: readonly KnownRelease[], start: number): readonly KnownRelease[] {
  const newest: KnownRelease[] = []
  for (let i = start; i < releases.length && newest.length < releasesKeptMax; i++) {
    const release = releases[i]
    if (release === undefined || release.body.channel !== releases[start]?.body.channel) break
    const before = newest.at(-2)
    if (before === undefined || byNumber(before, release) !== 0) newest.push(release)
  }
  return newest
}

/**
 * What a new node needs of the channel beginning at `start`: the newest releases, and the one that
 * they name as in service, however many have failed since. Those in between are needed too, because
 * one of them may have completed after the newest were signed.
 */
function neededFrom(releases: readonly KnownRelease[], start: number): readonly KnownRelease[] {
  const newest = newestFrom(releases, start)
  const named = newest.flatMap(({ body }) => inServiceOf(body).completed)
  const channel = releases
    .slice(start)
    .filter(({ body }) => body.channel === newest[0]?.body.channel)
  const index = channel.findIndex(({ id }) => named.some((other) => equal(other, id)))
  if (index < 0) return newest
  return [...newest, ...channel.slice(Math.max(0, index - laterReleasesMax), index + 1)]
}

/** The evictable releases of each channel, oldest last. */
function evictableByChannel(
  { releases, held }: Ledger,
  needed: ReadonlySet<string>
): readonly KnownRelease[][] {
  const retained = new Set<unknown>([...needed].map((hex) => held.get(hex)?.parsed.known))
  const tails: KnownRelease[][] = []
  let tail: KnownRelease[] = []
  let channel: string | null = null
  for (const [i, release] of releases.entries()) {
    if (release.body.channel !== channel) {
      channel = release.body.channel
      tail = []
      tails.push(tail)
      for (const kept of neededFrom(releases, i)) retained.add(kept)
    }
    if (!retained.has(release)) tail.push(release)
  }
  return tails
}

/** Removes the earliest-issued release among those at the end of each channel's list. */
function takeOldest(tails: readonly KnownRelease[][]): KnownRelease | null {
  let oldest: KnownRelease[] | null = null
  for (const tail of tails) {
    const last = tail.at(-1)
    const best = oldest?.at(-1)
    const isOlder = best === undefined || (last?.body.head.issuedMs ?? 0) < best.body.head.issuedMs
    if (last !== undefined && isOlder) oldest = tail
  }
  return oldest?.pop() ?? null
}

/** The statement's signed date, or 0 for an unsupported type. */
export function issuedMs(parsed: ParsedStatement): number {
  if (parsed.tag === 'other') return 0
  return parsed.tag === 'trust' ? parsed.known.body.issuedMs : parsed.known.body.head.issuedMs
}
