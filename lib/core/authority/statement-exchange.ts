/** Chooses the statements to offer to peers and to request from them. */
import { compare, equal, toHex, type Bytes } from '../base/bytes.ts'
import { trustStepsMax } from '../base/limits.ts'
import { encodeStatement, STATEMENT } from '../records/authority/statement.ts'
import type { AuthId } from '../records/frames/authority.ts'
import type { TrustState, RetainedStatement } from '../trust/state/trust-state.ts'
import type { ParsedStatement } from '../trust/state/known-statement.ts'
import { keyPartType } from '../records/authority/key-record.ts'
import { keyPartOf } from '../trust/private/held-records.ts'
import { retirementOf } from '../records/authority/control.ts'
import { historicReleases } from '../trust/intake/eviction.ts'
import { namedTrust } from '../trust/state/derive-state.ts'
import { countSigners } from '../trust/state/quorum.ts'
import { memoize } from '../base/memoize.ts'

/** The record of tried ids is cleared at this size, at the cost of some repeated requests. */
const maxTried = 4_096

/** Trust versions listed first for a lagging peer, leaving room in the frame for the rest. */
const maxCatchUpTrusts = 128

/** Only admitted and kept statements are offered, never pending ones. */
function isOffered({ status }: RetainedStatement): boolean {
  return status.tag === 'admitted' || status.tag === 'kept'
}

/**
 * The AUTH_IDS list. It leaves out old releases, unless they are `inUse` here, and is ordered so that truncation loses the least important entries:
 * 1. The current trust and trust 1.
 * 2. Trusts above the peer's version `peerTrust`, ascending, so that it can catch up.
 * 3. Other quorum statements, newest first.
 * 4. Revokes, of which one stolen enrol key could create a thousand.
 * 5. The remaining trusts.
 */
export function offeredIds(
  trustState: TrustState,
  peerTrust: number,
  inUse: readonly Bytes[] = []
): readonly AuthId[] {
  const [historic, used] = [historicReleases(trustState), inUse.map(toHex)]
  const offered = [...trustState.held]
    .filter(([hex, held]) => isOffered(held) && (!historic.has(hex) || used.includes(hex)))
    .map(([, held]) => held)
  const ranked = offered.map((held) => ({ held, rank: rank(held, trustState, peerTrust) }))
  return ranked
    .toSorted(
      (a, b) => a.rank - b.rank || issuedMs(b.held) - issuedMs(a.held) || byId(a.held, b.held)
    )
    .map(({ held }) => toAuthId(held))
}

/**
 * The offered releases that have more signatures than their own, earlier trust asked for. A peer with
 * the same authority digest may lack those signatures, and with them the release's quorum.
 */
export const carriedReleases = memoize((trustState: TrustState): readonly Bytes[] => {
  const carried = trustState.releases.filter((release) => {
    const { trustId, trustVersion } = release.body.head
    if (trustVersion === trustState.trust?.body.version) return false
    if (historicReleases(trustState).has(toHex(release.id))) return false
    const named = namedTrust(trustState, trustId)
    return (
      named !== null && release.signers.length > countSigners(named.body, 'release', release).need
    )
  })
  return carried.map(({ id }) => id)
})

/** Whether this is a release that a new trust has left without its quorum. */
export function hasLostQuorum({ parsed, settled, status }: RetainedStatement): boolean {
  return parsed.tag === 'release' && settled && status.tag === 'pending'
}

/** An encoded statement with its signatures, or null if it is not offered. */
export function offeredBytes({ held }: TrustState, id: Bytes): Bytes | null {
  const entry = held.get(toHex(id))
  return entry !== undefined && isOffered(entry)
    ? encodeStatement(entry.parsed.known.statement)
    : null
}

/**
 * Selects the statements to request from a peer: unknown ones, and those for which it has more
 * signatures or the quorum that is missing here, as after a key rotation.
 *
 * The newest trust comes first, as it may follow directly; then intermediate trusts in
 * ascending order, at most 256; then the rest, newest release first and old trusts last. A
 * node with no trust requests only those it can verify by id: trust 1 and the checkpoint.
 */
export class StatementRequests {
  readonly #tried = new Map<string, number>()
  #chain: TrustState['trusts'] = []
  #retirements = 0

