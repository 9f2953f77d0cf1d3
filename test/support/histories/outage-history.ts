/**
 * Real nodes with default timers roll out a release, and a service that the app needs fails once.
 * The rule: a good release ends on every server, and is never halted. A bad release with the same
 * symptoms ends on no server.
 */
import { HOUR, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import type { VerifyPort } from '../../../lib/core/rollout/analysis/checks/verify.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'
import type { Process } from './network.ts'
import { OutageApp, type OutageWorld, type Symptoms } from './outage-app.ts'
import { Follower, type Server } from './server.ts'
import { World } from './world.ts'

export interface OutageHistory extends Symptoms {
  readonly seed: number
  readonly servers: number
  /** Nodes without an invite, which make the network public. They need the same service. */
  readonly followers: number
  readonly rollout: 'default' | 'hotfix' | 'staged' | 'open'
  readonly handover: 'overlap' | 'exclusive'
  /** The outage begins `afterMs` after the first handover, the second one, or the completion. */
  readonly from: 'first' | 'second' | 'completion'
  readonly afterMs: number
  readonly forMs: number
  /** How long after each handover a bad release shows the symptoms. Null for a good release. */
  readonly defectMs: number | null
}

export function drawOutageHistory(seed: number, quality: 'good' | 'bad'): OutageHistory {
  const random = new SeededRandom(seed)
  const pick = <const T>(...values: T[]): T => values[Math.floor(random.next() * values.length)]!
  const between = (leastMs: number, mostMs: number): number =>
    Math.round(leastMs * (mostMs / leastMs) ** random.next())
  const web = pick('none', 'none', 'none', 'exit', 'late-exit', 'probe', 'requests', 'verify')
  const worker =
    web === 'none' || pick(true, false) ? pick('exit', 'exit', 'probe', 'error-lines') : 'none'
  const servers = seed % 25 === 0 ? 5 : pick(1, 1, 1, 2, 2, 2, 3)
  const rollout =
    servers === 5 ? pick('default', 'staged') : pick('default', 'default', 'hotfix', 'open')
  const from = pick('first', servers > 1 ? 'second' : 'first', 'completion')
  const history: OutageHistory = {
    seed,
    servers,
    followers: rollout !== 'open' && seed % 4 === 2 ? 1 : 0,
    rollout,
    web,
    worker,
    from,
    handover: pick('overlap', 'exclusive'),
    connectMs: pick(0, 0, 3, 10, 30) * SECOND,
    isWordingKnown: pick(true, false, false),
    afterMs: between(SECOND, from === 'completion' ? HOUR : 10 * MINUTE) - SECOND,
    forMs: between(5 * SECOND, 30 * MINUTE),
    defectMs: null
  }
  if (quality === 'good') return history
  // A hotfix completes before a late defect shows, and `verify` runs only at the start.
  const defectMs = web === 'verify' || rollout === 'hotfix' ? 0 : pick(0, 10, 45) * SECOND
  const connectMs = Math.min(history.connectMs, rollout === 'hotfix' ? 10 * SECOND : Infinity)
  return { ...history, defectMs, connectMs, isWordingKnown: false, forMs: pick(0, history.forMs) }
}

export class ServiceWorld extends World implements OutageWorld {
  readonly symptoms: OutageHistory
  isHalted = false
  isCompleted = false
  /** Null until the outage is scheduled. */
  endMs: number | null = null
  isDown = false
  readonly followers: Follower[] = []
  readonly #upgraded = new Set<Server>()
  #switchedMs = 0

  constructor(history: OutageHistory, hasShadows = false) {
    const { seed, servers, rollout } = history
    super({
      seed,
      servers,
      hasSeeder: false,
      traffic: 10,
      isStaged: rollout === 'staged',
      isOpen: rollout === 'open',
      hasShadows,
      steps: []
    })
    this.symptoms = history
  }

  /** Starts the nodes on the first release, and publishes the second. */
  async beginRollout(): Promise<void> {
    const { servers, followers, rollout, web } = this.symptoms
    const { team } = this
    team.verifies = web === 'verify'
    await team.found()
    for (let count = 0; count < servers; count++) await this.join()
    for (let count = 0; count < followers; count++) this.followers.push(new Follower(this))
    for (const follower of this.followers) await follower.boot()
    await this.network.run(4 * MINUTE)
    if (rollout === 'hotfix') await team.hotfix('good')
    else await team.release({ tag: 'release', quality: 'good', via: 'laptop', startMs: SECOND })
  }

  get nodes(): readonly Server[] {
    return [...this.online, ...this.followers]
  }

  /** How many nodes serve the release with this number, and have not switched of late. */
  settledOn(seq: number): number {
    if (this.network.nowMs < this.#switchedMs + aftermathMs) return 0
    return this.nodes.filter(
      ({ runs, app }) =>
        this.checker.find(runs)?.seq === seq &&
        app.pointer?.release === runs &&
        app.state.op?.state !== 'stuck'
    ).length
  }

  fails(release: string, ageMs: number): boolean {
    const { defectMs } = this.symptoms
    return (
      this.isDown || (defectMs !== null && ageMs >= defectMs && this.buildOf(release).number > 1)
    )
  }

  override createApp(server: Server): OutageApp {
    return Object.assign(new OutageApp(server, this), {
      plan: { handover: this.symptoms.handover }
    })
  }

  override async equip(server: Server, process: Process) {
    const { deps, options } = await super.equip(server, process)
    const verifyCommand: VerifyPort = {
      run: async (_release, target) => ({
        failure: (server.app as OutageApp).fails(target) ? 'exited with code 1' : null,
        hasOwnCommand: true
      })
    }
    return { deps: { ...deps, verifyCommand }, options }
  }

  override onEvent(server: Server, event: string, facts: Readonly<Record<string, unknown>>): void {
    if (this.checker.find(facts['release'])?.seq !== 2) return
    const details = ['state', 'phase', 'result', 'reason'].map((name) => facts[name])
    this.log(`${server.name} ${event} ${details.filter(Boolean).join(' ')}`)
    if (event === 'edge' && facts['state'] === 'cutover') this.#upgraded.add(server)
    if (event === 'edge' && ['cutover', 'back'].includes(String(facts['state'])))
      this.#switchedMs = this.network.nowMs
    this.isHalted ||= event === 'halted'
    this.isCompleted ||= event === 'completed'
    const { from, afterMs, forMs } = this.symptoms
    const isDue =
      from === 'completion' ? this.isCompleted : this.#upgraded.size >= (from === 'first' ? 1 : 2)
    if (!isDue || this.endMs !== null) return
    this.endMs = this.network.nowMs + afterMs + forMs
    this.network.clock.after(afterMs, () => this.setDown(true))
    this.network.clock.after(afterMs + forMs + 1, () => this.setDown(false))
  }

  protected setDown(isDown: boolean): void {
    this.log(isDown ? 'the outage begins' : 'the outage ends')
    const apps = this.nodes.map(({ app }) => app as OutageApp)
    for (const app of apps) app.count()
    this.isDown = isDown
    for (const app of apps) app.wake()
  }
}

/** A wrong verdict could still follow this long after the outage, or after a switch. */
const aftermathMs = 4 * MINUTE
const limitMs = 4 * HOUR

export async function playOutage(
  history: OutageHistory
): Promise<{ violation: string | null; trace: readonly string[] }> {
  const world = new ServiceWorld(history)
  const { network, checker, trace } = world
  const { servers, followers, rollout, defectMs } = history
  const nodes = servers + followers
  await world.beginRollout()
  const isRight = (): boolean => {
    if (defectMs !== null) {
      const hasFailed = world.isHalted || trace.some((line) => line.includes('report failed'))
      return hasFailed && world.settledOn(1) === nodes && (world.isHalted || rollout === 'open')
    }
    const isOver = network.nowMs >= (world.endMs ?? Infinity) + aftermathMs
    return isOver && !world.isHalted && world.isCompleted && world.settledOn(2) === nodes
  }
  const endMs = network.nowMs + limitMs
  const isLost = (): boolean => world.isHalted && defectMs === null
  while (!isRight() && !isLost() && network.nowMs < endMs) await network.run(MINUTE)
  if (checker.violation?.rule === 'crash') return { violation: checker.violation.message, trace }
  if (isRight()) return { violation: null, trace }
  for (const { name, node } of world.nodes) world.log(`${name} ${(await node!.why(null)).sentence}`)
  const outcome = world.isHalted ? 'halted' : world.isCompleted ? 'completed' : 'undecided'
  return {
    violation: `${outcome}, and on ${world.settledOn(2)} nodes: ${JSON.stringify(history)}`,
    trace
  }
}
