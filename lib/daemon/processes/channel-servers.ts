/** Decides which servers take part in the choice of the one that runs a process. */
import { toHex, type Bytes } from '../../core/base/bytes.ts'
import type { Clock } from '../../core/base/ports.ts'
import { SECOND } from '../../core/base/units.ts'
import type { KnownStatus } from '../../net/gossip/status/status-table.ts'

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

  /** Members ignore other nodes, and so would run the process a second time. */
  mayBeElected(): boolean {
    const { statuses, isMember, ownMembership } = this.#deps
    const own = ownMembership()
    return own === 'valid' || (own === 'invalid' && !statuses().some(({ key }) => isMember(key)))
  }

  /** If no server is a member any more, the servers still agree among themselves. */
  counted(): readonly KnownStatus[] {
    const { clock, statuses, isMember, ownMembership } = this.#deps
    const [all, nowMs] = [statuses(), clock.steadyMs()]
    if (ownMembership() === 'invalid') return all
    for (const { key } of all) if (isMember(key)) this.#memberAtMs.set(toHex(key), nowMs)
    for (const [key, atMs] of this.#memberAtMs) {
      if (nowMs - atMs >= handoverMs) this.#memberAtMs.delete(key)
    }
    return all.filter(({ key }) => this.#memberAtMs.has(toHex(key)))
  }
}