  /** Records that a statement was tried with `sigs` signatures under the current chain. */
  recordAttempt(trustState: TrustState, hex: string, sigs: number): void {
    this.#resetIfChainChanged(trustState)
    if (this.#tried.size >= maxTried) this.#tried.clear()
    this.#tried.set(hex, Math.max(sigs, this.#tried.get(hex) ?? 0))
  }

  /** Forgets all attempts, so that the statements of a failed batch are requested again. */
  clear(): void {
    this.#tried.clear()
  }

  list(trustState: TrustState, ids: readonly AuthId[]): readonly Bytes[] {
    this.#resetIfChainChanged(trustState)
    const wanted = ids.filter((entry) => this.#isWanted(trustState, entry))
    return sortByUrgency(wanted, trustState.trust?.body.version ?? 0).map(({ id }) => id)
  }

  #isWanted(trustState: TrustState, { id, sigs }: AuthId): boolean {
    const { trust, network, checkpoint, adopted } = trustState
    const hex = toHex(id)
    const held = trustState.held.get(hex)
    if (trust === null) {
      const roots = [network, checkpoint?.id, adopted?.id]
      return held === undefined && roots.some((root) => root !== undefined && equal(root, id))
    }
    if (sigs <= (this.#tried.get(hex) ?? -1)) return false
    return held === undefined || sigs > held.parsed.known.signers.length || hasLostQuorum(held)
  }

  /** A new trust may accept signatures that earlier ones did not, and a retirement makes room. */
  #resetIfChainChanged({ trusts, controls }: TrustState): void {
    const count = controls.filter(({ body }) => retirementOf(body) !== null).length
    if (trusts === this.#chain && count === this.#retirements) return
    this.#retirements = count
    this.#chain = trusts
    this.#tried.clear()
  }
}

/** Old trusts requested ahead of other statements, which probably reference one of them. */
const recentTrusts = 16

function sortByUrgency(ids: readonly AuthId[], version: number): readonly AuthId[] {
  const ascending = ids.filter(({ type }) => type === STATEMENT.trust).toSorted((a, b) => a.a - b.a)
  const above = ascending.filter(({ a }) => a > version)
  const newest = above.slice(-1)
  const between = above.slice(0, -1).slice(0, trustStepsMax - 1)
  const old = ascending.filter(({ a }) => a <= version).toReversed()
  const others = ids
    .filter(({ type }) => type !== STATEMENT.trust)
    .toSorted(
      (a, b) => typePriority(a) - typePriority(b) || b.a - a.a || b.b - a.b || compare(a.id, b.id)
    )
  const recent = old.slice(0, recentTrusts)
  return [...newest, ...between, ...recent, ...others, ...old.slice(recentTrusts)]
}

/** Controls, key records and variables sort first, so that they arrive before their release. */
function typePriority({ type }: AuthId): number {
  return [STATEMENT.control, keyPartType, STATEMENT.variables].includes(type) ? 0 : 1
}

function toAuthId({ parsed }: RetainedStatement): AuthId {
  const { id, signers } = parsed.known
  const base = { type: typeOf(parsed), id, a: 0, b: 0, sigs: signers.length }
  if (parsed.tag === 'trust') return { ...base, a: parsed.known.body.version }
  if (parsed.tag === 'release')
    return { ...base, a: parsed.known.body.epoch, b: parsed.known.body.seq }
  return base
}

function typeOf(parsed: ParsedStatement): number {
  return parsed.tag === 'other' ? parsed.known.body.type : STATEMENT[parsed.tag]
}

function rank(
  { parsed }: RetainedStatement,
  { network, trust }: TrustState,
  peerTrust: number
): number {
  if (parsed.tag !== 'trust') return parsed.tag === 'revoke' ? 3.5 : 3
  if (trust !== null && equal(parsed.known.id, trust.id)) return 0
  if (equal(parsed.known.id, network)) return 1
  const { version } = parsed.known.body
  const isNext = version > peerTrust && version <= peerTrust + maxCatchUpTrusts
  if (isNext) return 1 + version / Number.MAX_SAFE_INTEGER
  return 4 + (Number.MAX_SAFE_INTEGER - 4 - version)
}

function issuedMs({ parsed }: RetainedStatement): number {
  const body = keyPartOf(parsed) ?? parsed.known.body
  return 'head' in body ? body.head.issuedMs : 0
}

function byId(a: RetainedStatement, b: RetainedStatement): number {
  return compare(a.parsed.known.id, b.parsed.known.id)
}
