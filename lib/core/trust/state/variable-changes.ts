/**
 * Orders the signed changes of each channel's environment variables, and decides which are in force and which
 * can be dropped. Nodes try each change; later changes state its verdict, `passed` or `failed`. A change
 * lapses if a new trust (the network's signed list of keys) removes its signers without keeping the change.
 */

import { compare, toHex, type Bytes } from '../../base/bytes.ts'
import { memoize } from '../../base/memoize.ts'
import { changeRefBytes, isForced, type EarlierChange } from '../../records/authority/variables.ts'
import { hash } from '../hash.ts'
import type { KnownChange } from './known-statement.ts'
import type { TrustState } from './trust-state.ts'

/**
 * This many newest changes are kept even if no later one refers to them, so that simultaneous ones all count.
 */
const recentChanges = 16

export interface ChannelChanges {
  /** Those in force, oldest first. A later one overrides the names that it shares with an earlier. */
  readonly changes: readonly KnownChange[]
  /** The verdicts that signers have stated, by reference. */
  readonly verdicts: ReadonlyMap<string, StatedVerdict>
  /** Those whose signers were removed by a trust that did not know of them, oldest first. */
  readonly lapsed: readonly KnownChange[]
  /** False while a change that the newest builds on is missing, or the newest has lost its quorum. */
  readonly isComplete: boolean
}

type StatedVerdict = Exclude<EarlierChange['verdict'], 'open'>
type Held = Pick<TrustState, 'held' | 'trust'>

const none: ChannelChanges = { changes: [], verdicts: new Map(), lapsed: [], isComplete: true }

/** The start of a change's id, in hex. */
export function changeRef({ id }: { readonly id: Bytes }): string {
  return toHex(id.subarray(0, changeRefBytes))
}

/** A change without edits only states verdicts. It has the number of the change that it concludes. */
export function isConfirmation({ body }: Pick<KnownChange, 'body'>): boolean {
  return body.edits.length === 0
}

/** `trustState` must be a snapshot, since the result is cached. */
export function channelChanges(trustState: TrustState, channel: string): ChannelChanges {
  return changesByChannel(trustState).get(channel) ?? none
}

export const changesByChannel = memoize(
  (trustState: TrustState): ReadonlyMap<string, ChannelChanges> =>
    new Map([...heldByChannel(trustState)].map(([channel, held]) => [channel, summarise(held)]))
)

/** The changes in force in every channel. */
export function allChanges(trustState: TrustState): readonly KnownChange[] {
  return [...changesByChannel(trustState).values()].flatMap(({ changes }) => changes)
}

/** Peers compare this beside the authority digest, which must stay as older versions compute it. */
export const variablesDigest = memoize((trustState: TrustState): Bytes => {
  const ids = allChanges(trustState).map(({ id }) => id)
  return hash([trustState.network, ...ids.toSorted(compare)]).subarray(0, 16)
})

/** Hex ids of the changes that are old and that no recent one needs. Independent of arrival order. */
export function obsoleteChanges(state: Held): readonly string[] {
  return [...heldByChannel(state).values()].flatMap((held) => {
    const recent = held.filter(({ isAdmitted }) => isAdmitted).slice(-recentChanges)
    const needed = new Set([
      ...recent.flatMap(({ known }) => neededBy(known)),
      ...summarise(held).lapsed.map(changeRef)
    ])
    const newest = held.findLastIndex(({ isAdmitted }) => isAdmitted)
    return held
      .filter((one, i) => i < newest && !recent.includes(one) && !needed.has(changeRef(one.known)))
      .map(({ known }) => toHex(known.id))
  })
}

interface StoredChange {
  readonly known: KnownChange
  readonly isAdmitted: boolean
  /** False once the trust's epoch counter has been raised, which ends all that removed keys have signed. */
  readonly isOfThisEpoch: boolean
}

