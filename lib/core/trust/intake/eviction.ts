/**
 * Decides which old signed statements a node drops when it has too many, and which it stops passing on. A
 * trust is a version of the list of keys. A refusal is a pause or abort, in force until a resume lifts it. A
 * floor is the oldest release that nodes may run. The release in service is the newest whose rollout
 * completed.
 */

import { equal, toHex, type Bytes } from '../../base/bytes.ts'
import {
  authoritySetBytesMax,
  authoritySetMax,
  permanentStatementsMax,
  releasesKeptMax,
  releasesOfferedMin
} from '../../base/limits.ts'
import type { TrustState, RetainedStatement } from '../state/trust-state.ts'
import type {
  ParsedStatement,
  KnownControl,
  KnownRelease,
  KnownRevoke
} from '../state/known-statement.ts'
import type { Ledger } from '../state/ledger.ts'
import { byNumber, admittedReleases, namedInService } from '../state/release-order.ts'
import { byChannel } from '../state/derive-state.ts'
import { isLiveControl, isNewestEra } from '../queries/state-digest.ts'
import { inServiceOf } from '../../records/authority/release-extensions.ts'
import { rotatedKeysOf } from '../../records/authority/trust-extensions.ts'
import { heldRecords, keyPartOf } from '../private/held-records.ts'
import { isMerged, replaces } from '../merged-revokes.ts'
import { memoize } from '../../base/memoize.ts'
import { pathStatements } from '../queries/path-releases.ts'
import { refusals } from '../queries/release-permission.ts'
import { retirementOf } from '../../records/authority/control.ts'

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
  const isOver = (count: number): boolean =>
    ledger.settledCount > count || ledger.settledBytes > authoritySetBytesMax
  const slack = isEndOfBatch ? 0 : batchSlack
  if (!isOver(statementsMax + slack)) return
  // However many permanent statements there are, they leave half of the room to the others.
  const countMax = Math.max(statementsMax, countPermanent(ledger) + statementsMax / 2)
  const isOverLimit = (): boolean => isOver(countMax)
  if (!isOver(countMax + slack)) return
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
  if (parsed.tag === 'revoke' && replacedRevokes(ledger, parsed.known).length > 0) return false
  let others = 0
  for (const held of ledger.held.values()) {
    if (held.settled && isPermanent(held.parsed) && sharesQuota(held.parsed, parsed)) others++
  }
  return others >= permanentStatementsMax
}

/**
 * Hex ids of the revokes that `added` makes redundant. If `added` is redundant itself, its own id.
 */
export function replacedRevokes({ revokes }: TrustState, added: KnownRevoke): readonly string[] {
  const others = revokes.filter(({ id }) => !equal(id, added.id))
  if (others.some((other) => replaces(other, added))) return [toHex(added.id)]
  return others.filter((other) => replaces(added, other)).map(({ id }) => toHex(id))
}

/** Hex ids of all revokes that a merged revoke replaces. Older versions of Upswell stored both. */
export function redundantRevokes(trustState: TrustState): readonly string[] {
  const merged = trustState.revokes.filter(({ body }) => isMerged(body))
  return trustState.revokes
    .filter((revoke) => merged.some((other) => other !== revoke && replaces(other, revoke)))
    .map(({ id }) => toHex(id))
}

/** The statements that accumulate over the years. */
function countPermanent({ held, lifted }: TrustState): number {
  let count = 0
  held.forEach(({ parsed, status }, hex) => {
    const isRefusal = parsed.tag === 'control' && isPermanent(parsed) && !lifted.has(hex)
    const isKept = isRefusal || ['trust', 'revoke', 'variables'].includes(parsed.tag)
    if (isKept && status.tag === 'admitted') count++
  })
  return count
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
  const needed = new Set([...inUse.map(toHex), ...protectedReleases(ledger)])
  const lapsed: KnownRelease[] = []
  ledger.held.forEach((held, hex) => {
    const { parsed } = held
    if (ledger.waiting.has(hex)) return
    if (parsed.tag === 'release' && held.status.tag === 'pending') lapsed.push(parsed.known)
    const rank = evictionRank(held, ledger)
    if (rank !== null) candidates.push({ hex, rank, issuedMs: issuedMs(parsed) })
  })
  protectNewest(lapsed.toSorted(byChannel), needed)
  return { candidates, needed }
}

