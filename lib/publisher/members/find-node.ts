/** Finds the nodes that a command's argument means: by a server's name, a node's key, or the key of a report. */
import { toHex, type Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { escapeText } from '../../core/base/format-text.ts'
import type { PoolView } from '../../core/evidence/pool-view.ts'
import { findByIdPrefix, fromZ32, toZ32 } from '../../core/trust/z32.ts'
import {
  revokedAtMs,
  type Revocations,
  type Revocations as Revokes
} from '../../core/trust/revocations.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import type { PublisherHome } from '../trust-store.ts'
import { isSameSlot, readKnownNodes, type KnownNode, type KnownSlot } from './known-nodes.ts'

const minPrefixLength = 6
const maxListed = 8
const distinctScripts = /[\p{sc=Han}\p{sc=Hiragana}\p{sc=Katakana}\p{sc=Hangul}]/u

// oxlint-disable-next-line messages/no-matching -- The text is an argument of a command.
export const isFullKey = (text: string): boolean => /^[a-z0-9]{52}$/.test(text)

/**
 * The node with this key, key prefix, or present or former name; null if there is none. Throws
 * `USAGE` if another node that is not revoked could be meant.
 */
export function findNode(
  nodes: readonly KnownNode[],
  text: string,
  trustState: Revokes
): KnownNode | null {
  if (isFullKey(text)) return nodes.find(({ key }) => key === text) ?? null
  const similar = nodes.filter((node) => matches(node, text, resembles))
  const active = similar.filter((node) => !isRevoked(node, trustState))
  const exact = similar.filter((node) => matches(node, text, (name) => name === text))
  if (exact.length === 0) return null
  if (active.length > 1) {
    const choices = active.slice(0, maxListed).map((node) => nodeLabel(node, node.key))
    throw new OtaError(
      'USAGE',
      `"${escapeText(text)}" is ambiguous: ${active.length} nodes match`,
      {
        hint: `give one of their keys: ${choices.join(', ')}`
      }
    )
  }
  return exact.find((node) => active.includes(node)) ?? exact[0] ?? null
}

export interface NodeSlots {
  readonly slots: readonly KnownSlot[]
  /** Slots that it has left to another node, and of which only its certificate is revoked. */
  readonly left: readonly (KnownSlot & { readonly holder: KnownNode })[]
}

/**
 * What to revoke to end the membership of `node`. Anyone with the invite file can claim any slot, so
 * this throws `USAGE` if it would take the only slot of a node in `others`.
 */
export function slotsToRevoke(
  node: KnownNode,
  others: readonly KnownNode[],
  trustState: Revokes
): NodeSlots {
  if (node.slots.length === 0) {
    throw new OtaError('USAGE', `node ${nodeLabel(node)} has no slot of an invite`, {
      hint: 'it joined without one, or it is already revoked'
    })
  }
  const live = liveSlots(node, trustState)
  if (live.length === 0) throw new OtaError('NOTHING_TO_DO', `node ${nodeLabel(node)} is revoked`)
  const holderOf = (slot: KnownSlot): KnownNode | undefined =>
    others.find((other) => {
      if (!other.slots.some((claim) => isSameSlot(claim, slot))) return false
      const own = liveSlots(other, trustState)
      return own.length > 0 && own.every((claim) => live.some((one) => isSameSlot(one, claim)))
    })
  const left = live.flatMap((slot) => {
    const holder = holderOf(slot)
    return holder === undefined ? [] : [{ ...slot, holder }]
  })
  const slots = live.filter((slot) => !left.some((one) => isSameSlot(one, slot)))
  const [shared] = left
  if (slots.length > 0 || shared === undefined) return { slots, left }
  const args = live.map((entry) => `${entry.invite}:${entry.slot}`).join(' ')
  throw new OtaError(
    'USAGE',
    `slot ${shared.slot} of node ${nodeLabel(node)} is also claimed by ${nodeLabel(shared.holder)}`,
    { hint: `to end both claims: ota-publish revoke ${args}` }
  )
}

/** The key and the current name, safe for a terminal. */
export function nodeLabel({ key, names }: KnownNode, shownKey = key.slice(0, 8)): string {
  const name = names[0]?.name ?? ''
  return name === '' ? shownKey : `${shownKey} (${escapeText(name)})`
}

function matches(
  { key, names }: KnownNode,
  text: string,
  isMatch: (name: string, text: string) => boolean
): boolean {
  if (text.length >= minPrefixLength && key.startsWith(text)) return true
  return names.some(({ name }) => name !== '' && isMatch(name, text))
}

/** Whether a reader could take `name` for `text`, given case, padding and letters of other scripts. */
function resembles(name: string, text: string): boolean {
  const typed = Array.from(fold(text))
  const shown = fold(name)
  return [shown, shown.split(/\s/)[0] ?? ''].some((candidate) => {
    const letters = Array.from(candidate)
    return (
      letters.length === typed.length &&
      letters.every((letter, i) => mayLookAlike(letter, typed[i] ?? ''))
    )
  })
}

function fold(text: string): string {
  const invisible = /[\p{M}\p{Default_Ignorable_Code_Point}]/gu
  return text.normalize('NFKD').replace(invisible, '').trim().toLowerCase()
}

function mayLookAlike(a: string, b: string): boolean {
  const [low, high] = a < b ? [a, b] : [b, a]
  return a === b || (low < '\u0080' && high >= '\u0080' && !distinctScripts.test(high))
}

export function liveSlots({ key, slots }: KnownNode, trustState: Revokes): readonly KnownSlot[] {
  const node = fromZ32(key)
  return slots.filter(
    ({ invite, slot }) => revokedAtMs(trustState, { invite: fromZ32(invite), slot, node }) === null
  )
}

export function isRevoked(node: KnownNode, trustState: Revokes): boolean {
  return node.slots.length > 0 && liveSlots(node, trustState).length === 0
}

interface Service {
  readonly key: string
  readonly name: string
  readonly channel: string | null
  readonly state: string
  readonly member: boolean
}

/**
 * Returns at least one, and at most one for each channel. Throws `USAGE` if there is none, or if
 * nodes that are not one server's could be meant.
 */
export function findServices<T extends Service>(
  all: readonly T[],
  { text, channel }: { readonly text: string; readonly channel: string | null },
  trustState: Revocations
): readonly T[] {
  const find = (rows: readonly T[]): T[] => {
    const unseen = { slots: [], seenMs: 0 }
    const known = rows.map(({ key, name }) => ({ ...unseen, key, names: [{ name, seenMs: 0 }] }))
    const key = findNode(known, text, trustState)?.key
    return rows.filter((row) => row.key === key)
  }
  const findAll = (rows: readonly T[]): T[] => {
    const named = rows.filter(({ name }) => name === text)
    const channels = new Set(named.map((row) => row.channel))
    const isOneServer = channels.size > 1 && named.every((row) => row.member === named[0]?.member)
    if (!isOneServer) return find(rows)
    return [...channels].flatMap((one) => find(rows.filter((row) => row.channel === one)))
  }
  const rows = all.filter((row) => row.channel === (channel ?? row.channel))
  // A replaced machine stays listed for a week, often under the same name.
  const online = findAll(rows.filter(({ state }) => state !== 'offline'))
  const found = online.length > 0 ? online : findAll(rows)
  if (found.length > 0) return found
  const where = channel === null ? '' : ` on channel ${escapeText(channel)}`
  throw new OtaError('USAGE', `no node "${escapeText(text)}" is known${where}`, {
    hint: 'give a name or key that "ota-publish nodes" shows'
  })
}

/**
 * Completes keys as `nodes` and `status` show them. Names are not accepted, since a node that lies
 * can take any. Throws `USAGE` unless a text is a whole key, or the start of exactly one known key.
 */
export async function findReportingKeys(
  { publisher, authority, pool }: PublisherHome & { readonly pool: PoolView },
  { id }: KnownRelease,
  texts: readonly string[]
): Promise<readonly Bytes[]> {
  if (texts.length === 0) return []
  // A node that lies may send nothing but its reports.
  const heard = [...pool.reporters(toHex(id)), ...pool.members(publisher.clock.wallMs())]
  const known = [
    ...heard.map(({ key }) => key),
    ...(await readKnownNodes(publisher)).map(({ key }) => fromZ32(key)),
    ...authority.trustState.controls.flatMap(({ body }) => body.exclude)
  ]
  const keys = texts.map((text) => {
    if (isFullKey(text)) return fromZ32(text)
    if (known.some((key) => toZ32(key).startsWith(text))) return findByIdPrefix(text, known, 'node')
    throw new OtaError('USAGE', `no known node has a key that starts with "${escapeText(text)}"`, {
      hint: 'for the whole keys, run: ota-publish nodes --long'
    })
  })
  return [...new Map(keys.map((key) => [toHex(key), key])).values()]
}
