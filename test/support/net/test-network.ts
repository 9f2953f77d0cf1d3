/** Creates small signed networks and loopback gossip nodes for tests. */
import { Authority } from '../../../lib/core/authority/authority.ts'
import {
  alloc,
  concat,
  copy,
  equal,
  fromText,
  toHex,
  type Bytes
} from '../../../lib/core/base/bytes.ts'
import type { Clock, Log } from '../../../lib/core/base/ports.ts'
import { DAY } from '../../../lib/core/base/units.ts'
import type {
  EvidencePool,
  OfferResult,
  SetRef,
  SetView
} from '../../../lib/core/evidence/gossip-interface.ts'
import type { GossipOptions } from '../../../lib/net/gossip/options.ts'
import { GossipNetwork } from '../../../lib/net/gossip/gossip-network.ts'
import type { GossipAuthority } from '../../../lib/net/gossip/authority-source.ts'
import { realClock } from '../../../lib/host/system/clock.ts'
import { realRandom } from '../../../lib/host/system/random.ts'
import { encodeBody, type KnownBody } from '../../../lib/core/records/authority/statement-body.ts'
import {
  encodeCertificate,
  encodeInvite,
  encodeMembership,
  type InviteFields
} from '../../../lib/core/records/authority/membership.ts'
import { encodeCanonical, encodeStatement } from '../../../lib/core/records/authority/statement.ts'
import type { Trust } from '../../../lib/core/records/authority/trust.ts'
import { setKey } from '../../../lib/core/records/frames/set-ref.ts'
import { hash } from '../../../lib/core/trust/hash.ts'
import { keyPairFromSeed, sign, type KeyPair } from '../../../lib/core/trust/keys.ts'
import { signStatement } from '../../../lib/core/trust/sign.ts'

import { MemoryDisk } from '../core/memory-disk.ts'
import {
  foundNetwork,
  makeEra,
  makeRevoke,
  person,
  signEra,
  signTrust,
  testNowMs,
  type TrustSpec
} from '../core/statements.ts'

/** Derives a deterministic key pair from a name. */
export const pairOf = (name: string): KeyPair => keyPairFromSeed(hash([fromText(name)]))
export const nowMs = testNowMs

export interface TestNetwork {
  readonly id: Bytes
  readonly signer: KeyPair
  readonly enrol: KeyPair
  /** The body of the first trust. */
  readonly trust: Trust
  /** Encoded statements: trust versions 1 and 2, and an era. */
  readonly first: Bytes
  readonly second: Bytes
  readonly era: Bytes
}

/** Creates a network with one signer, two trust versions and an announced era. */
export function makeNetwork(
  access: Trust['access'] = 'any',
  fields: Omit<TrustSpec, 'roles'> = {}
): TestNetwork {
  const one = { members: [1] }
  const roles = { root: one, release: one, brake: one }
  const { id, trust, first } = foundNetwork({
    issuedMs: nowMs,
    access,
    feeds: [],
    ...fields,
    roles
  })
  const second = signTrust(id, { ...trust, version: 2 }, [1])
  const era = signEra(id, makeEra(id, { name: 'next', noticeMs: 3 * DAY }), [1])
  const statements = {
    first: encodeStatement(first),
    second: encodeStatement(second),
    era: encodeStatement(era)
  }
  return { id, signer: person(1), enrol: person(4), trust, ...statements }
}

export function seal(network: Bytes, body: KnownBody, pairs: readonly KeyPair[]): Bytes {
  const { type, bytes } = encodeBody(body)
  const canonical = encodeCanonical(network, type, bytes)
  const entries = pairs.map((pair) => signStatement(canonical, pair))
  return encodeStatement({ network, type, body: bytes, entries })
}

/** Slot `slot` of the invite that `name` selects, for `node`. */
export function membershipOf(
  { id, enrol }: TestNetwork,
  slot: number,
  node: KeyPair,
  { name = 'invite', ...fields }: Partial<InviteFields> & { readonly name?: string } = {}
): Bytes {
  const invite = pairOf(name)
  const inviteBytes = encodeInvite({
    network: id,
    invite: invite.key,
    issuedMs: nowMs,
    notAfterMs: 0,
    slots: 8,
    weight: 1,
    rights: 0,
    labels: [],
    enrol: enrol.key,
    ext: [],
    ...fields
  })
  const certificate = encodeCertificate({
    network: id,
    invite: invite.key,
    slot,
    node: node.key,
    issuedMs: nowMs
  })
  return encodeMembership(
    { canonical: inviteBytes, signature: sign(inviteBytes, enrol) },
    { canonical: certificate, signature: sign(certificate, invite) }
  ).wire
}

/** Revokes slots of an invite, or with none all of it. */
export function revokeOf(
  { id, enrol }: TestNetwork,
  slots: readonly number[],
  name = 'invite'
): Bytes {
  const revoke = makeRevoke(id, pairOf(name).key, { slots })
  return seal(id, { tag: 'revoke', revoke }, [enrol])
}

