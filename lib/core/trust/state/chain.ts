/**
 * Finds a network's current trust, its signed list of keys. Each new version must be signed by enough root
 * keys of both its predecessor and itself. A fork is two valid successors with the same version.
 */

import { compare, equal, toHex, type Bytes } from '../../base/bytes.ts'
import { trustStepsMax } from '../../base/limits.ts'
import { memoize } from '../../base/memoize.ts'
import { hasUnknownCritical } from '../../records/authority/statement-body.ts'
import type { KnownTrust } from './known-statement.ts'
import { countSigners, hasQuorum, type QuorumCount } from './quorum.ts'

/** A trust pinned from outside the chain, by the join string or by earlier adoption. */
export interface Checkpoint {
  readonly version: number
  readonly id: Bytes
}

export interface TrustChain {
  /** The adopted trust, or null if it has not arrived. */
  readonly current: KnownTrust | null
  /** This node's branch, ascending by version. */
  readonly path: readonly KnownTrust[]
  /** Conflicting valid successors of one trust. An unresolved fork stops installs. */
  readonly fork: readonly KnownTrust[]
}

/** Root signatures under the previous trust and the new one. Both must suffice. */
export interface RotationCounts {
  readonly before: QuorumCount
  readonly own: QuorumCount
}

export function countRotationSigners(previous: KnownTrust, next: KnownTrust): RotationCounts {
  return {
    before: countSigners(previous.body, 'root', next),
    own: countSigners(next.body, 'root', next)
  }
}

/**
 * Whether `next` is a valid successor: it has a higher version, the same name and no lower epoch,
 * and meets the root thresholds of both trusts. Versions may be skipped.
 */
export function isSuccessor(previous: KnownTrust, next: KnownTrust): boolean {
  return successorTest(previous)(next)
}

// Trusts are immutable and the chain is walked again for each new one, so cache the results.
const successorTest = memoize((previous: KnownTrust) =>
  memoize((next: KnownTrust) => checkSuccessor(previous, next))
)

function checkSuccessor(previous: KnownTrust, next: KnownTrust): boolean {
  if (next.body.version <= previous.body.version) return false
  if (next.body.name !== previous.body.name || next.body.epoch < previous.body.epoch) return false
  const counts = countRotationSigners(previous, next)
  return hasQuorum(counts.before) && hasQuorum(counts.own)
}

/** Whether this version supports all of the trust's critical extensions. */
export function isSupportedTrust({ body }: KnownTrust): boolean {
  return !hasUnknownCritical({ tag: 'trust', trust: body })
}

export interface ChainInput {
  readonly trusts: readonly KnownTrust[]
  readonly network: Bytes
  /** Id of the starting trust: trust 1 or a checkpoint. */
  readonly start: Bytes
  readonly checkpoint: Checkpoint | null
}

/**
 * Walks from `start` towards the newest trust, at most 256 steps per call. `current` is null
 * if the starting trust is not held.
 */
export function walkChain(input: ChainInput): TrustChain {
  const trusts = input.trusts.filter(isSupportedTrust).toSorted(newestFirst)
  const start = trusts.find((trust) => equal(trust.id, input.start) && isSelfSigned(trust))
  const first = trusts.find(({ id }) => equal(id, input.network))
  if (start === undefined) return { current: null, path: first ? [first] : [], fork: [] }
  let current = start
  for (let step = 0; step < trustStepsMax; step++) {
    const next = findSuccessor(current, trusts)
    if (next === null) break
    current = next
  }
  const path = pathTo(current, first ?? start, trusts)
  return { current, path, fork: findFork(current, path, trusts, input.checkpoint) }
}

/** A trust known by its id alone must still be signed by its own roots. */
function isSelfSigned(trust: KnownTrust): boolean {
  return hasQuorum(countSigners(trust.body, 'root', trust))
}

function newestFirst(a: KnownTrust, b: KnownTrust): number {
  return b.body.version - a.body.version || compare(a.id, b.id)
}

/** The newest successor with no rival of the same version, or one that resolves a fork. */
function findSuccessor(current: KnownTrust, trusts: readonly KnownTrust[]): KnownTrust | null {
  const above = trusts.filter(({ body }) => body.version > current.body.version)
  const successors = above.filter((trust) => isSuccessor(current, trust))
  for (const trust of successors) {
    const rivals = successors.filter(({ body }) => body.version === trust.body.version)
    if (rivals.length === 1) return trust
    const resolver = above.find((candidate) =>
      rivals.every((rival) => isSuccessor(rival, candidate))
    )
    if (resolver !== undefined && isSoleResolver(resolver, above, rivals)) return resolver
  }
  return null
}

function isSoleResolver(
  resolver: KnownTrust,
  above: readonly KnownTrust[],
  rivals: readonly KnownTrust[]
): boolean {
  return !above.some(
    (other) =>
      other !== resolver &&
      other.body.version === resolver.body.version &&
      rivals.every((rival) => isSuccessor(rival, other))
  )
}

/** All trusts that are reachable from `first` and lead to `current`. */
function pathTo(
  current: KnownTrust,
  first: KnownTrust,
  trusts: readonly KnownTrust[]
): readonly KnownTrust[] {
  const ascending = trusts.toReversed().filter(({ body }) => body.version < current.body.version)
  const reached: KnownTrust[] = ascending.includes(first) ? [first] : []
  for (const trust of ascending) {
    if (trust !== first && reached.findLast((previous) => isSuccessor(previous, trust)))
      reached.push(trust)
  }
  const leading: KnownTrust[] = [current]
  for (const trust of reached.toReversed()) {
    if (leading.findLast((next) => isSuccessor(trust, next))) leading.push(trust)
  }
  return leading.toReversed()
}

/**
 * Finds conflicting successors at or above the current version. Older forks are ignored, so that
 * keys retired since then cannot stop the node.
 */
function findFork(
  current: KnownTrust,
  path: readonly KnownTrust[],
  trusts: readonly KnownTrust[],
  checkpoint: Checkpoint | null
): readonly KnownTrust[] {
  const isCheckpoint = checkpoint !== null && equal(checkpoint.id, current.id)
  const previous = path.findLast((trust) => trust !== current && isSuccessor(trust, current))
  const siblings = trusts.filter(
    (trust) =>
      !isCheckpoint &&
      trust !== current &&
      previous !== undefined &&
      trust.body.version === current.body.version &&
      isSuccessor(previous, trust)
  )
  if (siblings.length > 0) return [current, ...siblings].toSorted(newestFirst)
  // Only rivals can remain above the current trust: a sole successor would have been adopted.
  const above = trusts.filter((trust) => isSuccessor(current, trust))
  const rivals = above.filter(({ body }) => body.version === above[0]?.body.version)
  return rivals.length > 1 ? rivals : []
}

export function findTrust(trusts: readonly KnownTrust[], id: Bytes): KnownTrust | null {
  if (trusts.length <= 8) {
    for (const trust of trusts) if (equal(trust.id, id)) return trust
    return null
  }
  return indexById(trusts).get(toHex(id)) ?? null
}

// Trust lists are immutable and searched for every statement, so index them.
const indexById = memoize(
  (trusts: readonly KnownTrust[]) => new Map(trusts.map((trust) => [toHex(trust.id), trust]))
)
