/**
 * The rules that must hold in every history. They are judged from what the servers really run and
 * from who could have told whom, and use none of the rollout code.
 */
import { MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import type { RolloutResult } from '../../../lib/publisher/release/rollout-result.ts'
import { toZ32 } from '../../../lib/core/trust/z32.ts'
import { AppHost } from './app-host.ts'
import { Knowledge } from './knowledge.ts'
import type { Host, Network } from './network.ts'
import { mainChannel, type Published } from './published.ts'
import { Server } from './server.ts'
import { SpreadChecker } from './spread-checker.ts'

export class Violation extends Error {
  readonly rule: string

  constructor(rule: string, text: string) {
    super(`${rule}: ${text}`)
    this.rule = rule
  }
}

interface Served {
  readonly release: string | null
  readonly sinceMs: number
}

export interface LackReport {
  /** The servers that have answered the publisher. */
  readonly known: readonly Server[]
  /** The keys of those that lack the release, according to the publisher. */
  readonly named: readonly string[]
}

/** A release is certainly in service once every server has served it for this long. */
const inServiceMs = 25 * MINUTE
/** Covers asking the peers, a minute of back-off, a download and a slow start. */
const firstInstallMs = 5 * MINUTE
/** Covers the spread of a rollback, and a slow start. */
const rollbackMs = 15 * MINUTE
/** Covers a start that began on the liar's word, and the spread of the honest reports. */
const refutedMs = 5 * MINUTE
/** The gate has this long to halt a release that failed on this many servers and no other did. */
const gate = { failures: 8, withinMs: 20 * MINUTE }

export class Checker {
  /** In the order of their numbers. */
  readonly releases: Published[] = []
  readonly knowledge: Knowledge
  violation: Violation | null = null
  /** Until when starts failed, and requests, whatever the release. */
  outageEndMs = -Infinity
  reliesOnGate = false
  /** The trust lists a beacon, without which nodes wait. */
  needsBeacon = false
  /** For a world that has premises of its own to bring up to date. */
  beforeObserve: (() => void) | null = null
  readonly spread: SpreadChecker
  readonly #network: Network
  readonly #count: (state: string) => void
  readonly #byName = new Map<unknown, Published>()
  readonly #serving = new Map<AppHost, Served>()
  readonly #totals = new Map<AppHost, Served & { earlierMs: number; totalMs: number }>()
  /** Since when a rule has been waiting for a server to act. */
  readonly #overdue = new Map<string, number>()
  /** When the servers last ran different releases, or were partitioned. */
  #dividedMs = 0

  constructor(network: Network, count: (state: string) => void) {
    this.#network = network
    this.#count = count
    this.knowledge = new Knowledge(network)
    this.spread = new SpreadChecker(network, this, count)
  }

  /** The members that run, whether under a daemon or with the library. */
  get members(): readonly AppHost[] {
    return this.#network.hosts.filter(
      (host): host is AppHost => host instanceof AppHost && host.process !== null && host.isMember
    )
  }

  get online(): readonly Server[] {
    return this.members.filter((member) => member instanceof Server)
  }

  get isOpen(): boolean {
    return this.#network.founded.trust.membership === 'open'
  }

  add(release: Published): void {
    this.#byName.set(release.name, release)
    if (release.channel !== mainChannel) return
    const rivals = this.releases.filter(({ seq }) => seq === release.seq)
    if (rivals.length > 0) for (const one of [release, ...rivals]) one.isDisputed = true
    this.releases.splice(
      this.releases.findLastIndex(({ seq }) => seq <= release.seq) + 1,
      0,
      release
    )
  }

  find(name: unknown): Published | undefined {
    return this.#byName.get(name)
  }

  fail(rule: string, text: string): void {
    this.violation ??= new Violation(rule, text)
  }

  /** Fails if the condition has held at every call for `limitMs`. */
  failAfter(limitMs: number, rule: string, subject: string, text: string | null): void {
    const key = `${rule} ${subject}`
    if (text === null) return void this.#overdue.delete(key)
    const sinceMs = this.#overdue.get(key) ?? this.#network.nowMs
    this.#overdue.set(key, sinceMs)
    if (this.#network.nowMs - sinceMs >= limitMs) this.fail(rule, text)
  }

  /** Changes of the world restart the time that nodes have to react. */
  onDisturbance(): void {
    this.#overdue.clear()
  }

  /** The newest release that these machines know to be in service. */
  inService(hosts: readonly Host[], knownByMs = Infinity): Published | undefined {
    return this.releases.findLast(
      (release) =>
        !release.isStopped &&
        hosts.some((host) => this.knowledge.knows(host, release.fact('in service'), knownByMs))
    )
  }

  onHalted(server: Server, release: Published): void {
    // A server with a wrong clock publishes nothing, so the others cannot learn it from there.
    if (server.rightClockMs <= this.#network.nowMs)
      this.knowledge.learn(server, release.fact('stopped'))
    if (release.isAborted) return
    release.isHalted = true
    if (this.isOpen) this.fail('verdict', `${server.name} halts ${release.seq} in an open network`)
    if (!release.mayHalt) this.fail('verdict', `${server.name} halts ${release.seq}, which is good`)
    if (this.reliesOnGate && release.lost.size < 2) this.#count('the gate halts')
  }

  onUnreachable(server: Server): void {
    const { slots, state } = server.app
    for (const name of [slots.a?.release, slots.b?.release, state.op?.release])
      this.find(name)?.lost.add(server)
  }

  onStart(server: Server, name: string): void {
    const release = this.find(name)!
    const { pointer } = server.app
    const installed = this.find(pointer?.release)
    if (server.rightClockMs > this.#network.nowMs) release.lost.add(server)
    // A reboot starts what is installed, and the test of a failure starts the previous release.
    if (installed === release || pointer?.prev?.release === name) return
    this.#count(installed ? 'upgrade' : 'first install')
    const { knowledge } = this
    const text = `${server.name} starts ${release.seq}`
    // An empty server has nothing to lose by asking its peers first.
    const witnesses = installed ? [server] : [server, ...knowledge.peersSince(server, 0)]
    const knownByMs = this.#network.nowMs - knowledge.gossipMs
    this.checkSwitch(server, release, witnesses)
    if (release.channel !== mainChannel) return
    if (installed && installed.seq > release.seq) return this.#count('return to an older release')
    if (installed && this.isOpen) this.#checkBlock(server, release)
    const newer = this.releases.findLast(
      (other) =>
        other.seq > release.seq &&
        !other.isStopped &&
        !other.isDisputed &&
        knowledge.knows(server, `${server.name} saw ${other.name} complete`, knownByMs)
    )
    if (installed && newer) this.fail('old release', `${text}, but saw ${newer.seq} complete`)
    if (installed && this.#hasBrokenBaseline(server, installed))
      this.#allowErrors(release, 'the last proven version was broken before')
    const current = this.inService(witnesses, knownByMs)
    if (current === undefined) return
    if (!installed) this.#count('first install with a release in service')
    if (release.seq < current.seq)
      this.fail('old release', `${text}, but ${current.seq} is in service`)
    if (installed) this.#checkUpgrade(server, release, current)
    else this.#checkFirstInstall(server, release, current)
  }

  /** The rules for every machine that starts neither its installed release nor the previous one. */
  checkSwitch(host: AppHost, release: Published, witnesses: readonly Host[]): void {
    const { nowMs } = this.#network
    const text = `${host.name} starts ${release.seq}`
    const from = this.find(host.installed)
    this.#checkPermitted(witnesses, release, text)
    const refusal = host.wishes.refusal(release, {
      nowMs,
      from: from?.lacksEra === true ? undefined : from,
      hasRightClock: host.rightClockMs <= release.signedMs
    })
    if (refusal !== null) this.fail('operator', `${text}, although it ${refusal.text}`)
    if (from === undefined || from.seq > release.seq) return
    if (host.isHeld) this.fail('hold', `${text}, although it is held`)
    if (release.channel === mainChannel) this.spread.onUpgrade(host, release, from)
  }

  /** Fails if one of these machines has long known that the release must not start. */
  #checkPermitted(witnesses: readonly Host[], release: Published, text: string): void {
    const { knowledge } = this
    const knownByMs = this.#network.nowMs - knowledge.gossipMs
    for (const fact of [release.fact('stopped'), release.fact('paused'), ...release.blocks]) {
      if (witnesses.some((host) => knowledge.knows(host, fact, knownByMs)))
        this.fail('stopped release', `${text}, which is ${fact.split(' ')[0]}`)
    }
    for (const approval of release.awaits) this.fail('approval', `${text} without ${approval}`)
  }

  /** A fix need only be no worse than the last proven version. An unproven one excuses nothing. */
  #hasBrokenBaseline(server: Server, installed: Published): boolean {
    if (!installed.failedOn.has(server)) return false
    if (installed.build.quality !== 'errors') return server.runs === null
    const isFirstInstall = server.app.pointer?.prev === null
    const completion = `${server.name} saw ${installed.name} complete`
    const isCompleted = this.knowledge.knows(server, completion, this.#network.nowMs)
    return isFirstInstall || isCompleted || installed.lacksBaseline
  }

  #allowErrors(release: Published, why: string): void {
    if (release.build.quality !== 'errors' || release.lacksBaseline) return
    release.lacksBaseline = true
    this.#count(`errors pass: ${why}`)
  }

  /** Errors pass where no member has an older version to compare them with. */
  #findUnmeasured(members: readonly AppHost[]): void {
    for (const server of this.online) {
      const release = this.find(server.runs)
      if (release?.build.quality !== 'errors' || server.app.pointer?.prev !== null) continue
      if (this.#servedMs(server) < 20 * SECOND) continue
      const peers = this.knowledge.reachableSince(server, 0)
      const canCompare = (member: AppHost): boolean =>
        peers.includes(member) &&
        !member.isRestrained &&
        (release.failedOn.has(member) && member instanceof Server
          ? member.app.pointer?.release !== release.name || member.app.pointer.prev !== null
          : (this.find(member.installed)?.seq ?? Infinity) < release.seq)
      if (!members.some(canCompare)) this.#allowErrors(release, 'it is a first install everywhere')
    }
  }

  /** In an open network, a crash keeps further servers from a release until the signers accept it. */
  #checkBlock(server: Server, release: Published): void {
    const { build, isStaged, isImmediate, failedOn, widenedMs, publishedMs } = release
    if (build.quality !== 'crash' || isStaged || isImmediate || failedOn.has(server)) return
    if (server.skipsTurn(release, this.find(server.installed))) return
    const { nowMs, lossEndMs } = this.#network
    const { gossipMs } = this.knowledge
    // Servers go one at a time, so the next has heard of the crash, unless it was out of touch.
    const unheardMs = release.lost.size > 0 || lossEndMs > publishedMs ? gossipMs : 0
    const blocker = [...failedOn].find(
      ([other, atMs]) =>
        atMs > Math.max(widenedMs, publishedMs, this.outageEndMs) + SECOND &&
        nowMs > atMs + unheardMs &&
        other instanceof AppHost &&
        other.runs !== null &&
        this.knowledge.reachableSince(server, Math.max(gossipMs, nowMs - atMs)).includes(other)
    )
    if (blocker !== undefined)
      this.fail(
        'block',
        `${server.name} starts ${release.seq}, which crashed on ${blocker[0].name}`
      )
    else if (failedOn.size > 0 && widenedMs > 0) this.#count('a widen accepts a crash')
  }

  #checkFirstInstall(server: Server, release: Published, certain: Published): void {
    // A false completion within the stated limit has put its release in service.
    const current =
      this.releases.findLast(
        ({ seq, isFalselyCompleted }) =>
          isFalselyCompleted && seq > certain.seq && seq < release.seq
      ) ?? certain
    const text = `${server.name} starts ${release.seq} as its first release`
    const knownByMs = this.#network.nowMs - this.knowledge.gossipMs
    const rollback = this.releases.findLast(({ isRollback }) => isRollback)
    const isWithdrawn =
      rollback !== undefined &&
      rollback.seq > release.seq &&
      rollback.build.number < release.build.number &&
      !(rollback.isStopped || rollback.isDisputed || rollback.resumes > 0) &&
      this.knowledge
        .peersSince(server, 0)
        .some((peer) => this.knowledge.knows(peer, `published ${rollback.name}`, knownByMs))
    if (isWithdrawn) this.fail('withdrawn release', `${text}, which ${rollback.seq} rolls back`)
    if (release.isProven || release.seq <= current.seq || release.isRollback) return
    // Its operator has chosen the release, or excluded the one in service.
    if (server.wishes.isRestrictive || server.imported.has(release.tree)) return
    // The nodes may know of a newer release in service before the checker is certain.
    const wanted = this.releases.filter(({ seq }) => seq >= current.seq && seq < release.seq)
    const isUnusable = wanted.some(
      (one) => server.missed.has(one.tree) || one.failedOn.has(server) || one.wasBlocked
    )
    const isBlocked = wanted.some(
      (one) => one.isWithheld(this.#network.nowMs) || one.resumes > 0 || one.isDisputed
    )
    const isOffered = [server, ...server.peers].some(({ trees }) => trees.has(current.tree))
    const isServed = this.knowledge
      .reachableSince(server, 3 * MINUTE)
      .some((peer) => peer instanceof Server && peer.runs === current.name && this.#isSteady(peer))
    if (isOffered && ((!isUnusable && !isBlocked) || (isServed && this.#isPresent(current))))
      this.fail('exposure', `${text}, unproven`)
  }

  #checkUpgrade(server: Server, release: Published, current: Published): void {
    if (release.isProven || release.seq <= current.seq || release.isStaged) return
    if (server.skipsTurn(release, this.find(server.installed))) return
    const others = this.knowledge
      .reachableSince(server, 2 * this.knowledge.gossipMs)
      .filter(
        (peer) =>
          peer instanceof Server &&
          peer.runs === release.name &&
          !release.lost.has(peer) &&
          !peer.skipsTurn(release, this.find(peer.app.pointer?.prev?.release)) &&
          !peer.wishes.excludedFrom.has(release) &&
          peer.isMember &&
          peer.app.pointer?.prev !== null &&
          peer.app.state.op?.state !== 'back'
      )
    if (others.length === 0) return
    const names = others.map(({ name }) => name).join()
    this.fail('exposure', `${server.name} starts ${release.seq}, unproven, beside ${names}`)
  }

  onResult(release: Published, result: RolloutResult, { known, named }: LackReport): void {
    const { seq, build, isAborted, mayHalt } = release
    const hasServed = release.servedMs > 0 || this.members.some(({ runs }) => runs === release.name)
    // In a cluster, crashes of several members count against the release, whatever has caused them.
    const crashed = this.#network.hosts
      .filter((host) => host instanceof Server)
      .filter(({ app }) => app.crashed.has(release.name))
    const truths: Partial<Record<RolloutResult, boolean>> = {
      completed:
        seq === 1 ||
        release.isVouchedFor ||
        ((release.looksGood || release.isImmediate) && hasServed),
      halted: mayHalt,
      failed: release.failedOn.size > 0 || crashed.length > 1,
      stalled:
        mayHalt ||
        release.forged === 'failure' ||
        release.wasBlocked ||
        release.wasRefused ||
        release.isWithheld(release.signedMs) ||
        release.isHarmful ||
        release.isDisputed,
      aborted: isAborted,
      rejected: release.awaits.has('votes') || release.isRestricted,
      replaced: this.releases.some((other) => other.seq > seq)
    }
    this.#count(`--wait: ${result}`)
    release.isStalled ||= result === 'stalled'
    if (truths[result] !== true)
      this.fail('verdict', `--wait says that ${seq} (${build.quality}) ${result}`)
    if (result !== 'completed') return
    if (this.awaitsMost(release, known))
      this.fail(
        'verdict',
        `--wait says that ${seq} completed, while most members await their turns`
      )
    for (const server of known) {
      if ((this.find(server.app.pointer?.release)?.seq ?? 0) >= seq) continue
      this.#count('--wait names a server')
      if (!named.includes(toZ32(server.key!)))
        this.fail('report', `--wait says that ${seq} completed, and does not name ${server.name}`)
    }
  }

  /** Whether most of these members still follow a staged rollout, with an older release. */
  awaitsMost(release: Published, hosts: readonly Host[]): boolean {
    return release.isStaged && !this.isOpen && this.isFollowedByMost(release, hosts)
  }

  /** Whether most of these members have an older release, and have not seen this one complete. */
  isFollowedByMost(release: Published, hosts: readonly Host[]): boolean {
    if (release.seq === 1) return false
    const members = this.online.filter((server) => hosts.includes(server))
    const awaited = members.filter(
      (server) =>
        (this.find(server.installed)?.seq ?? Infinity) < release.seq &&
        !server.isRestrained &&
        !this.knowledge.knows(server, `${server.name} saw ${release.name} complete`, Infinity)
    )
    return 2 * awaited.length > members.length
  }

  /** Call it often, and before every change of the network. */
  observe(): void {
    this.beforeObserve?.()
    const { nowMs } = this.#network
    const { online, members } = this
    // A beacon that no node can hear holds up every release.
    if (this.needsBeacon)
      for (const one of this.releases) one.withheldMs = Math.max(one.withheldMs, nowMs + MINUTE)
    for (const server of members) {
      const { runs } = server
      // After a move, it may have to wait for `apply`.
      const hasMoved = (this.find(server.installed)?.channel ?? mainChannel) !== mainChannel
      server.wishes.obstacles[hasMoved ? 'add' : 'delete']('has moved')
      if (server.wishes.isRestrictive) {
        const seq = this.find(server.installed)?.seq ?? 0
        for (const newer of this.releases) newer.wasRefused ||= newer.seq > seq
      }
      const before = this.#serving.get(server)
      if (before?.release !== runs) {
        this.#serving.set(server, { release: runs, sinceMs: nowMs })
        const left = this.find(before?.release)
        const isReturn = left?.isHalted === true && (this.find(runs)?.seq ?? Infinity) < left.seq
        if (isReturn && !left.failedOn.has(server)) this.#count('the fleet rolls back')
      }
      const release = this.find(runs)
      if (release) release.servedMs = Math.max(release.servedMs, this.#totalServedMs(server))
    }
    this.#findUnmeasured(members)
    this.#findInService(online, members)
    this.#findUnopposedLies()
    this.knowledge.spread()
  }

  /** The rules about what must happen in time. */
  checkProgress(): void {
    for (const server of this.online) {
      this.failAfter(firstInstallMs, 'empty server', server.name, this.#whyNotEmpty(server))
      this.failAfter(rollbackMs, 'rollback', server.name, this.#whyRolledBack(server))
    }
    for (const release of this.reliesOnGate && !this.isOpen ? this.releases : []) {
      const isDue = release.failedOn.size >= gate.failures && !release.isStopped
      const text = `${release.seq} failed on ${release.failedOn.size} servers, and is not halted`
      this.failAfter(gate.withinMs, 'gate', release.name, isDue ? text : null)
    }
  }

  /** A resumed rollout may have to repeat its last stage. */
  onResume(): void {
    this.#dividedMs = this.#network.nowMs
  }

  onDeparture(server: AppHost): void {
    this.#serving.delete(server)
  }

  /**
   * Where the liar is the only witness, nobody can tell the lie from the truth. That excuse ends once
   * every machine has heard an honest server, unless the rollout has completed by then.
   */
  #findUnopposedLies(): void {
    const praised = this.releases.filter(({ forged }) => forged === 'success')
    if (praised.length === 0) return
    const { hosts, nowMs } = this.#network
    const hearsServer = (host: Host): boolean =>
      [host, ...this.knowledge.reachableSince(host, 0)].some(
        (peer) =>
          peer instanceof Server && peer.runs !== null && !peer.isRestrained && this.#isSteady(peer)
      )
    const isSomeHostCutOff = hosts.some((host) => host.process !== null && !hearsServer(host))
    for (const release of praised) {
      if (isSomeHostCutOff) release.unopposedMs = nowMs
      const hasCompleted = (host: Host): boolean =>
        this.knowledge.knows(host, `${host.name} saw ${release.name} complete`, nowMs)
      const wasVouchedFor = release.isVouchedFor
      release.isVouchedFor =
        nowMs - release.unopposedMs <= refutedMs || (wasVouchedFor && hosts.some(hasCompleted))
      if (wasVouchedFor && !release.isVouchedFor) this.#count('a lie is refuted')
    }
  }

  #findInService(online: readonly Server[], members: readonly AppHost[]): void {
    const { nowMs } = this.#network
    // A rollout completes without the servers that are held, or that have no app.
    const judged = online.filter(({ isRestrained, app }) => !isRestrained && app.pointer !== null)
    const common = this.find(judged[0]?.runs)
    const isDivided =
      // It does wait for a closed window, and for a server on which the release has failed.
      online.some(
        (server) =>
          server.runs !== common?.name &&
          (server.wishes.settings.window !== undefined || common?.failedOn.has(server))
      ) ||
      // A server that has returned after a failed rollback has not accepted the release.
      judged.some(({ runs, app }) => runs !== common?.name || app.state.op?.state === 'stuck') ||
      members.some(
        (server) =>
          (!(server instanceof Server) && server.runs !== common?.name) ||
          server.wishes.appliedNow.has(common!) ||
          server.isCutOff ||
          server.side !== members[0]!.side ||
          server.rightClockMs > nowMs ||
          (this.#network.isStar && server.peers.length === 0)
      )
    if (
      isDivided ||
      common?.channel !== mainChannel ||
      common.isWithheld(nowMs) ||
      common.isDisputed
    ) {
      this.#dividedMs = nowMs
      return
    }
    // The last stage may wait for a server that cannot join it, and then bakes.
    const certainMs = common.isStaged ? 2 * inServiceMs : inServiceMs
    const isEverywhere = judged.every((server) => this.#servedMs(server) >= certainMs)
    if (isEverywhere && nowMs - this.#dividedMs >= certainMs)
      for (const server of judged) this.knowledge.learn(server, common.fact('in service'))
  }

  /** Why an empty server should have installed a release by now, or null. */
  #whyNotEmpty(server: Server): string | null {
    const { app } = server
    if (app.pointer !== null || app.isDiskFull || server.isRestrained) return null
    const current = this.inService([server])
    if (current === undefined) return null
    // It may rightly want any newer release that has worked, and wait for that one.
    const wanted = this.releases.filter(
      (one) =>
        one.seq >= current.seq &&
        !one.isStopped &&
        (one.servedMs > 0 || one.isRollback || one.isVouchedFor)
    )
    const sources = [server, ...this.knowledge.peersSince(server, 0)]
    const isPossible = wanted.every(
      (one) =>
        !one.isWithheld(this.#network.nowMs) &&
        !one.isDisputed &&
        !app.cannotStart(one.build) &&
        sources.some(({ trees }) => trees.has(one.tree))
    )
    return isPossible ? `${server.name} runs nothing, but ${current.seq} is in service` : null
  }

  /** Why a server should have left its release by now, or null. */
  #whyRolledBack(server: Server): string | null {
    const release = this.find(server.runs)
    const previous = this.find(server.app.pointer?.prev?.release)
    if (release?.isStopped !== true || previous === undefined || previous.isStopped) return null
    if (!server.hasStopped.has(release.fact('stopped'))) return null
    if (server.app.cannotStart(previous.build) || previous.isRestricted) return null
    return `${server.name} still runs ${release.seq}, which it knows to be halted or aborted`
  }

  /** Whether the server has served its release for long enough that its peers know. */
  #isSteady(server: Server): boolean {
    return this.#servedMs(server) >= 3 * MINUTE
  }

  /** Servers announce themselves often only during a rollout that comes after the release. */
  #isPresent(current: Published): boolean {
    return this.releases.every(({ seq, servedMs }) => seq <= current.seq || servedMs === 0)
  }

  /** A node's measurements outlast a reboot, so the time before one counts too. */
  #totalServedMs(server: AppHost): number {
    const { release, sinceMs } = this.#serving.get(server)!
    const last = this.#totals.get(server)
    const isSameRun = last?.sinceMs === sinceMs
    const earlierMs = last?.release !== release ? 0 : isSameRun ? last.earlierMs : last.totalMs
    const totalMs = earlierMs + this.#servedMs(server)
    this.#totals.set(server, { release, sinceMs, earlierMs, totalMs })
    return totalMs
  }

  #servedMs(server: AppHost): number {
    return this.#network.nowMs - (this.#serving.get(server)?.sinceMs ?? Infinity)
  }
}
