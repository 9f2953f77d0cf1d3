import type { Authority } from '../../core/authority/authority.ts'
import type { Clock } from '../../core/base/ports.ts'
import { SECOND } from '../../core/base/units.ts'
import { statusRecordsMax } from '../../core/records/frames/status.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import { awaitsRouteName } from '../../net/gossip/status/route-names.ts'
import type { PublisherPeer } from '../network/publisher-peer.ts'
import { isRevoked } from '../members/find-node.ts'
import type { KnownNode } from '../members/known-nodes.ts'
import { buildNodeRows, type NodeRowInput } from './node-rows.ts'
import type { NodeList } from './types.ts'
import { isPrivate } from '../../core/records/authority/privacy.ts'

/** The time that nodes have to answer a poll. */
export const answerMs = 6 * SECOND

/** Polls the fleet for node status for as long as `read` is called, about once a second. */
export class NodePoller {
  readonly #clock: Clock
  readonly #authority: Authority
  readonly #peer: PublisherPeer
  #connectedMs: number | null = null
  #gossip: PublisherPeer['gossip'] = null
  #polledMs = -Infinity
  #known: NonNullable<NodeRowInput['known']> = new Map()

  constructor(clock: Clock, authority: Authority, peer: PublisherPeer) {
    this.#clock = clock
    this.#authority = authority
    this.#peer = peer
  }

  /** Takes names and revocations from the nodes that this home remembers. */
  remember(nodes: readonly KnownNode[]): void {
    const { trustState } = this.#authority
    this.#known = new Map(
      nodes.map((node) => [node.key, { ...node, isRevoked: isRevoked(node, trustState) }])
    )
  }

  /** The name under which this home last saw a node, or null. */
  rememberedName(key: string): string | null {
    return this.#known.get(key)?.names[0]?.name || null
  }

  /** For how long there has been a peer; 0 without one. */
  get connectedForMs(): number {
    return this.#connectedMs === null ? 0 : this.#clock.steadyMs() - this.#connectedMs
  }

  /** Whether every known node, and at least one, has answered or has had the time to. */
  get isComplete(): boolean {
    const { connectedForMs } = this
    const statuses = this.#peer.gossip?.status.table.list() ?? []
    if (connectedForMs >= answerMs) return true
    return statuses.length > 0 && statuses.every(({ ageMs }) => ageMs <= connectedForMs)
  }

  /**
   * Whether there is nothing left to wait for: each node that the peers or this home know of has
   * answered the poll, and each peer that can be expected has sent its statements and evidence.
   */
  hasHeardAll(): boolean {
    const { nodes, sample, peers } = this.read()
    const { gossip } = this.#peer
    if (gossip === null || sample || !gossip.hasHeardAllPeers()) return false
    if (this.#authority.isBusy || this.#peer.countSyncedPeers() < peers) return false
    const answered = new Set(
      gossip.names
        .list()
        // In a private network, the name comes in a record of its own.
        .filter(({ ageMs, report }) => ageMs <= this.connectedForMs && report.name !== '')
        .filter(({ report }) => !awaitsRouteName(report))
        .map(({ key }) => toZ32(key))
    )
    const remembered = [...this.#known].filter(([, node]) => !node.isRevoked).map(([key]) => key)
    const expected = [...nodes.map(({ key }) => key), ...remembered]
    return answered.size > 0 && expected.every((key) => answered.has(key))
  }

  read(): NodeList {
    const { gossip, pool } = this.#peer
    const table = gossip?.status.table
    const peers = gossip?.peers().filter(({ ready }) => ready).length ?? 0
    const intervalMs = (table?.size ?? 0) > 200 ? 30 * SECOND : 10 * SECOND
    if (peers === 0 || gossip !== this.#gossip) this.#connectedMs = null
    this.#gossip = gossip
    const isDue =
      this.#connectedMs === null || this.#clock.steadyMs() >= this.#polledMs + intervalMs
    if (peers > 0 && isDue) {
      this.#polledMs = this.#clock.steadyMs()
      this.#connectedMs ??= this.#polledMs
      gossip?.status.poll()
    }
    const nowMs = this.#clock.wallMs()
    const sample = table?.isSample ?? false
    const { trust } = this.#authority.trustState
    const nodes = buildNodeRows({
      statuses: gossip?.names.list() ?? [],
      census: sample ? [] : pool.members(nowMs),
      releases: this.#authority.trustState.releases,
      pool,
      isPublic: trust ? !isPrivate(trust.body) : false,
      nowMs,
      known: this.#known,
      // A node is offline if it missed the first poll, or the last two.
      ageMaxMs: peers === 0 ? null : Math.min(this.connectedForMs, 2 * intervalMs + answerMs),
      isFirstPoll: peers > 0 && this.connectedForMs < answerMs,
      isTableFull: (table?.size ?? 0) >= statusRecordsMax
    })
    const total = Math.max(nodes.length, this.#peer.census(), table?.estimatedNodes ?? 0)
    return {
      atMs: nowMs,
      peers,
      ...(peers === 0 && gossip?.whyNoPeers()?.cause === 'refused' && { isRefused: true }),
      ageMs: nodes.length === 0 ? null : Math.min(...nodes.map(({ ageMs }) => ageMs)),
      sample: sample || (total > nodes.length && total > statusRecordsMax),
      total: total > statusRecordsMax ? total : nodes.length,
      nodes
    }
  }
}
