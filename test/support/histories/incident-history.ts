/**
 * A history of an outage in which people step in, and the release may migrate the database or add a
 * route. `incident-checker.ts` has the rules.
 */
import { HOUR, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { isOtaError } from '../../../lib/core/base/errors.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'
import { IncidentApp, type Changes } from './incident-app.ts'
import { actions, IncidentChecker, isAbsence, type IncidentAction } from './incident-checker.ts'
import type { Process } from './network.ts'
import { drawOutageHistory, ServiceWorld, type OutageHistory } from './outage-history.ts'
import type { Server } from './server.ts'

export interface IncidentHistory extends OutageHistory, Changes {
  readonly hasShadows: boolean
  /** The first step is timed from the first handover, or from the first rollback that a node chooses. */
  readonly stepsFrom: 'handover' | 'rollback'
  readonly steps: readonly { readonly action: IncidentAction; readonly afterMs: number }[]
}

export function drawIncidentHistory(seed: number): IncidentHistory {
  const random = new SeededRandom(seed + 0x5eed_0000)
  const pick = <const T>(...values: T[]): T => values[Math.floor(random.next() * values.length)]!
  const between = (leastMs: number, mostMs: number): number =>
    Math.round(leastMs * (mostMs / leastMs) ** random.next())
  const outage = drawOutageHistory(seed, pick('good', 'good', 'bad'))
  const network = pick('private', 'public', 'open')
  const rollout = outage.rollout === 'open' ? 'default' : outage.rollout
  const steps = Array.from({ length: pick(0, 1, 1, 1, 2, 3) }, () => ({
    action: pick(...actions),
    afterMs: between(SECOND, 6 * MINUTE)
  }))
  const endsAt = steps.findIndex(({ action }) => /abort|rollback/.test(action))
  return {
    ...outage,
    // Most apps keep passing their probe, so that only the analysis sees the outage.
    ...(pick(true, false) && { web: 'requests', worker: 'none' }),
    rollout: network === 'open' ? 'open' : rollout,
    servers: network === 'open' ? Math.min(3, outage.servers) : outage.servers,
    followers: network === 'public' ? 1 : 0,
    from: pick('first', 'first', outage.from),
    afterMs: between(SECOND, 3 * MINUTE),
    forMs: outage.forMs === 0 ? 0 : between(20 * SECOND, 20 * MINUTE),
    migration: pick('none', 'harmless', 'breaks-old'),
    missingRoute: pick(null, 404, 500),
    isFaster: pick(true, false),
    hasShadows: pick(true, false),
    stepsFrom: pick('handover', 'rollback'),
    steps: endsAt < 0 ? steps : steps.slice(0, endsAt + 1)
  }
}

const checkMs = 2 * SECOND
/** Only the first is too short for the canary to be replaced. */
const absences = {
  reboot: { isOrderly: false, forMs: 10 * SECOND },
  'slow-reboot': { isOrderly: true, forMs: 75 * SECOND },
  absence: { isOrderly: false, forMs: 4 * MINUTE }
}

export class IncidentWorld extends ServiceWorld {
  readonly changes: IncidentHistory
  readonly rules: IncidentChecker = new IncidentChecker(this)
  isOldBroken = false
  /** Whether the event from which the steps are timed has happened. */
  hasBegun = false

  constructor(history: IncidentHistory) {
    super(history, history.hasShadows)
    this.changes = history
  }

  seqOf(release: unknown): number {
    return this.checker.find(release)?.seq ?? 0
  }

  onMigrated(): void {
    if (this.changes.migration !== 'breaks-old' || this.isOldBroken) return
    this.log('the migration breaks the old version')
    for (const { app } of this.nodes) app.count()
    this.isOldBroken = true
    for (const { app } of this.nodes) (app as IncidentApp).wake()
  }

  override fails(release: string, ageMs: number): boolean {
    return super.fails(release, ageMs) || (this.isOldBroken && this.seqOf(release) !== 2)
  }

  override createApp(server: Server): IncidentApp {
    const { handover } = this.changes
    return Object.assign(new IncidentApp(server, this), { plan: { handover } })
  }

  override async equip(server: Server, process: Process) {
    const { deps, options } = await super.equip(server, process)
    const needsReleaseCommand = async (op: number, release: string) =>
      (server.app as IncidentApp).isCommandDue(op, release)
    return { deps: { ...deps, needsReleaseCommand }, options }
  }

  override onEvent(server: Server, event: string, facts: Readonly<Record<string, unknown>>): void {
    super.onEvent(server, event, facts)
    const seq = this.seqOf(facts['release'])
    const details = ['state', 'phase', 'result', 'reason'].map((name) => facts[name])
    if (seq === 3)
      this.log(`${server.name} rollback: ${event} ${details.filter(Boolean).join(' ')}`)
    if (seq === 2 && event === 'halted') this.checker.find(facts['release'])!.isHalted = true
    const begins = this.changes.stepsFrom === 'handover' ? 'cutover' : 'back'
    this.hasBegun ||= seq === 2 && event === 'edge' && facts['state'] === begins
    this.rules.onEvent(server, seq, event, facts)
  }

  override async pass(ms: number): Promise<void> {
    await this.passUntil(() => false, ms)
  }

  async passUntil(isDone: () => boolean, ms: number): Promise<void> {
    const { network, rules } = this
    const endMs = network.nowMs + ms
    while (network.nowMs < endMs && rules.violation === null && !isDone()) {
      await network.run(Math.min(checkMs, endMs - network.nowMs))
      rules.check()
    }
  }

  async act(action: IncidentAction): Promise<void> {
    const { team, rules } = this
    const release = this.checker.releases[1]!
    const server = rules.tried.at(-1) ?? this.online[0]!
    this.log(`next: ${action}`)
    if (action === 'widen-all') await team.widenAll()
    else if (action === 'resume') await team.resume({ isAlways: true })
    else if (action === 'abort') await team.abort()
    else if (isAbsence(action)) await this.#reboot(server, absences[action])
    else if (action !== 'apply-now') await team.rollBack({ hasPlan: action === 'staged-rollback' })
    else if (!(await this.#applyNow(server, release.name))) return
    this.log(`done: ${action}`)
    rules.onAction(action, server)
  }

  protected override setDown(isDown: boolean): void {
    super.setDown(isDown)
    this.isDatabaseDown = isDown && this.changes.web === 'requests' && this.seed % 2 === 0
  }

  /** False if the node says that it will not start the release now. */
  async #applyNow({ node }: Server, release: string): Promise<boolean> {
    let answer: string | null | undefined
    node!.apply(release, { now: true, skipWindow: false }).then(
      ({ waits }) => (answer = waits),
      (error: unknown) => (isOtaError(error) ? (answer = error.code) : this.onFatal(error))
    )
    await this.passUntil(() => answer !== undefined, MINUTE)
    if (answer !== null) this.log(`apply answers ${answer}`)
    return answer === null
  }

  async #reboot(server: Server, { isOrderly, forMs }: typeof absences.reboot): Promise<void> {
    await server.stop(isOrderly)
    ;(server.app as IncidentApp).powerOff()
    await this.pass(forMs)
    await server.boot()
  }
}

export async function playIncident(
  history: IncidentHistory
): Promise<{ violation: string | null; trace: readonly string[] }> {
  const world = new IncidentWorld(history)
  const { network, rules, checker, trace } = world
  world.team.migrates = history.migration !== 'none'
  await world.beginRollout()
  const isOutageOver = (): boolean => network.nowMs > (world.endMs ?? Infinity)
  await world.passUntil(() => world.hasBegun || isOutageOver() || world.isHalted, HOUR)
  for (const { action, afterMs } of history.steps) {
    await world.pass(afterMs)
    if (rules.violation === null) await world.act(action)
  }
  await world.passUntil(() => rules.isOver, 4 * HOUR)
  await rules.finish()
  if (checker.violation?.rule === 'crash') return { violation: checker.violation.message, trace }
  if (rules.violation === null) return { violation: null, trace }
  for (const { name, node } of world.nodes)
    world.log(`${name} ${(await node?.why(null))?.sentence}`)
  return { violation: `${rules.violation}: ${JSON.stringify(history)}`, trace }
}
