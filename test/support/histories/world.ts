/** Plays a history, then ends all faults and checks where the fleet ends up. */
import { HOUR, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { resumeNumber } from '../../../lib/core/trust/queries/release-permission.ts'
import { fromZ32 } from '../../../lib/core/trust/z32.ts'
import type { AppHost } from './app-host.ts'
import { App, type Build } from './app.ts'
import { Checker, type Violation } from './checker.ts'
import { Cluster } from './cluster.ts'
import { Faults } from './faults.ts'
import { isFault, type HardHistory, type Hardship } from './hardships.ts'
import { type Action, type Target, applyAction, type ActionOf, type Playable } from './history.ts'
import { Network, type Process } from './network.ts'
import { LostChecker } from './lost-checker.ts'
import { ProblemChecker } from './problem-checker.ts'
import type { Published } from './published.ts'
import { Seeder } from './publisher.ts'
import { QuorumApp } from './quorum-app.ts'
import type { Quorum } from './quorum.ts'
import { NodeHost, Server, type ServerWorld } from './server.ts'
import { Team } from './team.ts'
import { ViewChecker, waitLimitsMs } from './view-checker.ts'
import { Followers } from './followers.ts'
import { Liar } from './liar.ts'

export interface Result {
  readonly violation: Violation | null
  /** How often each kind of event and state occurred. */
  readonly reached: ReadonlyMap<string, number>
  readonly trace: readonly string[]
}

/** Covers a rollout that has to finish first, and the one that matters, without traffic. */
const convergenceMs = 4 * HOUR
/** Without traffic, a stage of a few nodes proves too little, and holds for three more bakes. */
const stagedConvergenceMs = 10 * HOUR
const checkMs = MINUTE
/** Long enough for further servers to start a failed release, if nothing blocked it. */
const signersReactMs = 30 * MINUTE
/** Jobs that can reach each other have settled a shared number by then. */
const raceMs = 2 * MINUTE
/** One more than the newest releases that a channel always keeps. */
const burstReleases = 9
/** Each retry, resume or change of the live release may cost a server one unpacking. */
const unpacksMax = 8

export async function play(history: HardHistory): Promise<Result> {
  return await playIn(new World(history), history.steps)
}

export async function playIn<Event>(
  world: Pick<World, 'begin' | 'pass' | 'finish' | 'checker' | 'reached' | 'trace'> & {
    apply(event: Event): Promise<void>
  },
  steps: readonly (Event & { readonly afterMs: number })[]
): Promise<Result> {
  await world.begin()
  for (const step of steps) {
    await world.pass(step.afterMs)
    if (world.checker.violation === null) await world.apply(step)
  }
  await world.finish()
  return { violation: world.checker.violation, reached: world.reached, trace: world.trace }
}

export class World implements ServerWorld, Playable<Server> {
  readonly network: Network
  readonly seed: number
  readonly traffic: number
  readonly checker: Checker
  readonly reached = new Map<string, number>()
  readonly trace: string[] = []
  readonly #history: HardHistory
  readonly team: Team
  readonly #seeder: Seeder | null
  readonly cluster: Cluster | null
  isDatabaseDown = false
  readonly #views: ViewChecker
  readonly #problems = new ProblemChecker(this)
  readonly #lost = new LostChecker(this)
  protected readonly followerNodes: Followers = new Followers(this)
  readonly #liar: Liar | null
  readonly #faults = new Faults(this)
  readonly #rebooting = new Map<Server, () => void>()
  #checksMs: number[] = []
  #isRolloutOpen = false

  constructor(history: HardHistory) {
    this.network = new Network(history)
    this.seed = history.seed
    this.traffic = history.traffic
    this.checker = new Checker(this.network, (state) => this.count(state))
    this.checker.reliesOnGate = history.reliesOnGate === true
    this.checker.spread.countsMembers = history.cluster === undefined
    this.#views = new ViewChecker(this.network, this.checker, (state) => this.count(state))
    this.#history = history
    this.#seeder = history.hasSeeder ? new Seeder(this.network, 'seeder') : null
    this.#liar = history.hasLiar === true ? new Liar(this) : null
    this.team = new Team(this, history)
    this.cluster = history.cluster === undefined ? null : new Cluster(this, history.cluster)
    if (history.isStar === true) this.count('star network')
    if (history.servers >= 60) this.count('60 servers')
  }

  get quorum(): Quorum | null {
    return this.cluster?.quorum ?? null
  }

  count(state: string): void {
    this.reached.set(state, (this.reached.get(state) ?? 0) + 1)
  }

  log(text: string): void {
    const minutes = this.network.clock.steadyMs() / MINUTE
    this.trace.push(`${minutes.toFixed(2).padStart(9)} min  ${text}`)
  }

  buildOf(release: string): Build {
    return this.checker.find(release)!.build
  }

  createApp(server: Server): App {
    return this.cluster?.createApp(server) ?? new App(server, this)
  }

  async equip(server: Server, process: Process): ReturnType<NonNullable<ServerWorld['equip']>> {
    return { deps: { group: this.cluster?.portFor(server, process) }, options: {} }
  }

  get onShadow(): ServerWorld['onShadow'] {
    if (this.#history.hasShadows !== true) return undefined
    return (server, release) => {
      this.count('shadow run')
      this.log(`${server.name} shadows ${this.checker.find(release)!.seq}`)
    }
  }

  onStart(server: Server, release: string): void {
    this.log(`${server.name} starts ${this.checker.find(release)!.seq}`)
    this.checker.observe()
    this.checker.onStart(server, release)
    // A pass takes little longer than the time between two checks, so the checker notes its start.
    this.network.clock.after(this.buildOf(release).startMs + 3 * SECOND, () =>
      this.checker.observe()
    )
  }

  onEvent(server: Server, event: string, facts: Readonly<Record<string, unknown>>): void {
    const release = this.checker.find(facts['release'])
    // A node that knows no earlier release has not seen a rollout, but made a first install.
    const isFirstHere = ({ seq }: Published): boolean =>
      seq > 1 &&
      server.process?.authority.trustState.releases.every(({ body }) => body.seq >= seq) === true
    if (release !== undefined && event === 'completed' && !isFirstHere(release))
      this.checker.knowledge.learn(server, `${server.name} saw ${release.name} complete`)
    if (release === undefined || !['rollout', 'halted', 'report'].includes(event)) return
    const detail = [facts['phase'], facts['stage'], facts['result'], facts['reason']]
    this.log(`${server.name} ${event} ${release.seq} ${detail.filter(Boolean).join(' ')}`)
    if (event !== 'halted') return
    // A node that has yet to hear of a resume may repeat the earlier halt.
    if (resumeNumber(server.process!.authority.trustState, fromZ32(release.name)) < release.resumes)
      return
    server.hasStopped.add(release.fact('stopped'))
    this.checker.onHalted(server, release)
  }

  onFailure(server: AppHost, release: string): void {
    const { failedOn } = this.checker.find(release)!
    if (!failedOn.has(server)) failedOn.set(server, this.network.nowMs)
  }

  onUnpack(server: Server, release: string, times: number): void {
    const text = `${server.name} unpacks ${this.checker.find(release)!.seq}`
    if (times > 1) this.log(`${text} again`)
    if (times > unpacksMax)
      this.checker.fail('repeated-work', `${text} ${times} times without starting it`)
  }

  onBlocked(release: string): void {
    this.checker.find(release)!.wasBlocked = true
  }

  onFatal(error: unknown): void {
    this.checker.fail('crash', error instanceof Error ? String(error.stack) : String(error))
  }

  async begin(): Promise<void> {
    await this.#seeder?.boot()
    await this.team.found()
    await this.populate()
    await this.pass(this.seed % 3 === 0 || this.#history.servers > 12 ? 2 * MINUTE : 30 * MINUTE)
    this.cluster?.found()
  }

  protected async populate(): Promise<void> {
    for (let i = 0; i < this.#history.servers; i++) await this.join()
    for (let i = 0; i < (this.#history.followers ?? 0); i++) await this.followerNodes.join()
  }

  /** The rules are also checked at that time. */
  protected checkAt(atMs: number): void {
    this.#checksMs.push(atMs)
  }

  async pass(ms: number, everyMs = checkMs): Promise<void> {
    const { network, checker } = this
    const endMs = network.nowMs + ms
    this.#liar?.follow(checker.releases)
    while (network.nowMs < endMs && checker.violation === null) {
      this.#checksMs = this.#checksMs.filter((atMs) => atMs > network.nowMs)
      await network.run(Math.min(endMs, network.nowMs + everyMs, ...this.#checksMs) - network.nowMs)
      checker.observe()
      // A member may have to wait for another. That it does not wait for ever is checked at the end.
      if (this.cluster === null) checker.checkProgress()
      this.#isRolloutOpen = await this.#views.check()
      await this.#problems.check()
      this.#lost.check()
      await this.afterCheck()
    }
  }

  /** For a world with more to do or to check as time passes. */
  protected async afterCheck(): Promise<void> {}

  /** The further machines that have yet to reach what they should run in the end. */
  protected stragglers(): readonly AppHost[] {
    return []
  }

  /** Whether a node has a reason of its own not to run the last release. */
  protected isExcused(_host: AppHost): boolean {
    return false
  }

  async apply(action: Action | Hardship): Promise<void> {
    const { team } = this
    this.log(JSON.stringify(action))
    this.count(action.tag)
    this.checker.onDisturbance()
    if (action.tag !== 'restart-daemon') this.quorum?.forgetPrediction()
    if (isFault(action)) await this.#faults.begin(action)
    else if (action.tag === 'release-flawed')
      await team.release({ ...action, tag: 'release', via: 'laptop', startMs: SECOND })
    else if (action.tag === 'release-with' || action.tag === 'hotfix')
      await this.#releaseWith(action)
    else if (action.tag === 'release-stalling') await this.#releaseStalling(action.ageMs)
    else if (action.tag === 'restart-daemon') await this.#restartDaemon(action.pick)
    else if (action.tag === 'lose-leader') await this.#loseLeader(action.downMs)
    else if (action.tag === 'race') await this.#race(action)
    else if (action.tag === 'burst') await this.#burst()
    else if (action.tag === 'lose-site') await this.#loseSite()
    else if (action.tag === 'pause') await team.pause()
    else if (action.tag === 'resume') await team.resume()
    else if (action.tag === 'widen-all') await team.widenAll()
    else if (action.tag === 'widen') await team.widen()
    else if (action.tag === 'lose-files') await this.#loseFiles(action)
    else await applyAction(this, action)
    if (action.tag === 'join' && this.followerNodes.all.length > 0) await this.followerNodes.join()
    if (action.tag === 'abort') this.quorum?.expectRepair(this.checker.releases.at(-1)!.build)
  }

  async #releaseWith({
    tag,
    trait
  }: Extract<Hardship, { tag: 'release-with' | 'hotfix' }>): Promise<void> {
    const quality = trait === 'unready' ? 'crash' : 'good'
    if (tag === 'hotfix') await this.team.hotfix(quality)
    else await this.team.release({ tag: 'release', quality, via: 'laptop', startMs: 8 * SECOND })
    if (trait === undefined) return
    const release = this.checker.releases.at(-1)!
    this.quorum!.traits.set(release.build, trait)
    release.isHarmful = this.quorum!.isHarmful(release.build)
  }

  async #releaseStalling(ageMs: number): Promise<void> {
    await this.team.release({ tag: 'release', quality: 'good', via: 'laptop', startMs: 8 * SECOND })
    this.cluster!.signers!.stallsAfterMs.set(this.checker.releases.at(-1)!.build, ageMs)
  }

  async #restartDaemon(pick: number): Promise<void> {
    const server = this.pick({ pick, canary: false })
    if (!(server?.app instanceof QuorumApp) || !server.app.canBeAdopted) return
    this.log(`${server.name} restarts its daemon`)
    server.kill()
    server.app.outlivesDaemon = true
    await server.boot()
  }

  async #loseLeader(downMs: number): Promise<void> {
    const { leader } = this.quorum!
    const server = this.online.find(({ name }) => name === leader.name)
    this.quorum!.predictRecovery(downMs, leader)
    await this.restart(server, { tag: 'restart', isOrderly: false, downMs, pick: 0, canary: false })
  }

  async #loseFiles(action: Extract<Hardship, { tag: 'lose-files' }>): Promise<void> {
    const server = this.pick(action)
    await this.restart(server, { ...action, tag: 'restart', isOrderly: false })
    await server?.lose(action.files)
  }

  async #race(action: Extract<Hardship, { tag: 'race' }>): Promise<void> {
    await this.team.race(action)
    await this.pass(raceMs)
    if (this.checker.releases.at(-1)!.isDisputed)
      this.checker.fail('race', 'the newest two releases still share a number')
  }

  async #burst(): Promise<void> {
    for (let i = 0; i < burstReleases; i++) {
      await this.team.release({ tag: 'release', quality: 'crash', via: 'laptop', startMs: SECOND })
      await this.pass(20 * SECOND)
    }
  }

  async #loseSite(): Promise<void> {
    const { online, team } = this
    for (const server of online) await this.stop(server, false)
    const wasOpen = team.laptop.process !== null
    team.closeLaptop()
    await this.restartSeeder()
    if (wasOpen) await team.openLaptop()
    for (let i = 0; i < Math.min(3, online.length); i++) await this.join()
  }

  get online(): readonly Server[] {
    return this.checker.online
  }

  async retire(servers: readonly Server[], action: ActionOf<'replace-all'>): Promise<void> {
    for (const server of servers) await this.stop(server, action.isOrderly)
    if (action.revokes) await this.team.revoke(servers)
  }

  async restartSeeder(): Promise<void> {
    this.#seeder?.kill()
    await this.#seeder?.boot()
  }

  async finish(): Promise<void> {
    const { checker } = this
    if (checker.violation !== null) return
    this.log('faults stop')
    this.partition(0)
    for (const boot of this.#rebooting.values()) boot()
    await this.#faults.endAll()
    this.quorum?.endHarm()
    this.cluster?.signers?.stallsAfterMs.clear()
    await this.team.openLaptop()
    await this.team.resume({ isPausedOnly: true })
    await this.#revokeDeparted()
    if (checker.online.length === 0) await this.join()
    await this.#answerLiar()
    checker.onDisturbance()
    let last = await this.#converge()
    const isRetried = last.build.quality === 'good' && last.isHalted && !last.isAborted
    if (checker.violation === null && isRetried && !last.isDisputed) {
      // Whatever halted it is over, so a resume must bring it to every server.
      await this.apply({ tag: 'resume' })
      this.count('resume after an outage')
      last.failedOn.clear()
      last.isStalled = false
      last = await this.#converge()
    }
    if (checker.violation !== null || last.isDeliverable) return
    await this.apply({ tag: 'release', quality: 'good', via: 'laptop', startMs: SECOND })
    this.count('fix after a failure')
    await this.#converge()
  }

  /** Either command must let a good release through. */
  async #answerLiar(): Promise<void> {
    if (this.#liar === null) return
    // Its last lie is told, and only then answered.
    await this.pass(3 * MINUTE)
    this.#liar.stop()
    const last = this.checker.releases.at(-1)!
    if (last.forged !== 'failure' || last.isAborted) return
    await (this.seed % 2 === 0 ? this.apply({ tag: 'widen' }) : this.team.exclude(this.#liar.key))
  }

  /** Nothing halts in an open network, so its signers abort a release that has really failed. */
  async #abortIfFailed(last: Published): Promise<void> {
    const failedMs = Math.min(...last.failedOn.values())
    if (!this.checker.isOpen || last.isAborted || last.seq === 1) return
    if (this.network.nowMs > failedMs + signersReactMs) await this.apply({ tag: 'abort' })
  }

  /** A cluster waits for a member that is gone until it is revoked. */
  async #revokeDeparted(): Promise<void> {
    if (this.cluster === null) return
    const { departed } = this.cluster
    this.cluster.onRevoke(departed)
    await this.team.revoke(departed)
  }

  /** Every server reaches the last release if it is good, and otherwise leaves all that are not. */
  async #converge(): Promise<Published> {
    const { checker, network } = this
    let last = checker.releases.at(-1)!
    let hasResult = false
    this.team.wait(fromZ32(last.name), () => (hasResult = true))
    const isRight = (server: Server): boolean => {
      const release = checker.find(server.runs)
      if (last.isDeliverable) return release === last
      if (this.#keepsUnreadyFix(server)) return true
      const current = checker.inService(network.hosts)
      if (current === undefined || current.isRestricted || server.isRestrained) return true
      // A server that the release in service has failed on, or a later one, waits for a fix.
      const hasFailedHere = checker.releases.some(
        (one) =>
          one.seq >= current.seq &&
          (one.looksGood || one.isVouchedFor) &&
          !one.isStopped &&
          one.failedOn.has(server)
      )
      if (hasFailedHere) return true
      // After a one-way change of its data, it can only go forward.
      if (this.quorum !== null && server.app.cannotStart(current.build))
        return release !== undefined
      if (release === undefined || release.seq < current.seq) return false
      // Aborting a rollback asks for the release that it had replaced.
      const next = checker.releases[checker.releases.indexOf(release) + 1]
      if (next?.isRollback === true && next.isAborted) return true
      // Small limits may have pruned every earlier release before a new server heard of it.
      const hasNoOther = this.#history.hasSmallLimits === true && !server.app.pointer?.prev
      return release.isStopped ? hasNoOther && release.isImmediate : release.looksGood
    }
    const isSlow = this.#history.isStaged && (this.traffic === 0 || checker.isOpen)
    const endMs = network.nowMs + (isSlow ? stagedConvergenceMs : convergenceMs)
    while (checker.violation === null) {
      await this.pass(2 * checkMs, 2 * checkMs)
      // A job may have published again.
      last = checker.releases.at(-1)!
      await this.#abortIfFailed(last)
      const nodes = [...checker.online, ...(last.isDeliverable ? this.followerNodes.all : [])]
      const wrong = [
        ...nodes.filter((server) => !this.isExcused(server) && !isRight(server)),
        ...this.stragglers()
      ]
      const isOver = !this.#isRolloutOpen || !last.isDeliverable
      if (wrong.length === 0 && hasResult && isOver) break
      if (network.nowMs < endMs) continue
      const runs = wrong.map((server) => `${server.name} runs ${checker.find(server.runs)?.seq}`)
      const asked = wrong.filter((host) => host instanceof NodeHost)
      for (const { name, node } of asked.length > 0 ? asked : checker.online) {
        const [{ rollout }, { sentence }] = [await node!.status(), await node!.why(null)]
        this.log(`${name} ${sentence} ${JSON.stringify(rollout)}`)
      }
      const text = wrong.length > 0 ? runs.join(', ') : `the rollout or --wait has not ended`
      checker.fail('convergence', `the last release is ${last.seq}, and ${text}`)
    }
    return last
  }

  /** A release that was taken while the group was down stays until the next one. */
  #keepsUnreadyFix({ app }: Server): boolean {
    const release = this.checker.find(app.pointer?.release)
    if (release === undefined || this.quorum?.traits.get(release.build) !== 'unready') return false
    return app.notes.get('fixes')?.includes(release.name) === true
  }

  async join(prepare?: (server: Server) => void): Promise<void> {
    const server = new Server(this)
    prepare?.(server)
    server.side = this.team.laptop.side
    await server.boot()
    if (this.cluster !== null) await server.node!.label(this.cluster.labelsOf(server))
  }

  pick({ pick, canary }: Target): Server | undefined {
    const { online } = this.checker
    const seqOf = ({ runs }: Server): number => this.checker.find(runs)?.seq ?? 0
    const newest = Math.max(...online.map(seqOf))
    const list = canary ? online.filter((server) => seqOf(server) === newest) : online
    if (list.length < online.length) this.count('a canary departs')
    return list[Math.floor(pick * list.length)]
  }

  async stop(server: Server | undefined, isOrderly: boolean): Promise<void> {
    if (server === undefined) return
    this.log(`${server.name} stops`)
    await server.stop(isOrderly)
    this.checker.onDeparture(server)
    this.cluster?.onDeparture(server)
    this.#views.onDeparture(server, isOrderly)
    if (!isOrderly) this.checker.onUnreachable(server)
    this.#checksMs.push(this.network.nowMs + waitLimitsMs[isOrderly ? 'left' : 'vanished'])
  }

  async restart(
    server: Server | undefined,
    { isOrderly, downMs }: ActionOf<'restart'>
  ): Promise<void> {
    if (server === undefined) return
    await this.stop(server, isOrderly)
    // Others may rightly go on without it.
    this.checker.onUnreachable(server)
    const boot = (): void => {
      if (!this.#rebooting.delete(server)) return
      this.log(`${server.name} is back`)
      this.checker.onDisturbance()
      server.boot().catch((error: unknown) => this.onFatal(error))
    }
    this.#rebooting.set(server, boot)
    this.network.clock.after(downMs, boot)
  }

  partition(sides: number): void {
    for (const host of this.network.hosts) host.side = (sides >> (host.id % 30)) & 1
    if (sides !== 0) for (const server of this.checker.online) this.checker.onUnreachable(server)
    this.network.rewire()
  }

  /** Rollouts get the time to end, since slow timers would disturb them. */
  async silence(forMs: number): Promise<void> {
    const { network } = this
    await this.pass(checkMs)
    const isBusy = (): boolean =>
      this.#isRolloutOpen ||
      this.#rebooting.size > 0 ||
      !this.#faults.isEmpty ||
      this.online.some(({ runs }) => runs === null)
    for (let i = 0; i < 20 && isBusy(); i++) await this.pass(2 * checkMs)
    if (isBusy()) return
    this.count('days of silence')
    network.gridMs = 2 * HOUR
    this.checker.onDisturbance()
    await this.pass(forMs - (network.nowMs % network.gridMs) - 1, forMs)
    network.gridMs = 0
    this.checker.onDisturbance()
    await this.pass(checkMs)
  }
}
