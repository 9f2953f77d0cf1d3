/** Moves running servers from one invite to another, giving each a slot (numbered place) in the new one. */
import { equal, type Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { sleep } from '../../core/base/sleep.ts'
import { SECOND } from '../../core/base/units.ts'
import type { Certificate, Invite } from '../../core/records/authority/membership.ts'
import { type RemoteReply } from '../../core/records/frames/remote.ts'
import type { InviteFile } from '../../core/records/signer-exchange.ts'
import { sealGrant, type Move } from '../../core/trust/private/slot-grant.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import type { NodeRow } from '../fleet/types.ts'
import { RemoteSession, type RemoteLink } from './remote-session.ts'

const repeatMs = 3 * SECOND
const silenceMs = 15 * SECOND

type Claim = Pick<Certificate, 'node' | 'invite' | 'slot' | 'issuedMs'>
type Server = Pick<NodeRow, 'key' | 'name' | 'kind' | 'state' | 'member'>
export type NamedMove = Move & { readonly name: string }

/** The servers that are online and count, and whose newest certificate is from the invite `from`. */
export function movableServers(
  rows: readonly Server[],
  claims: readonly Claim[],
  from: Bytes
): readonly NamedMove[] {
  const oldestFirst = claims.toSorted((a, b) => a.issuedMs - b.issuedMs)
  const newest = new Map(oldestFirst.map((claim) => [toZ32(claim.node), claim]))
  return rows.flatMap(({ key, name, kind, state, member }) => {
    const claim = newest.get(key)
    const isServer = kind === 'daemon' && state !== 'offline' && member
    if (claim === undefined || !isServer || !equal(claim.invite, from)) return []
    return { name, node: claim.node, from, slot: claim.slot }
  })
}

/** A server keeps its slot number if that is free in the new invite. Throws if it has too few. */
export function assignSlots(
  moves: readonly NamedMove[],
  { slots }: Pick<Invite, 'slots'>,
  unavailable: readonly number[]
): readonly NamedMove[] {
  const used = new Set(unavailable)
  const take = (slot: number): boolean => {
    if (slot >= slots || used.has(slot)) return false
    used.add(slot)
    return true
  }
  const kept = new Set(moves.filter(({ slot }) => take(slot)))
  let next = 0
  return moves.map((move) => {
    if (kept.has(move)) return move
    while (next < slots && !take(next)) next++
    if (next < slots) return { ...move, slot: next }
    throw new OtaError('USAGE', `the new invite has too few free slots for ${moves.length} nodes`)
  })
}

/** Returns null once the node has stored its new membership, or else why not, as untrusted text. */
export async function moveNode(
  link: RemoteLink,
  file: InviteFile,
  move: Move,
  signal: AbortSignal
): Promise<string | null> {
  const { clock, random } = link
  const replies: RemoteReply[] = []
  const session = new RemoteSession(link, (reply) => replies.push(reply))
  const grant = sealGrant(file, move, { random, nowMs: Math.floor(clock.wallMs()) })
  const endMs = clock.steadyMs() + silenceMs
  for (let nextMs = 0; clock.steadyMs() < endMs; await sleep(clock, SECOND / 20, signal)) {
    signal.throwIfAborted()
    const [reply] = replies
    if (reply !== undefined) return reply.state === 'moved' ? null : reply.message
    if (clock.steadyMs() < nextMs) continue
    await session.send({ action: 'move', node: move.node, grant })
    nextMs = clock.steadyMs() + repeatMs
  }
  return 'it does not answer'
}