const testSet: SetRef = { type: 32, subject: alloc(8).fill(2), a: 0, b: 1, c: 0 }
const noSet: SetRef = { type: 0, subject: alloc(8), a: 0, b: 0, c: 0 }

/** A fake pool keyed on the first byte: 0xff is rejected, 0x75 is a membership, 0x02 is lazy. */
class OpenPool implements EvidencePool {
  readonly items = new Map<string, { readonly id: Bytes; readonly wire: Bytes; ref: SetRef }>()
  offers = 0

  offer(item: Bytes): OfferResult {
    this.offers += 1
    const id = hash([item])
    if (item[0] === 0xff) return { answer: 'rejected', id: null, spread: 'none', ref: null }
    if (this.items.has(toHex(id))) return { answer: 'duplicate', id, spread: 'none', ref: null }
    const ref = item[0] === 0x75 ? noSet : testSet
    this.items.set(toHex(id), { id, wire: copy(item), ref })
    return { answer: 'accepted', id, spread: item[0] === 2 ? 'lazy' : 'eager', ref }
  }

  sets(): readonly SetView[] {
    return [noSet, testSet].map((ref) => {
      const all = [...this.items.values()].filter((item) => setKey(item.ref) === setKey(ref))
      return { ref, count: all.length, kthRank: alloc(8).fill(0xff), members: all }
    })
  }

  get(id: Bytes): Bytes | null {
    return this.items.get(toHex(id))?.wire ?? null
  }

  has(item: Bytes): boolean {
    return this.items.has(toHex(hash([item])))
  }
}

export const item = (kind: number, number: number): Bytes =>
  concat([Uint8Array.of(kind, number >> 8, number & 0xff), alloc(130).fill(7)])

export interface Node<P extends EvidencePool = OpenPool> {
  readonly gossip: GossipNetwork
  readonly authority: Authority
  readonly pool: P
  readonly events: { readonly event: string; readonly facts: object }[]
}

interface Closer {
  teardown(fn: () => unknown, options?: { order?: number }): void
}

export type NodeOptions = Partial<GossipOptions> & {
  readonly knows?: readonly Bytes[]
  readonly disk?: MemoryDisk
  /** Defaults to the fixed test date. */
  readonly wallMs?: () => number
  /** Defaults to real timers. */
  readonly timers?: Pick<Clock, 'steadyMs' | 'after'>
}

export interface TestNodeDeps<P extends EvidencePool> {
  readonly network: Pick<TestNetwork, 'id'>
  readonly makePool: (authority: Authority) => P
  /** Replaces the authority that peers see. */
  readonly shows?: (authority: Authority) => GossipAuthority
}

/** Starts a loopback node with a fake pool and closes it on teardown. */
export function makeNode(
  t: Closer,
  network: TestNetwork,
  options: NodeOptions = {}
): Promise<Node> {
  return makeNodeWith(t, { network, makePool: () => new OpenPool() }, options)
}

/** Like `makeNode`, with a custom pool. */
export async function makeNodeWith<P extends EvidencePool>(
  t: Closer,
  deps: TestNodeDeps<P>,
  options: NodeOptions = {}
): Promise<Node<P>> {
  const { network, makePool } = deps
  const { knows = [], wallMs = () => nowMs, timers = realClock(), disk, ...rest } = options
  const events: { event: string; facts: object }[] = []
  const log: Log = (event, facts = {}) => events.push({ event, facts })
  const authority = await Authority.open(disk ?? new MemoryDisk(), log, {
    folder: 'home',
    join: { network: network.id, checkpoint: null },
    nowMs: wallMs
  })
  for (const statement of knows) await authority.intake(statement, 'test')
  const pool = makePool(authority)
  const visible = deps.shows?.(authority) ?? authority
  const clock: Clock = {
    wallMs,
    steadyMs: () => timers.steadyMs(),
    after: (delayMs, fn) => timers.after(delayMs, fn)
  }
  const gossip = new GossipNetwork(clock, realRandom(), log, {
    authority: visible,
    pool,
    options: {
      network: network.id,
      keyPair: null,
      port: null,
      host: '127.0.0.1',
      peers: [],
      bootstrap: 'none',
      rendezvous: false,
      membership: null,
      nodePair: null,
      settleMs: () => 500,
      ...rest
    }
  })
  await gossip.ready()
  t.teardown(() => gossip.close())
  return { gossip, authority, pool, events }
}

export const sameTrustState = (x: Pick<Node, 'authority'>, y: Pick<Node, 'authority'>): boolean => {
  const [a, b] = [x.authority.trustState, y.authority.trustState]
  return a.held.size === b.held.size && equal(a.trust?.id ?? alloc(1), b.trust?.id ?? alloc(2))
}
