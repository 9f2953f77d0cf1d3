/** Remembers the names and slots of the nodes that this home has seen, in `nodes.json`. */
import { fromText, toText, type Bytes } from '../../core/base/bytes.ts'
import { DAY } from '../../core/base/units.ts'
import type { KnownStatus } from '../../net/gossip/status/status-table.ts'
import { decodeMembership } from '../../core/records/authority/membership.ts'
import * as json from '../../core/records/json-format.ts'
import { fromZ32, toZ32 } from '../../core/trust/z32.ts'
import type { PublisherContext } from '../context.ts'
import { revokedSlotsOf, type Revocations } from '../../core/trust/revocations.ts'
import { extendWatched, watchedFormat, type WatchedTime } from './watched-time.ts'

const maxNodes = 8_192
/** How many members unseen for `departedAfterMs` are kept, besides the last of each unrevoked invite. */
const maxDeparted = 256
const departedAfterMs = 30 * DAY
const maxNames = 8
const maxSlots = 256
/** How long former names, and nodes without an invite, are remembered. */
export const retentionMs = 7 * DAY

export interface PollResult {
  readonly statuses: readonly Pick<KnownStatus, 'key' | 'ageMs' | 'report'>[]
  /** Already verified. */
  readonly memberships: readonly { readonly wire: Bytes }[]
}

const slotFormat = json.struct({ invite: json.id, slot: json.count })
const nodeFormat = json.struct({
  key: json.id,
  /** Newest first. */
  names: json.array(json.struct({ name: json.string, seenMs: json.number })),
  /** Every slot that was certified for the key, revoked or not. */
  slots: json.array(slotFormat),
  /** The channel in its last status. */
  channel: json.optional(json.string),
  /** The group in its last status, under `handover.maxUnavailable`. */
  group: json.optional(
    json.struct({ id: json.string, members: json.count, maxUnavailable: json.count })
  ),
  /** Whether its last status said that its invite file is still on the machine. */
  hasInvite: json.optional(json.boolean),
  /** Whether its last status said that no other member is among its peers. */
  isAlone: json.optional(json.boolean),
  /** The release in its last status, and whether that status announced a shutdown. */
  last: json.optional(
    json.struct({ release: json.optional(json.id), hasStopped: json.optional(json.boolean) })
  ),
  /** Set for a program that uses the library. */
  program: json.optional(json.struct({ firstSeenMs: json.number })),
  /** The date of its earliest membership. */
  joinedMs: json.optional(json.number),
  seenMs: json.number
})
const file = json.struct(
  { nodes: json.array(nodeFormat), watched: json.optional(watchedFormat) },
  { v: 1 }
)

export type KnownSlot = json.Infer<typeof slotFormat>
export type KnownNode = json.Infer<typeof nodeFormat>

const pathOf = ({ paths }: PublisherContext): string => `${paths.home}/nodes.json`

/** A damaged file counts as empty, since peers supply most of it again. */
async function readFile(publisher: PublisherContext): Promise<json.Infer<typeof file>> {
  const bytes = await publisher.disk.read(pathOf(publisher))
  return bytes === null ? { nodes: [] } : json.parseOr(file, toText(bytes), () => ({ nodes: [] }))
}

export async function readKnownNodes(publisher: PublisherContext): Promise<readonly KnownNode[]> {
  return (await readFile(publisher)).nodes
}

/** When somebody was listening for nodes. Null if the file lacks that, as before version 0.19.0. */
export async function readWatchedTime(publisher: PublisherContext): Promise<WatchedTime | null> {
  return (await readFile(publisher)).watched ?? null
}

/** `isComplete`: the statuses are all that the peers have. */
export async function rememberNodes(
  publisher: PublisherContext,
  seen: PollResult & { readonly isComplete?: boolean },
  trustState: Revocations
): Promise<void> {
  const nowMs = publisher.clock.wallMs()
  const { nodes: known, watched: before = {} } = await readFile(publisher)
  const watched = seen.isComplete === true ? extendWatched(before, seen.statuses, nowMs) : before
  const merged = mergeNodes(known, seen, nowMs)
  const nodes = withoutDeparted(merged, seen, trustState, nowMs)
  const text = `${json.stringify(file, { nodes, watched })}\n`
  await publisher.disk.writeDurable(pathOf(publisher), fromText(text))
}