function heldByChannel({ held, trust }: Held): ReadonlyMap<string, readonly StoredChange[]> {
  const all: StoredChange[] = []
  for (const { parsed, settled, status } of held.values()) {
    if (parsed.tag !== 'variables' || !settled) continue
    const named = held.get(toHex(parsed.known.body.head.trustId))?.parsed
    const isOfThisEpoch = named?.tag === 'trust' && named.known.body.epoch === trust?.body.epoch
    all.push({ known: parsed.known, isAdmitted: status.tag === 'admitted', isOfThisEpoch })
  }
  const byChannel = new Map<string, StoredChange[]>()
  for (const change of all.toSorted((a, b) => oldestFirst(a.known, b.known))) {
    const { channel } = change.known.body
    byChannel.set(channel, [...(byChannel.get(channel) ?? []), change])
  }
  return byChannel
}

/** The trust comes first, so that stolen keys cannot outrank their successors with a high number. */
export function oldestFirst(a: KnownChange, b: KnownChange): number {
  return byNumber(a, b) || compare(a.id, b.id)
}

function byNumber({ body: a }: KnownChange, { body: b }: KnownChange): number {
  return a.head.trustVersion - b.head.trustVersion || a.seq - b.seq
}

function edits({ body }: KnownChange, name: string): boolean {
  return body.edits.some((edit) => edit.name === name)
}

function statedBy(changes: readonly KnownChange[]): readonly (readonly [string, StatedVerdict])[] {
  return changes
    .flatMap(({ body }) => body.earlier)
    .flatMap(({ ref, verdict }) => (verdict === 'open' ? [] : [[toHex(ref), verdict] as const]))
}

/**
 * A confirmation outranks what other changes state, since a person has been told its verdict. For
 * the same reason, a simultaneous change fails if it would override a change that is confirmed.
 */
function statedVerdicts(changes: readonly KnownChange[]): ReadonlyMap<string, StatedVerdict> {
  const confirmations = changes.filter(isConfirmation)
  const confirmed = new Map(statedBy(confirmations.toReversed()))
  const forced = changes
    .filter(({ body }) => isForced(body))
    .map((known) => [changeRef(known), 'passed'] as const)
  const stated = new Map([...statedBy(changes), ...forced, ...confirmed])
  const overridesConfirmed = (known: KnownChange, index: number): boolean =>
    !confirmed.has(changeRef(known)) &&
    changes
      .slice(0, index)
      .filter((other) => byNumber(other, known) === 0)
      .filter((other) => confirmed.get(changeRef(other)) === 'passed')
      .some(({ body }) => body.edits.some(({ name }) => edits(known, name)))
  for (const known of changes.filter(overridesConfirmed)) stated.set(changeRef(known), 'failed')
  for (const known of confirmations) stated.set(changeRef(known), 'passed')
  return stated
}

function neededBy({ body }: KnownChange): readonly string[] {
  return body.earlier.filter(({ verdict }) => verdict !== 'failed').map(({ ref }) => toHex(ref))
}

function summarise(held: readonly StoredChange[]): ChannelChanges {
  const changes = held.filter(({ isAdmitted }) => isAdmitted).map(({ known }) => known)
  const verdicts = statedVerdicts(changes)
  const passed = changes.filter((known) => verdicts.get(changeRef(known)) === 'passed')
  const isReplaced = (known: KnownChange, name: string): boolean =>
    passed.some((other) => oldestFirst(known, other) < 0 && edits(other, name))
  const lapsed = held
    .filter(({ isAdmitted, isOfThisEpoch }) => !isAdmitted && isOfThisEpoch)
    .map(({ known }) => known)
    .filter((known) => known.body.edits.some(({ name }) => !isReplaced(known, name)))
  const refs = new Set(changes.map(changeRef))
  const newest = held.at(-1)
  const isComplete =
    newest?.isAdmitted === true && neededBy(newest.known).every((ref) => refs.has(ref))
  return { changes, verdicts, lapsed, isComplete }
}
