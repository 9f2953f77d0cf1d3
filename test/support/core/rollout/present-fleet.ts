import { alloc, equal, fromHex, toHex, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { slowIntervalMs } from '../../../../lib/core/evidence/presence-store.ts'
import { encodeEvidence, sealEvidence } from '../../../../lib/core/records/evidence/envelope.ts'
import type { Presence } from '../../../../lib/core/records/evidence/types.ts'
import { readPolicyFile } from '../../../../lib/core/rollout/plan/read-policy-file.ts'
import type { Decision } from '../../../../lib/core/rollout/state/decision.ts'
import type { DecideInput } from '../../../../lib/core/rollout/state/input.ts'
import type { Policy } from '../../../../lib/core/records/authority/policy.ts'
import {
  SimulatedFleet,
  type SimulatedFleetOptions,
  type SimulatedNode
} from './simulated-fleet.ts'

/** A fleet on its first release whose nodes send presence records, as rarely as they may. */
export class PresentFleet extends SimulatedFleet {
  /** Whether a node that starts a newer release stays without a result, as in an outage. */
  isInOutage: (node: SimulatedNode) => boolean = () => false
  readonly first: Bytes
  readonly #sent = new Map<SimulatedNode, { readonly text: string; readonly atMs: number }>()
  #seq = 0

  constructor(options: SimulatedFleetOptions) {
    super({ latencyMs: SECOND, ...options })
    this.first = this.installFirst(this.plan(), 2 * MINUTE)
  }

  plan(fields: object = {}): Policy {
    return readPolicyFile({ plan: 'auto', ...fields }, { nodes: this.nodes.length }).policy
  }

  /** The nodes that have begun an upgrade to the release. */
  starters(release: Bytes): SimulatedNode[] {
    return this.nodes.filter(({ attempts }) => attempts.includes(toHex(release)))
  }

  /** The phases in which the running nodes see the rollout. */
  phases(release: Bytes): string[] {
    const online = this.nodes.filter(({ off }) => !off)
    return [...new Set(online.map(({ memory }) => String(memory.runs[toHex(release)]?.phase)))]
  }

  leave(node: SimulatedNode): void {
    node.off = true
    this.#announce(node, 'left', null)
  }

  override inputOf(node: SimulatedNode): DecideInput {
    const input = super.inputOf(node)
    return { ...input, node: { ...input.node, attempted: node.attempts.map(fromHex) } }
  }

  override step(node: SimulatedNode): Decision {
    const isUndecided =
      node.attempts.length > 0 && !equal(node.running!, this.first) && this.isInOutage(node)
    node.health = isUndecided ? { loopedMs: null, isBad: false, isUndecided } : null
    const decision = super.step(node)
    const { live } = decision
    const isWaiting = live !== null && node.memory.runs[toHex(live)]?.phase === 'waiting'
    this.#announce(node, live === null ? 'idle' : isWaiting ? 'waiting' : 'started', live)
    node.nextMs = Math.min(node.nextMs, this.nowMs + slowIntervalMs)
    return decision
  }

  #announce(node: SimulatedNode, state: Presence['state'], live: Bytes | null): void {
    const running = node.running?.slice(0, 8) ?? alloc(8)
    const subject = live?.slice(0, 16) ?? alloc(16)
    const text = `${state} ${toHex(subject)} ${toHex(running)}`
    const last = this.#sent.get(node)
    if (last?.text === text && this.nowMs < last.atMs + slowIntervalMs) return
    this.#sent.set(node, { text, atMs: this.nowMs })
    const body = { tag: 'presence', presence: { state, running } } as const
    const ttlS = live === null ? 0 : slowIntervalMs / SECOND
    const draft = { subject, stage: 0, interval: 0, seq: ++this.#seq, ttlS, body }
    const bare = encodeEvidence(this.network.id, node.key, Math.floor(this.nowMs / SECOND), draft)
    this.pool.add(sealEvidence(bare, alloc(64)), this.nowMs)
    if (last?.text !== text) this.wake(SECOND)
  }
}
