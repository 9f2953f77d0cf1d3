/** Compares the members that answer now with those that are known, and says who is out of reach. */
import { toHex } from '../../core/base/bytes.ts'
import { escapeText, listFirst, pluralize } from '../../core/base/format-text.ts'
import { formatAge } from '../../core/base/quantities.ts'
import type { Release } from '../../core/records/authority/release.ts'
import { fromZ32, toZ32 } from '../../core/trust/z32.ts'
import {
  judgeSilence,
  rememberedMembers,
  silenceTimes,
  type ChannelMember,
  type SilentMembers
} from '../members/channel-size.ts'
import { readKnownNodes, type KnownNode } from '../members/known-nodes.ts'
import type { NodeList, NodeRow } from '../fleet/types.ts'
import type { PeerSession } from '../network/peer-session.ts'
import type { Operation } from '../context.ts'
import { networkRules } from '../../core/evidence/modes.ts'

const namedMax = 10

interface RollCall extends SilentMembers {
  readonly heard: readonly ChannelMember[]
}

type Home = Pick<PeerSession, 'authority' | 'peer'>

/** `known` are the nodes that this home remembers. */
export function callRoll(
  { authority: { trustState }, peer: { pool, gossip } }: Home,
  channel: string,
  { nodes, atMs, sample }: NodeList,
  known: readonly KnownNode[]
): RollCall {
  const remembered = new Map(
    rememberedMembers(known, trustState, channel).map((one) => [one.key, one])
  )
  const reports = new Map(
    (gossip?.status.table.list() ?? []).map(({ key, report }) => [toZ32(key), report])
  )
  const toMember = ({ key, name, ageMs, kind }: NodeRow): ChannelMember => ({
    key,
    name: key.startsWith(name) ? (remembered.get(key)?.name ?? name) : name,
    seenMs: Math.max(atMs - ageMs, remembered.get(key)?.seenMs ?? 0),
    joinedMs: pool.memberOf(fromZ32(key))?.issuedMs ?? 0,
    isAlone: (kind === null ? remembered.get(key) : reports.get(key))?.isAlone === true
  })
  const isPresent = ({ key }: { readonly key: string }): boolean =>
    pool.presence.get(toHex(fromZ32(key)))?.state !== 'left'
  const rows = nodes.filter(
    (row) => row.member && (row.channel ?? channel) === channel && isPresent(row)
  )
  // A node that never sends a status is known only from the census.
  const isSilent = ({ key, state, kind }: NodeRow): boolean =>
    state === 'offline' || (kind === null && remembered.has(key))
  const listed = new Set(nodes.map(({ key }) => key))
  const unlisted = sample ? [] : [...remembered.values()].filter(({ key }) => !listed.has(key))
  // Programs on users' machines come and go, as does anyone in an open network.
  const servers = rows.filter(
    (row) => isSilent(row) && row.kind !== 'library' && networkRules(pool).knowsMembers
  )
  const heard = rows.filter((row) => !isSilent(row)).map(toMember)
  const silent = [...servers.map(toMember), ...unlisted.filter(isPresent)]
  return { heard, ...judgeSilence(heard, silent, silenceTimes(trustState, channel, atMs)) }
}

export function reportSilence(
  { out }: Operation,
  { counted, missing }: SilentMembers,
  nowMs: number
): void {
  const describe = (members: readonly ChannelMember[]): string =>
    listFirst(
      members.map(
        ({ name, seenMs }) => `${escapeText(name)} (last seen ${formatAge(nowMs - seenMs)})`
      ),
      namedMax
    )
  if (counted.length > 0) {
    out.warn(
      `the plan includes ${pluralize(counted.length, 'node')} that did not answer: ${describe(counted)}; if one is gone for good, run: ota-publish revoke NODE`
    )
  }
  if (missing.length > 0)
    out.note(`the plan leaves out what has not answered: ${describe(missing)}`)
}

/** Call before a command stops seeding. A rollout among several nodes advances only while they have a peer. */
export async function warnIfOnlyPeer(
  { out }: Operation,
  home: Home & Pick<PeerSession, 'publisher'>,
  { channel, policy }: Release,
  list: NodeList
): Promise<void> {
  if (policy.plan.nodes <= 1) return
  const { nodes, peers } = list
  const { heard, counted } = callRoll(home, channel, list, await readKnownNodes(home.publisher))
  // Any peer that is no node is a seeder, which connects them too.
  const hasSeeder =
    peers > nodes.filter(({ state }) => state !== 'offline' && state !== 'unknown').length
  const alone = (heard.length > 0 ? heard : counted).filter(({ isAlone }) => isAlone)
  if (hasSeeder || alone.length === 0) return
  const names = listFirst(
    alone.map(({ name }) => escapeText(name)),
    namedMax
  )
  out.warn(
    `${names} ${alone.length === 1 ? 'has' : 'have'} no peer but this machine, so the rollout cannot go on without it; run: ota-publish seed`
  )
}
