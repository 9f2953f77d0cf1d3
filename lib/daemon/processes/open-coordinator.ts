/**
 * Some workers and scheduled jobs run on only one server of a channel, which a coordinator on each node
 * elects. This file connects the coordinator to gossip, and decides which servers take part: normally the
 * members, which hold a valid slot (place) of an invite.
 */

import { toHex, type Bytes } from '../../core/base/bytes.ts'
import type { Clock } from '../../core/base/ports.ts'
import { SECOND } from '../../core/base/units.ts'
import { networkRules } from '../../core/evidence/modes.ts'
import { decodeMembership } from '../../core/records/authority/membership.ts'
import { checkMembershipTerms } from '../../core/trust/membership.ts'
import { revokedSlotsOf } from '../../core/trust/revocations.ts'
import { isBelowCheckpoint } from '../../core/trust/state/derive-state.ts'
import type { Deployer } from '../../host/deploy/deployer.ts'
import type { GossipNetwork } from '../../net/gossip/gossip-network.ts'
import type { KnownStatus } from '../../net/gossip/status/status-table.ts'
import type { DaemonContext } from '../context/context.ts'
import { ProcessCoordinator } from './process-coordinator.ts'

/** A former member counts for this long, so that it can stop its process and report its last run. */
const handoverMs = 90 * SECOND

/**
 * `revoked`: the signers have revoked this node's slot, or its peers refuse it. `invalid`: its whole
 * invite has ended, or another node claims its slot. That can be so for every server at once.
 */
export type OwnMembership = 'valid' | 'revoked' | 'invalid'

interface ChannelServersDeps {
  readonly clock: Pick<Clock, 'steadyMs'>
  /** Those of the channel's nodes that have such a process, whether they are members or not. */
  readonly statuses: () => readonly KnownStatus[]
  readonly isMember: (key: Bytes) => boolean
  readonly ownMembership: () => OwnMembership
}

export class ChannelServers {
  readonly #deps: ChannelServersDeps
  /** By key, when each was last seen to be a member. */
  readonly #memberAtMs = new Map<string, number>()

  constructor(deps: ChannelServersDeps) {
    this.#deps = deps
  }

  /** Members ignore a non-member, so if it were elected beside them, the process would run twice. */
  mayBeElected(): boolean {
    const { statuses, isMember } = this.#deps
    const own = this.#deps.ownMembership()
    return own === 'valid' || (own === 'invalid' && !statuses().some(({ key }) => isMember(key)))
  }

  /** If no server is a member any more, the servers still agree among themselves. */
  counted(): readonly KnownStatus[] {
    const { clock, statuses, isMember } = this.#deps
    const [all, nowMs] = [statuses(), clock.steadyMs()]
    if (this.#deps.ownMembership() === 'invalid') return all
    for (const { key } of all) if (isMember(key)) this.#memberAtMs.set(toHex(key), nowMs)
    for (const [key, atMs] of this.#memberAtMs) {
      if (nowMs - atMs >= handoverMs) this.#memberAtMs.delete(key)
    }
    return all.filter(({ key }) => this.#memberAtMs.has(toHex(key)))
  }
}

/** It works without the network until `connectCoordinator` is called. */
export function createCoordinator(context: DaemonContext, deployer: Deployer): ProcessCoordinator {
  const monitor = deployer.furtherProcesses
  const coordinator = new ProcessCoordinator({ ...context, monitor })
  monitor.onPoll = async () => await coordinator.update()
  return coordinator
}

export function connectCoordinator(
  coordinator: ProcessCoordinator,
  context: DaemonContext,
  gossip: GossipNetwork
): void {
  const { clock, config, identity, pool } = context
  const servers = new ChannelServers({
    clock,
    statuses: () =>
      gossip.status.table
        .list()
        .filter(
          ({ report }) => report.processes !== undefined && report.channel === config.channel
        ),
    isMember: (key) => !networkRules(pool).knowsMembers || pool.memberOf(key) !== null,
    ownMembership: () => ownMembership(context)
  })
  coordinator.connect({
    key: identity.pair.key,
    get isVisible() {
      return config.policy.status !== 'off' && servers.mayBeElected()
    },
    servers: () => servers.counted(),
    hasPeers: () => gossip.peers().length > 0,
    poll: () => gossip.status.poll(),
    refresh: () => gossip.status.refresh()
  })
}

function ownMembership({
  identity,
  pool,
  authority: { trustState }
}: DaemonContext): OwnMembership {
  const { membership, pair } = identity
  if (membership === null || pool.memberOf(pair.key) !== null || isBelowCheckpoint(trustState))
    return 'valid'
  const decoded = decodeMembership(membership)
  const { invite, slot } = decoded.certificate
  if (revokedSlotsOf(trustState, invite)?.includes(slot) === true) return 'revoked'
  const hasEnded = checkMembershipTerms(trustState, decoded)?.code === 'NOT_ELIGIBLE'
  // Cut off from its peers, it would take itself for the only server.
  if (hasEnded && trustState.trust?.body.access === 'members') return 'revoked'
  return hasEnded || pool.isContested(pair.key) ? 'invalid' : 'valid'
}
