import { alloc, equal, toHex } from '../../base/bytes.ts'
import type { Authority } from '../../authority/authority.ts'
import type {
  Attestations,
  Brakes,
  WithholdingClaim,
  Freshness
} from '../../evidence/roles/types.ts'
import { approvalsView } from '../../node/status/approvals.ts'
import type { ApprovalsView } from '../../node/status/views.ts'
import type { PublisherContext } from '../context.ts'
import { ROLE } from '../../records/authority/roles.ts'
import { decide } from '../../rollout/decide/decide.ts'
import type { RolloutView } from '../../rollout/decide/decision.ts'
import type { DecideInput } from '../../rollout/decide/input.ts'
import { emptyMemory, type RolloutMemory } from '../../rollout/decide/memory.ts'
import type { TrustState } from '../../trust/state/trust-state.ts'
import type { KnownRelease } from '../../trust/state/known-statement.ts'
import { admittedReleases } from '../../trust/state/release-order.ts'
import { refusals } from '../../trust/queries/release-permission.ts'
import { thisPlatform } from '../platform.ts'
import type { PublisherPeer } from './publisher-peer.ts'

/** Beacon freshness and any statements beacons report that are missing locally. */
export interface BeaconStatus {
  readonly freshness: Freshness
  readonly claim: WithholdingClaim | null
}

export interface ChannelStatus {
  readonly channel: string
  /** The release of the rollout, or the newest one. */
  readonly release: KnownRelease
  readonly view: RolloutView
  /** Nodes counted by the census, and those of them on this release. */
  readonly nodes: number
  readonly running: number
  readonly halted: boolean
  readonly completed: boolean
  /** True if a quorum aborted the release. */
  readonly aborted: boolean
  readonly brakes: Brakes
  /** Attestations per platform. */
  readonly attested: readonly Attestations[]
  readonly attestNeed: number
  /** Shadow results, operator votes and the external endorsement. */
  readonly assent: ApprovalsView
}

/** Evaluates rollouts as a non-member, keeping decision state in memory between polls. */
export class RolloutObserver {
  readonly #publisher: PublisherContext
  readonly #authority: Authority
  readonly #peer: PublisherPeer
  readonly #memories = new Map<string, RolloutMemory>()

  constructor(publisher: PublisherContext, authority: Authority, peer: PublisherPeer) {
    this.#publisher = publisher
    this.#authority = authority
    this.#peer = peer
  }

  freshness(): BeaconStatus {
    const nowMs = this.#publisher.clock.wallMs()
    const { pool } = this.#peer
    return { freshness: pool.freshness(nowMs), claim: pool.claim(nowMs) }
  }

  poll(): readonly ChannelStatus[] {
    const { releases } = this.#authority.trustState
    const channels = [...new Set(releases.map(({ body }) => body.channel))]
    return channels.flatMap((channel) => this.#pollChannel(channel))
  }

  #pollChannel(channel: string): readonly ChannelStatus[] {
    const { trustState } = this.#authority
    const nowMs = this.#publisher.clock.wallMs()
    const memory = this.#memories.get(channel) ?? emptyMemory
    const decision = decide(this.#input(channel, memory, nowMs))
    this.#memories.set(channel, decision.memory)
    const { view, halted, completed } = decision
    const admitted = admittedReleases(trustState, channel)
    const live = admitted.find(({ id }) => view.release !== null && equal(id, view.release))
    const release = live ?? admitted[0]
    if (release === undefined) return []
    const { id } = release
    const { pool } = this.#peer
    const idPrefix = toHex(id.subarray(0, 8))
    const hex = toHex(id)
    const { artifacts, policy } = release.body
    const running = pool.members(nowMs).filter((member) => member.running === idPrefix).length
    return [
      {
        channel,
        release,
        view,
        nodes: this.#peer.census(),
        running,
        halted: halted.some((other) => equal(other, id)),
        completed: completed.some((other) => equal(other, id)),
        aborted: refusals(trustState, id).aborted.length > 0,
        brakes: pool.brakes(hex, nowMs),
        attested: artifacts.map((_, index) => pool.attestations(hex, index, nowMs)),
        attestNeed: Math.max(attestNeeded(trustState), policy.others.attest),
        assent: approvalsView({ pool, trustState, nowMs }, id)
      }
    ]
  }

  #input(channel: string, memory: RolloutMemory, nowMs: number): DecideInput {
    const { wire, pool } = this.#peer
    return {
      nowMs,
      trustState: this.#authority.trustState,
      pool,
      self: {
        nodeKey: alloc(32),
        member: false,
        platform: thisPlatform(),
        channel,
        tier: 1,
        level: 'notify',
        hold: true,
        pinned: null,
        skipped: [],
        applied: []
      },
      node: {
        running: null,
        previous: null,
        quarantine: [],
        staged: null,
        busy: null,
        treatment: null
      },
      network: {
        peers: wire?.peers().length ?? 0,
        settledSince: () => wire?.settled(0) ?? false,
        coverage: (release, resume) => wire?.coverage(release, resume) ?? 0,
        clockSkewMs: wire?.clockSkewMs() ?? null,
        trustSettled: true
      },
      memory
    }
  }
}

/** Organisations that must attest before a node installs; 0 without the role. */
function attestNeeded({ trust }: TrustState): number {
  return trust?.body.roles.find(({ role }) => role === ROLE.build)?.threshold ?? 0
}
