/**
 * The list of the other members (nodes) of this node's channel, and the group (cluster) of each. The census,
 * the nodes' periodic reports, forgets a member hours after it has failed. Under `maxUnavailable` such a
 * member must still count as unavailable, so each is stored in `daemon/members.json` until it is revoked.
 */
import { fromHex, fromText, toHex, toText, type Bytes } from '../../../core/base/bytes.ts'
import { attempt, isOtaError, orNull } from '../../../core/base/errors.ts'
import { countsIn, groupId } from '../../../core/cutover/guard/group-count.ts'
import { noRelease } from '../../../core/evidence/census/census-set.ts'
import { networkRules } from '../../../core/evidence/modes.ts'
import { decodeMembership } from '../../../core/records/authority/membership.ts'
import * as json from '../../../core/records/json-format.ts'
import { checkMembershipTerms } from '../../../core/trust/membership.ts'
import { isBelowCheckpoint } from '../../../core/trust/state/derive-state.ts'
import type { NodeDeps, NodeOptions, NodePorts } from '../dependencies.ts'

const entryFormat = json.struct({
  /** In hex. It shows whether the member is revoked, also after peers have forgotten the member. */
  membership: json.string,
  /** The group that the member has last stated for a label; null if it lacks the label. */
  stated: json.nullable(json.struct({ groupBy: json.string, group: json.nullable(json.string) }))
})
const fileFormat = json.struct(
  { channel: json.string, members: json.record(entryFormat) },
  { v: 1 }
)
type Entry = json.Infer<typeof entryFormat>

/** A label, and the digest of one of its values in hex. A null `group` means the whole channel. */
export interface GroupName {
  readonly groupBy: string | null
  readonly group: string | null
}

interface RosterDeps {
  readonly ports: NodePorts
  readonly services: Pick<NodeDeps, 'authority' | 'pool' | 'gossip' | 'deployer'>
  readonly options: Pick<NodeOptions, 'network' | 'pair' | 'channel'>
}

export class Roster {
  readonly #deps: RosterDeps
  readonly #path: string
  #entries = new Map<string, Entry>()
  #isKnown = false
  #written = ''

  constructor(deps: RosterDeps) {
    this.#deps = deps
    this.#path = `${deps.services.deployer.home.path}/daemon/members.json`
  }

  /** A damaged file, or that of another channel, counts as missing. */
  async open(): Promise<void> {
    const bytes = await orNull(() => this.#deps.ports.disk.read(this.#path))
    const stored = bytes && json.parseOr(fileFormat, toText(bytes), () => null)
    if (stored?.channel !== this.#deps.options.channel) return
    this.#entries = new Map(Object.entries(stored.members))
    this.#isKnown = true
  }

  /** False until the node has compared its evidence with a peer's, and always in an open network. */
  get isKnown(): boolean {
    return this.#isKnown && networkRules(this.#deps.services.pool).knowsMembers
  }

  /** Call it at every reconcile, because the only peer may leave before the members are needed. */
  noteSync(): void {
    this.#isKnown ||= this.#deps.services.gossip.settled(0, { anyPeer: true })
  }

  /** The members that have reported lately and have not stopped in order. */
  present(): readonly string[] {
    const { pool } = this.#deps.services
    if (!networkRules(pool).knowsMembers) return []
    return [...this.#reportedChannels()]
      .filter(([key, channel]) => this.#isOwn(channel) && pool.presence.get(key)?.state !== 'left')
      .map(([key]) => key)
      .filter((key) => pool.memberOf(fromHex(key)) !== null)
  }

  /** The stored members that are in the group, or may be. */
  mayBeIn({ groupBy, group }: GroupName): readonly string[] {
    return [...this.#entries.keys()].filter((key) => countsIn(group, this.groupOf(key, groupBy)))
  }

  /** Null if the member lacks the label, and undefined if its group is unknown. */
  groupOf(key: string, groupBy: string | null): string | null | undefined {
    if (groupBy === null) return null
    const certified = this.groupFor(fromHex(key), groupBy, {})
    const stated = this.#entries.get(key)?.stated
    return certified ?? (stated?.groupBy === groupBy ? stated.group : undefined)
  }

  /** The group of a node with these labels of its operator. The invite's labels take precedence. */
  groupFor(
    key: Bytes,
    groupBy: string | null,
    own: Readonly<Record<string, string>>
  ): string | null {
    const { services, options } = this.#deps
    return groupId(options.network, groupBy, { ...own, ...services.pool.memberOf(key)?.labels })
  }

  /** Stores a member, with the group that it has stated. Without `name`, its group is unknown. */
  add(key: string, name?: GroupName): void {
    const wire = this.#deps.services.pool.membershipOf(fromHex(key))
    if (wire === null || key === toHex(this.#deps.options.pair.key)) return
    const stated = name?.groupBy ? { groupBy: name.groupBy, group: name.group } : null
    this.#entries.set(key, { membership: toHex(wire), stated })
  }

  /** Takes in the census and the revocations, and saves the result. A failed write is repeated. */
  async update(): Promise<void> {
    const { ports, services, options } = this.#deps
    if (!networkRules(services.pool).knowsMembers) return
    for (const [key, channel] of this.#reportedChannels()) {
      if (this.#isOwn(channel)) this.add(key, this.#entries.get(key)?.stated ?? undefined)
      else this.#entries.delete(key)
    }
    for (const [key, entry] of this.#entries)
      if (this.#isRevoked(key, entry)) this.#entries.delete(key)
    const members = Object.fromEntries(this.#entries)
    const text = `${json.stringify(fileFormat, { channel: options.channel, members })}\n`
    if (!this.#isKnown || text === this.#written) return
    const error = await attempt(() => ports.disk.writeDurable(this.#path, fromText(text)))
    if (!isOtaError(error)) this.#written = text
  }

  #isOwn(channel: string): boolean {
    return channel === this.#deps.options.channel
  }

  /** The channel of each other node that has an app, as far as the census or its presence shows it. */
  #reportedChannels(): ReadonlyMap<string, string> {
    const { ports, services, options } = this.#deps
    const { pool, authority } = services
    const channels = new Map(
      authority.trustState.releases.map(({ id, body }) => [toHex(id.subarray(0, 8)), body.channel])
    )
    const census = new Map(pool.members(ports.clock.wallMs()).map((member) => [member.hex, member]))
    const found = new Map<string, string>()
    // A presence record is the newer of the two.
    for (const { hex, running } of [...census.values(), ...pool.presence.values()]) {
      const channel = channels.get(census.get(hex)?.about ?? '') ?? channels.get(running)
      if (running !== noRelease && channel !== undefined) found.set(hex, channel)
    }
    found.delete(toHex(options.pair.key))
    return found
  }

  #isRevoked(key: string, { membership }: Entry): boolean {
    const { pool, authority } = this.#deps.services
    const { trustState } = authority
    if (trustState.trust === null || isBelowCheckpoint(trustState)) return false
    if (pool.memberOf(fromHex(key)) !== null) return false
    const decoded = orNull(() => decodeMembership(fromHex(membership)))
    return decoded !== null && checkMembershipTerms(trustState, decoded)?.code === 'NOT_ELIGIBLE'
  }
}
