/**
 * Servers whose app stops for every upgrade, a model of their requests to each other, and the rule
 * that no healthy member stops beyond the limit. The rule uses none of the guard's code.
 */
import { toHex } from '../../../lib/core/base/bytes.ts'
import { MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import type { GroupAnswer, GroupRequest } from '../../../lib/core/records/frames/group.ts'
import type { GroupPort } from '../../../lib/daemon/node/stop-guard/group-port.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'
import type { ClusterTerms } from './hardships.ts'
import { MemberApp, memberApp, type ClusterWorld } from './member-app.ts'
import type { Host, Process } from './network.ts'
import { QuorumApp } from './quorum-app.ts'
import { Quorum } from './quorum.ts'
import { Server, type ServerWorld } from './server.ts'
import { Signers } from './signers.ts'
import { PaceChecker } from './pace-checker.ts'

/** An answer permits a stop for five seconds, and timers fire on whole seconds. */
const unknowableMs = 6 * SECOND
/** The hook's consent permits a stop for a minute. */
const consentMs = MINUTE + 2 * SECOND

export class Cluster {
  /** Null if the members' probes do not depend on each other. */
  readonly quorum: Quorum | null
  /** Null unless the members sign a chain. */
  readonly signers: Signers | null
  readonly #world: ClusterWorld
  readonly #terms: ClusterTerms
  readonly #pace: PaceChecker
  /** Not the network's, whose draws decide the rest of the history. */
  readonly #random: SeededRandom
  readonly #handlers = new WeakMap<Process, (request: GroupRequest) => void>()
  readonly #routes = new Map<string, (answer: GroupAnswer) => void>()
  /** The members that each server must know: those it began with, and those that have answered it. */
  readonly #known = new Map<Server, Set<Server>>()
  readonly #revoked = new Set<Server>()

  constructor(world: ClusterWorld, terms: ClusterTerms) {
    this.#world = world
    this.#terms = terms
    this.quorum = terms.needs === undefined ? null : new Quorum(world, terms.needs)
    this.signers = terms.chain ? new Signers(world, terms.chain, terms.maxUnavailable ?? 1) : null
    this.#pace = new PaceChecker(world, this.quorum)
    this.#random = new SeededRandom(world.seed + 2 ** 29)
  }

  /** The servers that are gone and still count as members. */
  get departed(): readonly Server[] {
    return this.#servers.filter((server) => server.process === null && !this.#revoked.has(server))
  }

  /** A follower runs the same app under the same limit, but its stops concern no member. */
  get forFollowers(): Pick<ServerWorld, 'equip'> {
    return {
      equip: async (node, process) => {
        node.app.plan = { handover: 'exclusive' }
        return { deps: { group: this.portFor(node, process) }, options: {} }
      }
    }
  }

  createApp(server: Server): MemberApp {
    const onStop = (): void => this.#checkStop(server)
    const app =
      this.quorum === null
        ? new MemberApp(server, this.#world, onStop)
        : new QuorumApp(server, this.#world, onStop, this.quorum)
    app.onUnreadyStop = () => this.#pace.onUnreadyStop(server)
    return app
  }

  labelsOf({ id }: Server): Readonly<Record<string, string>> {
    const { shards } = this.#terms
    return shards === undefined ? {} : { shard: `s${id % shards}` }
  }

  /** Call it once the first servers have had the time to hear of each other. */
  found(): void {
    const founders = this.#servers.filter(({ app }) => app.pointer !== null)
    for (const server of founders) this.#known.set(server, new Set(founders))
  }

  onRevoke(servers: readonly Server[]): void {
    for (const server of servers) this.#revoked.add(server)
  }

  onDeparture(server: Server): void {
    memberApp(server).downSinceMs ??= this.#world.network.nowMs
    if (server.app instanceof QuorumApp) server.app.powerOff()
  }

  portFor(server: Server, process: Process): GroupPort {
    const { maxUnavailable, shards } = this.#terms
    const groupBy = shards === undefined ? null : 'shard'
    return {
      random: this.#random,
      ...this.signers?.portFor(server, process),
      ...(this.#terms.hasHooks === true && { hook: this.#hookOf(server) }),
      limitOf: async () => (maxUnavailable === null ? null : { maxUnavailable, groupBy }),
      hasFailedProbe: () => server.app instanceof QuorumApp && server.app.hasFailedProbe,
      onBlocked: () => undefined,
      isOutdated: () => false,
      exchange: {
        serve: (handle) => void this.#handlers.set(process, handle),
        request: (request, receive) => this.#flood(server, request, receive),
        answer: (answer) => this.#routes.get(toHex(answer.id))?.(answer)
      }
    }
  }

  #hookOf(server: Server): NonNullable<GroupPort['hook']> {
    return {
      timeoutMs: 10 * MINUTE,
      isAskedWhileFailing: this.#terms.asksWhileFailing === true,
      hasIdleRefused: true,
      ask: async ({ reason }) => {
        const answer = memberApp(server).busySinceMs === null ? 'agreed' : 'busy'
        memberApp(server).wasBusy ||= answer === 'busy'
        this.#world.log(`${server.name} asks its hook about the ${reason}: ${answer}`)
        return answer
      }
    }
  }

  get #servers(): readonly Server[] {
    return this.#world.network.hosts.filter((host) => host instanceof Server)
  }

  #flood(from: Server, request: GroupRequest, receive: (answer: GroupAnswer) => void): void {
    const { process } = from
    const id = toHex(request.id)
    this.#routes.set(id, (answer) => {
      const sender = this.#servers.find(({ key }) => toHex(key!) === toHex(answer.node))!
      this.#send(sender, from, (receiver) => {
        if (receiver !== process) return
        if (receiver.pool.memberOf(answer.node) !== null) this.#known.get(from)?.add(sender)
        receive(answer)
      })
    })
    this.#world.network.clock.after(40 * SECOND, () => this.#routes.delete(id))
    for (const to of this.#servers.filter((server) => server !== from)) {
      this.#send(from, to, (receiver) => {
        if (receiver.pool.memberOf(request.node) !== null) this.#handlers.get(receiver)?.(request)
      })
    }
  }

  /** Messages overtake each other, and a few arrive seconds late. */
  #send(from: Host, to: Host, deliver: (receiver: Process) => void): void {
    const { network } = this.#world
    const delayMs = Math.ceil(this.#random.next() * (this.#random.next() < 0.1 ? 3 * SECOND : 300))
    const isLinked = from.peers.some((peer) => peer === to || peer.peers.includes(to))
    if (!isLinked || network.losesMessage()) return
    network.clock.after(delayMs, () => to.process !== null && deliver(to.process))
  }

  /** The one exception: the signers undo a release while half of the members are on and failing. */
  #undoesOutage(server: Server, others: readonly Server[]): boolean {
    const { op } = server.app.state
    const release = this.#world.checker.find(op?.release)
    const isUndo = op?.state === 'back' ? release?.isAborted : release?.isRollback
    const sinceMs = this.#world.network.nowMs - unknowableMs
    const failing = others.filter(
      (one) => one.process !== null && memberApp(one).hasFailedSince(sinceMs)
    )
    return isUndo === true && 2 * failing.length > others.length
  }

  #checkStop(server: Server): void {
    const { checker, network } = this.#world
    const { maxUnavailable } = this.#terms
    const isRegression = server.app.state.op?.reason === 'suspected-regression'
    if ((memberApp(server).busySinceMs ?? Infinity) < network.nowMs - consentMs && !isRegression)
      checker.fail('busy', `${server.name} stops its app, although it is busy`)
    const group = [...(this.#known.get(server) ?? [])].filter(
      (other) =>
        other !== server &&
        !this.#revoked.has(other) &&
        this.labelsOf(other)['shard'] === this.labelsOf(server)['shard']
    )
    const counted = group.filter((other) => {
      if (this.signers?.isKnownToStall(other, server) === true) return true
      // The stop of a member that does no work takes nothing from a chain that stands still.
      const isFailing = other.process !== null && memberApp(other).downSinceMs !== -Infinity
      if (isFailing && this.signers?.isIdle(server) === true && this.signers.standsStill)
        return false
      const sinceMs = memberApp(other).downSinceMs ?? Infinity
      if (maxUnavailable !== null) return sinceMs <= network.nowMs - unknowableMs
      // The default does not count a member that is off, or on which neither version starts.
      const { op } = other.app.state
      const isOn =
        other.process !== null && memberApp(other).bootedMs <= network.nowMs - unknowableMs
      return sinceMs === -Infinity && isOn && op !== null && op.state !== 'stuck'
    })
    const limit = maxUnavailable ?? Math.max(1, Math.ceil(this.#servers.length / 2) - 1)
    this.#world.count(counted.length > 0 ? 'a member stops beside another' : 'a member stops')
    this.#world.log(`${server.name} stops its app`)
    if (maxUnavailable !== null) this.#pace.onStop(server, group, maxUnavailable)
    if (counted.length < limit) return
    if (this.#undoesOutage(server, group)) return this.#world.count('an undo needs no turn')
    const names = counted.map(({ name }) => name).join()
    checker.fail(
      'availability',
      `${server.name} stops its healthy app, although ${names} is down or does no work`
    )
  }
}