/** When there are too many, members are kept first, and then the most recently seen. */
export function mergeNodes(
  known: readonly KnownNode[],
  { statuses, memberships }: PollResult,
  nowMs: number
): readonly KnownNode[] {
  const nodes = new Map(known.map((entry) => [entry.key, entry]))
  const entryOf = (id: string): KnownNode =>
    nodes.get(id) ?? { key: id, names: [], slots: [], seenMs: 0 }
  for (const { wire } of memberships) {
    const { certificate } = decodeMembership(wire)
    const entry = entryOf(toZ32(certificate.node))
    const claim = { invite: toZ32(certificate.invite), slot: certificate.slot }
    const slots = [claim, ...entry.slots.filter((other) => !isSameSlot(other, claim))]
    const joinedMs = Math.min(entry.joinedMs ?? Infinity, certificate.issuedMs)
    nodes.set(entry.key, { ...entry, joinedMs, slots: slots.slice(0, maxSlots) })
  }
  for (const status of statuses) {
    const { group: _, ...entry } = entryOf(toZ32(status.key))
    const current = { name: shownName(status.report.name), seenMs: nowMs }
    const former = entry.names.filter(
      (other) => other.name !== current.name && nowMs - other.seenMs < retentionMs
    )
    // A private name may not have arrived yet.
    const names = current.name === '' ? entry.names : [current, ...former].slice(0, maxNames)
    const seenMs = Math.max(entry.seenMs, nowMs - status.ageMs)
    // Peers may pass on a status that is older than the one that this home saw.
    const isNewer = seenMs > entry.seenMs
    const isAlone = isNewer ? status.report.isAlone === true : entry.isAlone
    const { channel, group, running, hasStopped, hasInvite = entry.hasInvite } = status.report
    const last = {
      ...(running && { release: toZ32(running) }),
      ...(hasStopped !== undefined && { hasStopped })
    }
    nodes.set(entry.key, {
      ...entry,
      names,
      channel,
      seenMs,
      ...(isNewer && { last }),
      ...(group && { group }),
      ...(status.report.kind === 'library' && {
        program: entry.program ?? { firstSeenMs: seenMs }
      }),
      ...((isAlone === true || entry.isAlone === true) && { isAlone }),
      ...(hasInvite !== undefined && { hasInvite })
    })
  }
  return [...nodes.values()]
    .filter(({ slots, seenMs }) => slots.length > 0 || nowMs - seenMs < retentionMs)
    .toSorted(
      (a, b) => Math.sign(b.slots.length) - Math.sign(a.slots.length) || b.seenMs - a.seenMs
    )
    .slice(0, maxNodes)
}

/** Hides a name that contains a full key, which commands would take for that key. */
export function shownName(name: string): string {
  return /[a-z0-9]{52}/.test(name) ? '' : name
}

/** An invite keeps its last node, by which it can be revoked or carried over to a new enrol key. */
export function withoutDeparted(
  nodes: readonly KnownNode[],
  { memberships }: Pick<PollResult, 'memberships'>,
  trustState: Revocations,
  nowMs: number
): readonly KnownNode[] {
  const present = new Set(
    memberships.map(({ wire }) => toZ32(decodeMembership(wire).certificate.node))
  )
  const invites = new Set<string>()
  const isLastOfInvite = ({ invite }: KnownSlot): boolean =>
    !invites.has(invite) && revokedSlotsOf(trustState, fromZ32(invite)) !== null
  const departed = nodes
    .toSorted((a, b) => lastSignMs(b) - lastSignMs(a))
    .filter(({ key, slots, seenMs }) => {
      const isKept =
        present.has(key) || nowMs - seenMs < departedAfterMs || slots.some(isLastOfInvite)
      for (const { invite } of slots) invites.add(invite)
      return !isKept
    })
  const forgotten = new Set(departed.slice(maxDeparted))
  return nodes.filter((node) => !forgotten.has(node))
}

/** When the node was last seen, or else when it joined. */
export function lastSignMs({ seenMs, joinedMs = 0 }: KnownNode): number {
  return Math.max(seenMs, joinedMs)
}

export function isSameSlot(a: KnownSlot, b: KnownSlot): boolean {
  return a.invite === b.invite && a.slot === b.slot
}
