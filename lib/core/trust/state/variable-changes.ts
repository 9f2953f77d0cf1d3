/** Orders the changes of variables that a node holds, and decides which to keep. */
import { compare, toHex, type Bytes } from '../../base/bytes.ts'
import { memoize } from '../../base/memoize.ts'
import { changeRefBytes, type EarlierChange } from '../../records/authority/variables.ts'
import { hash } from '../hash.ts'
import type { KnownChange } from './known-statement.ts'
import type { TrustState } from './trust-state.ts'

/** These are kept whatever later authors knew, so that simultaneous changes all count. */
const recentChanges = 16

export interface ChannelChanges {
  /** Those in force, oldest first. A later one overrides the names that it shares with an earlier. */
  readonly changes: readonly KnownChange[]
  /** The verdicts that later changes state, by reference. */
  readonly verdicts: ReadonlyMap<string, Exclude<EarlierChange['verdict'], 'open'>>
  /** False while a change that the newest builds on is missing, or the newest has lost its quorum. */
  readonly isComplete: boolean
}

type Held = Pick<TrustState, 'held'>

const none: ChannelChanges = { changes: [], verdicts: new Map(), isComplete: true }

/** The start of a change's id, in hex. */
export function changeRef({ id }: { readonly id: Bytes }): string {
  return toHex(id.subarray(0, changeRefBytes))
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
    const needed = new Set(recent.flatMap(({ known }) => neededBy(known)))
    const newest = held.findLastIndex(({ isAdmitted }) => isAdmitted)
    return held
      .filter((one, i) => i < newest && !recent.includes(one) && !needed.has(changeRef(one.known)))
      .map(({ known }) => toHex(known.id))
  })
}

interface HeldChange {
  readonly known: KnownChange
  readonly isAdmitted: boolean
}

function heldByChannel({ held }: Held): ReadonlyMap<string, readonly HeldChange[]> {
  const all: HeldChange[] = []
  for (const { parsed, settled, status } of held.values()) {
    if (parsed.tag === 'variables' && settled)
      all.push({ known: parsed.known, isAdmitted: status.tag === 'admitted' })
  }
  const byChannel = new Map<string, HeldChange[]>()
  for (const change of all.toSorted(oldestFirst)) {
    const { channel } = change.known.body
    byChannel.set(channel, [...(byChannel.get(channel) ?? []), change])
  }
  return byChannel
}

/** The trust comes first, so that stolen keys cannot outrank their successors with a high number. */
function oldestFirst({ known: a }: HeldChange, { known: b }: HeldChange): number {
  const byTrust = a.body.head.trustVersion - b.body.head.trustVersion
  return byTrust || a.body.seq - b.body.seq || compare(a.id, b.id)
}

function neededBy({ body }: KnownChange): readonly string[] {
  return body.earlier.filter(({ verdict }) => verdict !== 'failed').map(({ ref }) => toHex(ref))
}

function summarise(held: readonly HeldChange[]): ChannelChanges {
  const changes = held.filter(({ isAdmitted }) => isAdmitted).map(({ known }) => known)
  const stated = changes
    .flatMap(({ body }) => body.earlier)
    .flatMap(({ ref, verdict }) => (verdict === 'open' ? [] : [[toHex(ref), verdict] as const]))
  const refs = new Set(changes.map(changeRef))
  const newest = held.at(-1)
  const isComplete =
    newest?.isAdmitted === true && neededBy(newest.known).every((ref) => refs.has(ref))
  return { changes, verdicts: new Map(stated), isComplete }
}
