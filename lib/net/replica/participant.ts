import type { Authority } from '../../core/authority/authority.ts'
import { draftKey, type OwnEvidenceLog } from '../../core/authority/own-evidence-log.ts'
import type { Bytes } from '../../core/base/bytes.ts'
import { noop } from '../../core/base/noop.ts'
import { SerialQueue } from '../../core/base/queue.ts'
import { SECOND } from '../../core/base/units.ts'
import type { Pool } from '../../core/evidence/pool.ts'
import type { GossipNetwork } from '../gossip/gossip-network.ts'
import type { EvidenceDraft } from '../../core/records/evidence/types.ts'
import { draftVote, type VoteRequest } from '../../core/rollout/approval/votes.ts'
import { decide } from '../../core/rollout/decide/decide.ts'
import type { Decision } from '../../core/rollout/state/decision.ts'
import type { DecideInput } from '../../core/rollout/state/input.ts'
import type { RolloutMemory } from '../../core/rollout/state/memory.ts'

/** The highest rate of anti-entropy rounds that peers answer. */
const syncIntervalMs = 10 * SECOND

interface ParticipantDeps {
  readonly authority: Pick<Authority, 'trustState'>
  readonly pool: Pool
  readonly ownEvidence: OwnEvidenceLog
  readonly gossip: Pick<GossipNetwork, 'publish' | 'startSyncRound'>
  readonly nodeKey: Bytes
  /** Called synchronously by every step. Must reject unless `memory` is on disk. */
  readonly persist: (memory: RolloutMemory, nowMs: number) => Promise<void>
}

interface Step {
  readonly decision: Decision
  /** Resolves to the number of records published; rejects if a write failed. */
  readonly published: Promise<number>
}

/**
 * The rollout step of the daemon and the library: decide, persist, sign, publish. Evidence is signed
 * only once the decision behind it is on disk; otherwise a restarted node could contradict it.
 */
export class Participant {
  readonly #deps: ParticipantDeps
  readonly #queue = new SerialQueue()
  /** Drafts stay here after a failed write, until a later step succeeds. */
  readonly #unsigned = new Map<string, EvidenceDraft>()
  #syncedMs = -Infinity
  #seen: {
    readonly trustState: unknown
    readonly hasPeers: boolean
    readonly atMs: number
  } | null = null

  constructor(deps: ParticipantDeps) {
    this.#deps = deps
  }

  /** Publishes the evidence signed before a restart, which peers may have lost. */
  republish(): void {
    const { ownEvidence, gossip } = this.#deps
    for (const evidence of ownEvidence.all()) gossip.publish(evidence.wire)
  }

  step(input: DecideInput): Step {
    const decision = this.#decide(input)
    const persisted = this.#deps.persist(decision.memory, input.nowMs)
    // The write may fail before the queued task awaits it.
    persisted.catch(noop)
    const published = this.#queue.run(async () => {
      for (const draft of decision.evidence) this.#unsigned.set(draftKey(draft), draft)
      await persisted
      const drafts = [...this.#unsigned.values()]
      await this.#publish(drafts, input.nowMs)
      this.#unsigned.clear()
      return drafts.length
    })
    return { decision, published }
  }

  /** Signs and publishes a vote; false if it repeats the current one. Throws as `draftVote`. */
  async vote(ballot: VoteRequest, nowMs: number): Promise<boolean> {
    const { authority, pool, ownEvidence, nodeKey } = this.#deps
    return await this.#queue.run(async () => {
      const { trustState } = authority
      const draft = draftVote(
        { trustState, pool, nodeKey, ownEvidence: ownEvidence.all(), nowMs },
        ballot
      )
      if (draft !== null) await this.#publish([draft], nowMs)
      return draft !== null
    })
  }

  async close(): Promise<void> {
    await this.#queue.idle()
  }

  /**
   * Starts a sync if the decision waits for one. Periodic rounds pick their peer at random, and can
   * take minutes to reach two different ones.
   */
  #decide(input: DecideInput): Decision {
    const { network, nowMs, trustState } = input
    const hasPeers = network.peers > 0
    let seen = this.#seen
    if (seen?.trustState !== trustState || seen.hasPeers !== hasPeers || seen.atMs > nowMs)
      seen = this.#seen = { trustState, hasPeers, atMs: nowMs }
    const decision = decide({ ...input, network: { ...network, changedMs: seen.atMs } })
    if (decision.needsSync && Math.abs(nowMs - this.#syncedMs) >= syncIntervalMs) {
      this.#syncedMs = nowMs
      this.#deps.gossip.startSyncRound()
    }
    return decision
  }

  async #publish(drafts: readonly EvidenceDraft[], nowMs: number): Promise<void> {
    const { ownEvidence, gossip } = this.#deps
    const signed = await ownEvidence.signOnce(drafts, Math.floor(nowMs / 1_000))
    for (const evidence of signed) gossip.publish(evidence.wire)
  }
}
