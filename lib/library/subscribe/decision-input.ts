import { VERSION } from '../../core/base/package-version.ts'
import type { Bytes } from '../../core/base/bytes.ts'
import type { Pool } from '../../core/evidence/pool.ts'
import type { GossipNetwork } from '../../net/gossip/gossip-network.ts'
import type { Identity } from '../../net/replica/identity.ts'
import type { DecideInput, EraFacts, NodeFacts } from '../../core/rollout/decide/input.ts'
import { absentFor } from '../../core/rollout/reporting/absence.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { fromZ32 } from '../../core/trust/z32.ts'
import type { SubscriptionState } from './state-file.ts'
import { toTreatment } from './trial-state.ts'

interface DecisionState extends Pick<NodeFacts, 'sources' | 'highest'> {
  readonly identity: Identity
  readonly trustState: TrustState
  readonly pool: Pool
  readonly gossip: GossipNetwork
  readonly persisted: SubscriptionState
  readonly staged: Bytes | null
  readonly eras: EraFacts
  readonly platform: string
  readonly channel: string
  readonly trustSettled: boolean
}

/** Builds the input for a subscription's rollout decision. */
export function buildSubscriptionInput(
  state: DecisionState,
  { nowMs, steadyMs }: { readonly nowMs: number; readonly steadyMs: number }
): DecideInput {
  const { identity, trustState, pool, gossip, persisted, eras } = state
  const { running, previous, failed, rollout } = persisted
  const { key } = identity.pair
  return {
    nowMs,
    trustState,
    pool,
    self: {
      nodeKey: key,
      // An app with no running release has nothing to report.
      member: running !== null && pool.seatOf(key) !== null,
      platform: state.platform,
      channel: state.channel,
      daemon: VERSION,
      keyring: identity.keyring,
      tier: 0,
      level: 'auto',
      hold: false,
      pinned: null,
      skipped: [],
      applied: [],
      absentFor: absentFor(rollout, nowMs),
      eras
    },
    node: {
      running: running === null ? null : fromZ32(running),
      previous: previous === null ? null : fromZ32(previous),
      quarantine: failed.map((name) => ({ release: fromZ32(name), why: 'own', retryAtMs: null })),
      staged: state.staged,
      busy: null,
      sources: state.sources,
      highest: state.highest,
      treatment: toTreatment(persisted)
    },
    network: {
      peers: gossip.peers().length,
      settledSince: (sinceMs, peers) => gossip.settled(steadyMs - (nowMs - sinceMs), peers),
      coverage: (release, resume) => gossip.coverage(release, resume),
      clockSkewMs: gossip.clockSkewMs(),
      trustSettled: state.trustSettled
    },
    memory: rollout
  }
}
