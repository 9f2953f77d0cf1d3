/**
 * Builds HELLO, the first gossip message to a peer: protocol versions, features, roles, the clock, a digest
 * of the node's signed statements, and the release that it runs.
 */

import { SECOND } from '../../../core/base/units.ts'
import { wireVersions } from '../../../core/records/frames/connection.ts'
import {
  HELLO_FEATURE,
  HELLO_ROLE,
  type Hello,
  type Running
} from '../../../core/records/frames/hello.ts'
import { findStoredRelease } from '../../../core/trust/state/derive-state.ts'
import { compareOrder } from '../../../core/trust/state/release-order.ts'
import type { TrustState } from '../../../core/trust/state/trust-state.ts'
import { fromZ32 } from '../../../core/trust/z32.ts'
import type { GossipContext } from '../context.ts'
import { offersProof } from '../membership-proof.ts'
import { learnsAddresses, type GossipOptions } from '../options.ts'
import { newestBeacon } from '../search/newest-beacon.ts'

export function buildHello(
  context: GossipContext,
  options: GossipOptions,
  shardBits: number
): Hello {
  const { keyPair, servesBytes, running, versions } = options
  const { trustVersion, digest } = context.authority.heads()
  const needsProof = context.authority.access() === 'members'
  const roles =
    (servesBytes === false ? 0 : HELLO_ROLE.servesBytes) |
    (context.catchingUp() || isBehindFleet(options) ? HELLO_ROLE.catchingUp : 0) |
    (offersProof(context, options) ? HELLO_ROLE.certified : 0) |
    (needsProof ? HELLO_ROLE.needsProof : 0) |
    (options.swarm === undefined ? 0 : HELLO_ROLE.sharesSwarm) |
    (keyPair === null ? 0 : HELLO_ROLE.keepsKey)
  return {
    ...(versions ?? wireVersions),
    features:
      HELLO_FEATURE.status |
      HELLO_FEATURE.privacy |
      HELLO_FEATURE.presence |
      HELLO_FEATURE.longNonce |
      (options.syncsDeparted === true ? 0 : HELLO_FEATURE.recent) |
      HELLO_FEATURE.remote |
      HELLO_FEATURE.move |
      HELLO_FEATURE.group |
      HELLO_FEATURE.stopRun |
      HELLO_FEATURE.peerTest |
      HELLO_FEATURE.signing |
      HELLO_FEATURE.delegates |
      // Data connections are unavailable on an app's swarm.
      (options.swarm === undefined && options.dataPort !== 'off' ? HELLO_FEATURE.data : 0) |
      (learnsAddresses(options) ? HELLO_FEATURE.addresses : 0),
    roles,
    shardBits,
    clockS: Math.min(0xffffffff, Math.max(0, Math.floor(context.clock.wallMs() / SECOND))),
    trustVersion,
    digest,
    // A stranger reads the HELLO too. Admitted peers get RUNS.
    running: needsProof ? null : (running?.() ?? null),
    ...newestBeacon(context)
  }
}

/** Whether the fleet has completed a newer release than this node runs. */
function isBehindFleet({ running, newest }: GossipOptions): boolean {
  const local = running?.() ?? null
  const completed = local === null ? null : (newest?.(local.channel) ?? null)
  return local !== null && completed !== null && compareOrder(local, completed) < 0
}

/** Describes a release, given by its z-base-32 id, for peers. Null if absent or unknown. */
export function describeRunningRelease(
  trustState: TrustState,
  release: string | null
): Running | null {
  const statement = release === null ? null : findStoredRelease(trustState, fromZ32(release))
  if (statement === null) return null
  const { channel, epoch, seq } = statement.body
  return { channel, epoch, seq }
}