/** Hex ids of the releases that controls, floors, draws and the paths of old nodes depend on. */
function protectedReleases(trustState: TrustState): ReadonlySet<string> {
  const needed = new Set<string>()
  const draws = new Map<number, string>()
  trustState.held.forEach(({ parsed, settled }, hex) => {
    if (parsed.tag === 'control') protectForControl(parsed.known, trustState, needed)
    if (parsed.tag === 'release' && settled)
      protectForRelease(parsed.known, hex, { ledger: trustState, needed, draws })
  })
  for (const channel of new Set(trustState.releases.map(({ body }) => body.channel)))
    for (const hex of pathStatements(trustState, channel)) needed.add(hex)
  // A publisher that starts with no state derives the next draw number (index of random values) from this
  // release.
  const lastDraw = draws.get(Math.max(...draws.keys()))
  return lastDraw === undefined ? needed : needed.add(lastDraw)
}

/** Eviction order. Null if never evicted, or only as the oldest release of its channel. */
function evictionRank(held: RetainedStatement, trustState: TrustState): number | null {
  const { parsed, status } = held
  switch (parsed.tag) {
    case 'trust':
    // These are dropped as soon as they are obsolete.
    case 'variables':
      return null
    case 'control': {
      const { action } = parsed.known.body
      if (action === 'resume' || retirementOf(parsed.known.body) !== null) return null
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
function isNeededKeyPart({ parsed, status }: RetainedStatement, trustState: TrustState): boolean {
  const part = keyPartOf(parsed)
  if (part === null || status.tag === 'admitted') return part !== null
  const rotated = trustState.trust === null ? [] : rotatedKeysOf(trustState.trust.body)
  if (rotated.some(({ enrol }) => equal(enrol, part.author))) return true
  return !heldRecords(trustState).some(({ isInForce }) => isInForce)
}

/** A resume protects its release; an unlifted abort protects the release its floor names. */
function protectForControl(
  { id, body }: KnownControl,
  { lifted }: TrustState,
  needed: Set<string>
): void {
  const { action, release, floor } = body
  if (action === 'resume') needed.add(toHex(release))
  if (action !== 'abort' || floor.tag === 'none' || lifted.has(toHex(id))) return
  needed.add(toHex(floor.tag === 'self' ? release : floor.id))
}

interface ScanState {
  readonly ledger: TrustState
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
  const channel = releases
    .slice(start)
    .filter(({ body }) => body.channel === newest[0]?.body.channel)
  const since = namedInService(channel, newest).flatMap((release) => {
    const index = channel.indexOf(release)
    return channel.slice(Math.max(0, index - laterReleasesMax), index + 1)
  })
  return [...newest, ...since]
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

/** This many completed releases are still passed on: the one in service, and targets of rollbacks. */
const servedKept = 4

/**
 * Hex ids of the releases that are only history: nodes keep them for a while, but do not pass them
 * on. `trustState` must be a snapshot, since the result is cached.
 */
export const historicReleases = memoize((trustState: TrustState): ReadonlySet<string> => {
  if (trustState.releases.length <= releasesOfferedMin) return new Set()
  const needed = protectedReleases(trustState)
  const channels = new Set(trustState.releases.map(({ body }) => body.channel))
  const old = [...channels].flatMap((channel) => {
    const all = admittedReleases(trustState, channel)
    return all.slice(Math.max(releasesOfferedMin, countCurrent(trustState, all)))
  })
  return new Set(old.map(({ id }) => toHex(id)).filter((hex) => !needed.has(hex)))
})

/**
 * The number of releases, from the newest, that includes the last few that later ones name as being
 * in service. If there are too few of those, any release could be the one that a new node needs.
 */
function countCurrent(trustState: TrustState, releases: readonly KnownRelease[]): number {
  const named = releases.flatMap(({ body }) => inServiceOf(body).completed)
  let found = 0
  for (const [index, { id }] of releases.entries()) {
    const wasServed =
      named.some((other) => equal(other, id)) && refusals(trustState, id).aborted.length === 0
    if (wasServed && ++found === servedKept) return index + 1
  }
  return releases.length
}
