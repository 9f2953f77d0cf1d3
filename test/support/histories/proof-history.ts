/**
 * A rollout in which operators use `apply --now`, canaries depart, and the release may damage each
 * machine that starts it. Nobody steps in for a day. `proof-checker.ts` has the rules.
 */
import { DAY, HOUR, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { isOtaError } from '../../../lib/core/base/errors.ts'
import type { Command } from '../../../lib/core/cutover/commands.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'
import { OutageApp } from './outage-app.ts'
import { drawOutageHistory, ServiceWorld, type OutageHistory } from './outage-history.ts'
import { ProofChecker, type ReleaseFlaw } from './proof-checker.ts'
import type { Server } from './server.ts'

/** The first three stop the member that has started the release last, and only `leave` in good order. */
export type ProofAction = 'leave' | 'vanish' | 'revoke' | 'widen' | 'resume'

export interface ProofHistory extends OutageHistory {
  readonly flaw: ReleaseFlaw
  /** How many members get `apply --now`, one after the other. */
  readonly appliers: number
  readonly applyGapMs: number
  readonly steps: readonly { readonly action: ProofAction; readonly afterMs: number }[]
}

export function drawProofHistory(seed: number): ProofHistory {
  const random = new SeededRandom(seed + 0x9f00_0000)
  const pick = <const T>(...values: T[]): T => values[Math.floor(random.next() * values.length)]!
  const servers = pick(1, 1, 1, 2, 3, 3, 3, 4, 5)
  const rollout =
    servers === 5 ? pick('default', 'staged') : pick('default', 'default', 'hotfix', 'open')
  const actions = servers > 2 ? pick(0, 0, 1, 2, 3) : 0
  return {
    ...drawOutageHistory(seed, 'good'),
    servers,
    followers: rollout === 'open' ? 0 : pick(0, 1),
    rollout,
    web: 'requests',
    worker: 'none',
    flaw: pick('none', 'errors', 'damage'),
    appliers: servers > 2 ? pick(0, 0, 0, 1, servers) : pick(0, 1, servers, servers),
    applyGapMs: pick(1, 20, 200) * SECOND,
    steps: Array.from({ length: actions }, () => ({
      action: pick('leave', 'vanish', 'vanish', 'revoke', 'widen', 'resume'),
      afterMs: pick(20 * SECOND, MINUTE, 10 * MINUTE, 3 * HOUR)
    }))
  }
}

class ProofApp extends OutageApp {
  readonly #server: Server
  readonly #world: ProofWorld
  #isDamaged = false

  constructor(server: Server, world: ProofWorld) {
    super(server, world)
    this.#server = server
    this.#world = world
  }

  override perform(command: Command): boolean {
    const world = this.#world
    if (command.tag === 'start' && world.buildOf(command.release).number > 1) {
      this.count()
      this.#isDamaged = world.history.flaw === 'damage'
      world.rules.onStart(this.#server)
    }
    return super.perform(command)
  }

  override fails(release: string): boolean {
    const world = this.#world
    return this.#isDamaged || (world.history.flaw === 'errors' && world.buildOf(release).number > 1)
  }
}

const checkMs = 5 * SECOND
/** By then the nodes repeat their presence records rarely, so that coarse timers change nothing. */
const coarse = { afterMs: 5 * HOUR, gridMs: MINUTE }

export class ProofWorld extends ServiceWorld {
  readonly history: ProofHistory
  readonly rules: ProofChecker = new ProofChecker(this)
  readonly appliers = new Set<Server>()

  constructor(history: ProofHistory) {
    super(history)
    this.history = history
  }

  override createApp(server: Server): OutageApp {
    return Object.assign(new ProofApp(server, this), { plan: { handover: this.history.handover } })
  }

  override onEvent(server: Server, event: string, facts: Readonly<Record<string, unknown>>): void {
    super.onEvent(server, event, facts)
    if (this.checker.find(facts['release'])?.seq !== 2) return
    this.rules.onEvent(server, event, facts)
    // Each attempt needs an approval.
    if (event === 'analysis' && facts['state'] === 'retrying' && this.appliers.has(server))
      this.network.clock.after(SECOND, () => this.#apply(server, { now: false }))
  }

  override async pass(ms: number): Promise<void> {
    await this.passUntil(() => false, ms)
  }

  async passUntil(isDone: () => boolean, ms: number): Promise<void> {
    const { network, rules } = this
    const startMs = network.nowMs
    while (network.nowMs < startMs + ms && rules.violation === null && !isDone()) {
      network.gridMs = network.nowMs > startMs + coarse.afterMs ? coarse.gridMs : 0
      await network.run(Math.min(network.gridMs || checkMs, startMs + ms - network.nowMs))
    }
    network.gridMs = 0
  }

  /** After its first install, an applier waits for its operator, so that it takes no turn. */
  override async join(): Promise<void> {
    await super.join()
    if (this.appliers.size >= this.history.appliers) return
    const server = this.online.at(-1)!
    this.appliers.add(server)
    await this.passUntil(() => server.runs !== null, HOUR)
    await server.stop(true)
    ;(server.app as OutageApp).powerOff()
    server.wishes.settings = { level: 'stage' }
    await server.boot()
  }

  override async beginRollout(): Promise<void> {
    await super.beginRollout()
    await this.pass(5 * SECOND)
    for (const server of this.appliers) {
      await this.pass(this.history.applyGapMs)
      this.#apply(server, { now: true })
    }
  }

  async act(action: ProofAction): Promise<void> {
    const { team, rules } = this
    const canary = rules.started.findLast(({ node }) => node !== null)
    this.log(`next: ${action}`)
    if (action === 'widen' || action === 'resume') {
      rules.onCommand()
      await (action === 'widen' ? team.widen() : team.resume({ isAlways: true }))
    } else if (canary !== undefined && this.online.length > 1) {
      rules.onDeparture(canary, action)
      await canary.stop(action === 'leave')
      if (action === 'revoke') await team.revoke([canary])
    }
  }

  protected override setDown(): void {}

  /** The node refuses if the release has been halted meanwhile. */
  #apply({ name, node }: Server, { now }: { readonly now: boolean }): void {
    this.log(`${name} gets apply${now ? ' --now' : ''}`)
    node
      ?.apply(this.checker.releases[1]!.name, { now, skipWindow: false })
      .catch((error: unknown) =>
        isOtaError(error) ? this.log(`apply answers ${error.code}`) : this.onFatal(error)
      )
  }
}

export async function playProof(
  history: ProofHistory
): Promise<{ violation: string | null; trace: readonly string[] }> {
  const world = new ProofWorld(history)
  const { rules, checker, trace } = world
  await world.beginRollout()
  for (const { action, afterMs } of history.steps) {
    await world.passUntil(() => rules.started.length > 0, HOUR)
    await world.passUntil(() => rules.isOver, afterMs)
    if (!rules.isOver) await world.act(action)
  }
  await world.passUntil(() => rules.isOver, DAY)
  rules.finish()
  if (checker.violation?.rule === 'crash') return { violation: checker.violation.message, trace }
  if (rules.violation === null) return { violation: null, trace }
  for (const { name, node } of world.nodes)
    world.log(`${name} ${(await node?.why(null))?.sentence}`)
  return { violation: `${rules.violation}: ${JSON.stringify(history)}`, trace }
}
