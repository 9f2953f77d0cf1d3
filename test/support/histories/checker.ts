/**
 * The rules that must hold in every history. They are judged from what the servers really run and
 * from who could have told whom, and use none of the rollout code.
 */
import { MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import type { RolloutResult } from '../../../lib/publisher/release/rollout-result.ts'
import { toShortZ32 } from '../../../lib/core/trust/z32.ts'
import type { Host, Network } from './network.ts'
import { Server, type Build } from './server.ts'

export interface Published {
  readonly name: string
  readonly seq: number
  readonly build: Build
  readonly isStaged: boolean
  readonly publishedMs: number
  isAborted: boolean
  /** Some node has declared it halted. */
  isHalted: boolean
  /** `--wait` has reported it stalled. */
  isStalled: boolean
  /** A server has started it without a good release to compare its errors with. */
  isMasked: boolean
  /** The longest time for which a server has served it. */
  servedMs: number
  /** The servers that became unreachable while they ran it. */
  readonly lost: Set<Server>
}

export class Violation extends Error {
  readonly rule: string

  constructor(rule: string, text: string) {
    super(`${rule}: ${text}`)
    this.rule = rule
  }
}

/** No release passes on its first server in less time. */
const provenMs = 90 * SECOND
/** A release is certainly in service once every server has served it for this long. */
const inServiceMs = 25 * MINUTE
const gossipMs = 30 * SECOND
const disagreementMs = 5 * MINUTE
export const waitLimitsMs = { left: 30 * SECOND, vanished: 3 * MINUTE }
const openPhases = ['waiting', 'shadow', 'filling', 'baking', 'hold', 'pending-halt', 'stalled']

/** `in service N` or `stopped N`, with the time at which a machine could first have known it. */
type Facts = Map<string, number>

export class Checker {
  readonly releases: Published[] = []
  violation: Violation | null = null
  readonly #network: Network
  readonly #count: (state: string) => void
  readonly #facts = new Map<Host, Facts>()
  readonly #serving = new Map<Server, { release: string | null; sinceMs: number }>()
  readonly #departures = new Map<Server, { atMs: number; limitMs: number }>()
  readonly #disagreements = new Map<string, number>()
  /** When the servers last ran different releases, or were partitioned. */
  #dividedMs = 0

  constructor(network: Network, count: (state: string) => void) {
    this.#network = network
    this.#count = count
  }

  get online(): readonly Server[] {
    const { hosts } = this.#network
    return hosts.filter((host): host is Server => host instanceof Server && host.process !== null)
  }

  find(name: unknown): Published | undefined {
    return this.releases.find((release) => release.name === name)
  }

  fail(rule: string, text: string): void {
    this.violation ??= new Violation(rule, text)
  }

  /** The newest release that these machines know to be in service. */
  inService(hosts: readonly Host[], knownByMs = Infinity): Published | undefined {
    return this.releases.findLast(
      ({ seq, isAborted, isHalted }) =>
        !isAborted &&
        !isHalted &&
        hosts.some((host) => this.#knows(host, `in service ${seq}`, knownByMs))
    )
  }

  onStopped(host: Host, release: Published): void {
    this.#learn(host, `stopped ${release.seq}`)
  }

  onDeparture(server: Server, isOrderly: boolean): void {
    const limitMs = isOrderly ? waitLimitsMs.left : waitLimitsMs.vanished
    this.#departures.set(server, { atMs: this.#network.nowMs, limitMs })
    this.#serving.delete(server)
    if (!isOrderly) this.onUnreachable(server)
  }

  onUnreachable(server: Server): void {
    const { slots, state } = server.app
    for (const name of [slots.a?.release, slots.b?.release, state.op?.release])
      this.find(name)?.lost.add(server)
  }

  onStart(server: Server, name: string): void {
    const release = this.find(name)!
    const installed = this.find(server.app.pointer?.release)
    const { nowMs } = this.#network
    const text = `${server.name} starts ${release.seq}`
    // A reboot and a rollback start what is already installed.
    if (installed === release) return
    this.#count(installed ? 'upgrade' : 'first install')
    // An empty server has nothing to lose by asking its peers first.
    const witnesses = installed ? [server] : [server, ...this.#peersSince(server, 0)]
    const knownByMs = nowMs - gossipMs
    if (witnesses.some((host) => this.#knows(host, `stopped ${release.seq}`, knownByMs)))
      this.fail('stopped release', `${text}, which is halted or aborted`)
    if (installed && installed.seq > release.seq) return this.#count('return to an older release')
    release.isMasked ||= release.build.quality === 'errors' && installed?.build.quality !== 'good'
    const current = this.inService(witnesses, knownByMs)
    if (current === undefined) return
    if (!installed) this.#count('first install with a release in service')
    if (release.seq < current.seq)
      this.fail('old release', `${text}, but ${current.seq} is in service`)
    const isProven = looksGood(release) && release.servedMs >= provenMs
    if (isProven || release.seq <= current.seq) return
    const sources = [server, ...server.peers]
    // The nodes may know of a newer release in service before the checker is certain.
    const wanted = this.releases.slice(current.seq - 1, release.seq - 1)
    const isObtainable =
      !wanted.some((one) => server.missed.has(treeOf(one))) &&
      sources.some(({ trees }) => trees.has(treeOf(current)))
    if (!installed && isObtainable) this.fail('exposure', `${text} as its first release, unproven`)
    const others = this.#peersSince(server, MINUTE).filter(
      (peer) =>
        peer instanceof Server &&
        peer.runs === name &&
        !release.lost.has(peer) &&
        peer.app.state.op?.state !== 'back'
    )
    if (installed && !release.isStaged && others.length > 0)
      this.fail('exposure', `${text}, unproven, beside ${others.map((peer) => peer.name).join()}`)
  }

  onResult(release: Published, result: RolloutResult): void {
    const { seq, build, lost, isAborted } = release
    const mayFail = build.quality !== 'good' || lost.size >= 2
    const truths: Partial<Record<RolloutResult, boolean>> = {
      completed: seq === 1 || (looksGood(release) && release.servedMs > 0),
      halted: mayFail,
      stalled: mayFail,
      aborted: isAborted,
      replaced: release !== this.releases.at(-1)
    }
    this.#count(`--wait: ${result}`)
    release.isStalled ||= result === 'stalled'
    if (truths[result] !== true)
      this.fail('verdict', `--wait says that ${seq} (${build.quality}) ${result}`)
  }

  /** Call it often, and before every change of the network. */
  observe(): void {
    const { nowMs, hosts } = this.#network
    const { online } = this
    for (const server of online) {
      this.#departures.delete(server)
      const { runs } = server
      if (this.#serving.get(server)?.release !== runs)
        this.#serving.set(server, { release: runs, sinceMs: nowMs })
      const release = this.find(runs)
      if (release) release.servedMs = Math.max(release.servedMs, this.#servedMs(server))
    }
    const common = this.find(online[0]?.runs)
    if (online.some(({ runs, side }) => runs !== common?.name || side !== online[0]!.side))
      this.#dividedMs = nowMs
    const isEverywhere = online.every((server) => this.#servedMs(server) >= inServiceMs)
    if (common !== undefined && isEverywhere && nowMs - this.#dividedMs >= inServiceMs)
      for (const server of online) this.#learn(server, `in service ${common.seq}`)
    for (const host of hosts) {
      for (const peer of this.#peersSince(host, gossipMs)) {
        for (const [fact, atMs] of this.#facts.get(peer) ?? [])
          if (atMs <= nowMs - gossipMs) this.#learn(host, fact)
      }
    }
  }

  /** Compares the nodes' views. Returns whether any has an open rollout. */
  async compareViews(): Promise<boolean> {
    const { nowMs } = this.#network
    const views = new Map<Host, number>()
    for (const server of this.online) {
      const { rollout } = await server.node!.status()
      const open = rollout && openPhases.includes(rollout.phase) ? this.find(rollout.release) : null
      views.set(server, open?.seq ?? 0)
      if (open) this.#count(`phase ${rollout!.phase}`)
      if (open) await this.#checkWaiting(server, open)
    }
    for (const [server, seq] of views) {
      const other = server.peers.find((peer) => {
        const theirs = views.get(peer) ?? seq
        // A majority repeats the stages that a minority has completed, or holds for lost canaries.
        const followed = this.releases[Math.max(seq, theirs) - 1]
        const mayDiffer = followed !== undefined && (followed.isStaged || followed.lost.size >= 2)
        const finished = (seq === 0 ? server : theirs === 0 ? peer : null) as Server | null
        return theirs !== seq && !(mayDiffer && finished?.runs === followed.name)
      })
      const sinceMs = this.#disagreements.get(server.name) ?? nowMs
      if (other === undefined) this.#disagreements.delete(server.name)
      else if (nowMs - sinceMs < disagreementMs) this.#disagreements.set(server.name, sinceMs)
      else
        this.fail('agreement', `${server.name} follows ${seq}, ${other.name} ${views.get(other)}`)
    }
    return [...views.values()].some((seq) => seq > 0)
  }

  /** Changes of the network restart the time that nodes have to agree. */
  onDisturbance(): void {
    this.#disagreements.clear()
  }

  async #checkWaiting(server: Server, release: Published): Promise<void> {
    const { nowMs } = this.#network
    for (const [other, { atMs, limitMs }] of this.#departures) {
      // A node that has just arrived, or has no peer, cannot know yet.
      const sinceMs = Math.max(atMs, release.publishedMs)
      const hasHeard = other.side === server.side && atMs >= release.publishedMs
      const wasConnected = this.#peersSince(server, nowMs - atMs).length > 0
      const allowedMs = hasHeard && wasConnected ? limitMs : waitLimitsMs.vanished
      const links = this.#peersSince(server, allowedMs)
      if (nowMs - sinceMs < allowedMs || links.length < Math.max(1, server.peers.length)) continue
      this.#count('rollout after a departure')
      const why = JSON.stringify(await server.node!.why(null))
      if (new RegExp(`waiting for [^"]*${toShortZ32(other.key!)}`).test(why))
        this.fail(
          'presence',
          `${server.name} still waits for ${other.name}: ${/waiting for [^"]*/.exec(why)?.[0]}`
        )
    }
  }

  #servedMs(server: Server): number {
    return this.#network.nowMs - (this.#serving.get(server)?.sinceMs ?? Infinity)
  }

  #peersSince(host: Host, ms: number): readonly Host[] {
    const links = [...(host.process?.links ?? [])]
    return links
      .filter(([, { sinceMs }]) => this.#network.nowMs - sinceMs >= ms)
      .map(([peer]) => peer)
  }

  #knows(host: Host, fact: string, byMs: number): boolean {
    const atMs = this.#facts.get(host)?.get(fact)
    return atMs !== undefined && atMs <= byMs
  }

  #learn(host: Host, fact: string): void {
    const facts = this.#facts.get(host) ?? new Map<string, number>()
    this.#facts.set(host, facts)
    if (!facts.has(fact)) facts.set(fact, this.#network.nowMs)
  }
}

export function looksGood({ build, isMasked }: Published): boolean {
  return build.quality === 'good' || isMasked
}

export function treeOf({ build }: Pick<Published, 'build'>): string {
  return Buffer.from(build.artifact.tree.key).toString('hex')
}
