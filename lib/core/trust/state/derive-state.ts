/**
 * Computes the trust state from a set of signed statements: the current trust (the network's list of keys),
 * and which statements it puts in force. Also has basic lookups. A checkpoint is the trust from which a node
 * was told to start. "Held" means stored, and "settled" that a statement once had enough signatures.
 */

import { compare, equal, toHex, type Bytes } from '../../base/bytes.ts'
import type { TrustStateInput, TrustState, RetainedStatement } from './trust-state.ts'
import { findTrust, walkChain, type Checkpoint } from './chain.ts'
import { evaluateStatement } from './evaluate-statement.ts'
import type {
  KnownControl,
  KnownEra,
  KnownRelease,
  KnownRevoke,
  KnownTrust,
  ParsedStatement
} from './known-statement.ts'
import { byNumber } from './release-order.ts'
import { markReusedDraws } from './draw-reuse.ts'
import type { StatementItem, EvaluationContext } from './statement-status.ts'
import { retirementOf } from '../../records/authority/control.ts'

/** The state of a node that knows only its join string. */
export function emptyTrustState(network: Bytes, checkpoint: Checkpoint | null = null): TrustState {
  return deriveTrustState({ network, checkpoint, adopted: null, items: new Map() })
}

/** Computes the chain, the status of each statement and the lists of those in force. */
export function deriveTrustState(input: TrustStateInput): TrustState {
  const { network, checkpoint } = input
  const entries = [...input.items].toSorted(([a], [b]) => (a < b ? -1 : 1))
  const chain = walkChain({
    network,
    checkpoint,
    start: startingTrustId(input),
    trusts: entries.flatMap(([, { parsed }]) => (parsed.tag === 'trust' ? [parsed.known] : []))
  })
  const base: EvaluationContext = {
    network,
    checkpoint,
    chain,
    items: input.items,
    retirements: []
  }
  const retirements = entries.flatMap(([, item]) =>
    item.parsed.tag === 'control' &&
    isRetirement(item.parsed) &&
    evaluateStatement(item, base).tag === 'admitted'
      ? [item.parsed.known.body]
      : []
  )
  const context = { ...base, retirements }
  const all = entries.map(([hex, item]): [string, RetainedStatement] => [
    hex,
    withStatus(item, context)
  ])
  const held = new Map(markReusedDraws(all, context))
  const { current } = chain
  return {
    network,
    checkpoint,
    adopted: current ? { version: current.body.version, id: current.id } : input.adopted,
    trust: current,
    trusts: chain.path,
    fork: chain.fork,
    held,
    ...collectInForce(held)
  }
}

/**
 * Advances up to 256 steps from the current trust. Returns null at the end of the chain. The
 * caller persists each result before calling again.
 */
export function advanceChain(trustState: TrustState): TrustState | null {
  const next = deriveTrustState(toStateInput(trustState))
  const { adopted } = trustState
  const isEnd = adopted !== null && next.adopted !== null && equal(adopted.id, next.adopted.id)
  return isEnd || next.adopted === null ? null : next
}

/** Evaluates one statement, without checking for draw number reuse. */
export function withStatus(
  { parsed, settled }: StatementItem,
  context: EvaluationContext
): RetainedStatement {
  const status = evaluateStatement({ parsed, settled }, context)
  const isQuorate = status.tag === 'admitted' || status.tag === 'kept'
  return { parsed, settled: settled || isQuorate, status }
}

export function isRetirement(parsed: ParsedStatement): boolean {
  return parsed.tag === 'control' && retirementOf(parsed.known.body) !== null
}

/** Extracts the inputs from which the next state is derived. */
export function toStateInput(trustState: TrustState): TrustStateInput {
  const { network, checkpoint, adopted, held } = trustState
  return { network, checkpoint, adopted, items: held }
}

/** The newer of the adopted trust and the checkpoint; trust 1 if there is neither. */
function startingTrustId({ network, checkpoint, adopted }: TrustStateInput): Bytes {
  if (adopted !== null && adopted.version >= (checkpoint?.version ?? 0)) return adopted.id
  return checkpoint?.id ?? network
}

type InForce = Pick<TrustState, 'releases' | 'controls' | 'eras' | 'revokes' | 'lifted'>

function collectInForce(held: ReadonlyMap<string, RetainedStatement>): InForce {
  const releases: KnownRelease[] = []
  const controls: KnownControl[] = []
  const eras: KnownEra[] = []
  const revokes: KnownRevoke[] = []
  for (const { parsed, status } of held.values()) {
    if (status.tag !== 'admitted') continue
    if (parsed.tag === 'release') releases.push(parsed.known)
    if (parsed.tag === 'control') controls.push(parsed.known)
    if (parsed.tag === 'era') eras.push(parsed.known)
    if (parsed.tag === 'revoke') revokes.push(parsed.known)
  }
  const lifted = liftedBy(controls)
  return { releases: releases.toSorted(byChannel), controls, eras, revokes, lifted }
}

/** Hex ids lifted by the resumes among `controls`. */
export function liftedBy(controls: readonly KnownControl[]): ReadonlySet<string> {
  const resumes = controls.filter(({ body }) => body.action === 'resume')
  return new Set(resumes.flatMap(({ body }) => body.lifts.map(toHex)))
}

/** Sorts by channel name, then newest first, then by id. */
export function byChannel(a: KnownRelease, b: KnownRelease): number {
  return byNumber(a, b) || compare(a.id, b.id)
}

/** The trust that a statement references, if it is on this node's branch. */
export function namedTrust(trustState: TrustState, trustId: Bytes): KnownTrust | null {
  return findTrust(trustState.trusts, trustId)
}

/** Whether the current trust has expired. Expiry is not part of the trust state. */
export function isTrustExpired({ trust }: TrustState, nowMs: number): boolean {
  return trust !== null && trust.body.expiresMs <= nowMs
}

/** Finds a held release regardless of its status, as a node may still be running it. */
export function findStoredRelease(trustState: TrustState, id: Bytes): KnownRelease | null {
  const parsed = trustState.held.get(toHex(id))?.parsed
  return parsed?.tag === 'release' ? parsed.known : null
}

/** Every stored release, with or without a quorum. */
export function storedReleases({ held }: TrustState): readonly KnownRelease[] {
  return [...held.values()].flatMap(({ parsed }) =>
    parsed.tag === 'release' ? [parsed.known] : []
  )
}

/** Whether the join string's checkpoint has yet to be reached. Nothing is installed until then. */
export function isBelowCheckpoint({ checkpoint, trust }: TrustState): boolean {
  return checkpoint !== null && (trust?.body.version ?? 0) < checkpoint.version
}
