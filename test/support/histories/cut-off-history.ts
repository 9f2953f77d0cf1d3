/**
 * The released program is its node's only link. The rules:
 *
 * - A release that breaks the link does so for at most seven minutes at a time, and twice on a node. It
 *   is never halted, and if it does so from its start, it does not complete, and reaches only the canary
 *   and the one member that may replace a silent canary.
 * - A link that fails by itself costs at most one test of the old version, and the release completes.
 * - A node that must be left alone never starts the old version again.
 */
import { HOUR, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'
import type { Process } from './network.ts'
import type { OutageApp } from './outage-app.ts'
import { drawOutageHistory, ServiceWorld, type OutageHistory } from './outage-history.ts'
import type { Server } from './server.ts'

/** Why a node that has lost its peers must keep its release. */
const exceptions = ['serving', 'mirror', 'one-way', 'after-watch', 'goodbye', 'dht'] as const
const causes = ['release', 'link', 'release', 'exception'] as const

export interface CutOffHistory extends OutageHistory {
  readonly cause: 'release' | 'link' | (typeof exceptions)[number]
  /** The signers abort a release that breaks the link, once it has done so. */
  readonly isAborted: boolean
}

export function drawCutOffHistory(seed: number): CutOffHistory {
  const random = new SeededRandom(seed + 2 ** 28)
  const pick = <const T>(...values: T[]): T => values[Math.floor(random.next() * values.length)]!
  const drawn = causes[seed % causes.length]!
  const cause =
    drawn === 'exception' ? exceptions[Math.floor(seed / 4) % exceptions.length]! : drawn
  const history = drawOutageHistory(seed, 'good')
  const isAlone = cause === 'goodbye' || cause === 'dht'
  return {
    ...history,
    ...(isAlone && { servers: 1, followers: 0, rollout: 'default' }),
    cause,
    web: 'none',
    worker: 'none',
    afterMs: cause === 'after-watch' ? 2 * HOUR : pick(0, 0, 1, 5, 40) * MINUTE,
    forMs: pick(2, 4, 10, 60) * MINUTE,
    isAborted: cause === 'release' && pick(true, false, false)
  }
}

const stepMs = 5 * SECOND
const lossMaxMs = 7 * MINUTE
const testMaxMs = 2.5 * MINUTE

/** A failure that is long enough to outlast the test returns two minutes after its end. */
function isLinkDown(sinceMs: number, forMs: number): boolean {
  const startsMs = forMs < 10 * MINUTE ? [0] : [0, forMs + 2 * MINUTE]
  return startsMs.some((startMs) => sinceMs >= startMs && sinceMs < startMs + forMs)
}

interface Link {
  /** When the node has last switched, and how often it has left the release. */
  switchedMs: number
  runs: number
  returns: number
  lostMs: number | null
  losses: number
}

class CutOffWorld extends ServiceWorld {
  override readonly traffic: number
  violation: string | null = null
  readonly links = new Map<Server, Link>()
  readonly #history: CutOffHistory
  /** When the first node has started the release, and which one that is. */
  #first: { readonly server: Server; readonly atMs: number } | null = null
  #hasAborted = false

  constructor(history: CutOffHistory) {
    super(history)
    this.#history = history
    this.traffic = history.cause === 'serving' ? 10 : 0
    this.network.hasDht =
      history.cause === 'dht' || (history.cause !== 'goodbye' && history.seed % 3 === 0)
  }

  override createApp(server: Server): OutageApp {
    const app = super.createApp(server)
    if (this.#history.cause === 'one-way') app.plan = { ...app.plan, back: 'none' }
    return app
  }

  override async equip(server: Server, process: Process) {
    const { deps, options } = await super.equip(server, process)
    return { deps, options: { ...options, hasMirror: this.#history.cause === 'mirror' } }
  }

  protected override setDown(): void {}

  async step(): Promise<void> {
    await this.network.run(stepMs)
    for (const server of this.nodes) this.#follow(server)
    this.network.rewire()
    const hasLoss = [...this.links.values()].some(({ losses }) => losses > 0)
    if (!this.#history.isAborted || !hasLoss || this.#hasAborted) return
    this.#hasAborted = true
    await this.team.abort()
  }

  #follow(server: Server): void {
    const { nowMs } = this.network
    const runs = this.checker.find(server.installed)?.seq ?? 1
    const link = this.links.get(server) ?? {
      switchedMs: 0,
      runs,
      returns: 0,
      lostMs: null,
      losses: 0
    }
    this.links.set(server, link)
    if (runs !== link.runs)
      Object.assign(link, { runs, switchedMs: nowMs, returns: link.returns + Number(runs === 1) })
    if (runs === 2) this.#first ??= { server, atMs: nowMs }
    const isLost = this.#isLost(server, link)
    if (isLost !== server.isCutOff) this.log(`${server.name} ${isLost ? 'loses' : 'has'} its link`)
    if (isLost && link.lostMs === null) link.losses++
    link.lostMs = isLost ? (link.lostMs ?? nowMs) : null
    server.isCutOff = isLost
    const violation = this.#check(link)
    if (violation !== null) this.violation ??= `${server.name} ${violation}`
  }

  #isLost(server: Server, { runs, switchedMs }: Link): boolean {
    const { cause, afterMs, forMs } = this.#history
    const { nowMs, hosts } = this.network
    const sinceMs = nowMs - (this.#first?.atMs ?? Infinity) - afterMs
    if (cause === 'link') return server === this.#first?.server && isLinkDown(sinceMs, forMs)
    if (cause !== 'goodbye' && cause !== 'dht') return runs === 2 && nowMs >= switchedMs + afterMs
    // The publishers, which are the node's only peers, leave.
    for (const host of sinceMs >= 0 ? hosts.filter((one) => one !== server) : []) {
      host.saysGoodbye = cause === 'goodbye'
      host.kill()
    }
    return false
  }

  #check({ runs, switchedMs, returns, lostMs, losses }: Link): string | null {
    const { cause } = this.#history
    const { nowMs } = this.network
    // Canaries that stay silent halt a release, and an abort is announced as a halt.
    const mayHalt = this.#hasAborted || (cause !== 'release' && cause !== 'link')
    if (this.isHalted && !mayHalt) return 'sees the release halted'
    if (cause === 'release') {
      if (lostMs !== null && nowMs > lostMs + lossMaxMs) return 'stays cut off'
      return losses > 2 ? 'is cut off for the third time' : null
    }
    if (cause !== 'link') return returns > 0 ? 'has gone back' : null
    if (returns > 1) return 'has repeated its test'
    // With its link back, it may take turns with a canary that has replaced it.
    const isTesting = returns === 1 && runs === 1 && lostMs !== null
    return isTesting && nowMs > switchedMs + testMaxMs ? 'stays on the old version' : null
  }

  /** Checks where the fleet has ended up. */
  checkEnd(): string | null {
    const { cause, afterMs, rollout } = this.#history
    const links = [...this.links.values()]
    if (cause === 'link')
      return this.isCompleted && links.every(({ runs }) => runs === 2) ? null : 'has not completed'
    if (cause !== 'release') return this.#first === null ? 'has not been started' : null
    if (links.some(({ runs }) => runs === 2)) return 'still runs'
    const tried = links.filter(({ losses }) => losses > 0).length
    if (tried === 0) return 'has not been started'
    // A hotfix does not wait for a silent canary, and a stage or an open network has several.
    if (afterMs > 0 || rollout !== 'default') return null
    return this.isCompleted ? 'has completed' : tried > 2 ? `has reached ${tried} nodes` : null
  }
}

export async function playCutOff(
  history: CutOffHistory
): Promise<{ violation: string | null; trace: readonly string[] }> {
  const world = new CutOffWorld(history)
  const { network, checker, trace } = world
  await world.beginRollout()
  const isLong = history.cause === 'release' || history.rollout === 'staged'
  const endMs =
    network.nowMs + 2 * (history.afterMs + history.forMs) + (isLong ? 4 * HOUR : 2 * HOUR)
  while (world.violation === null && network.nowMs < endMs) await world.step()
  if (checker.violation?.rule === 'crash') return { violation: checker.violation.message, trace }
  const ending = world.checkEnd()
  const violation = world.violation ?? (ending && `the release ${ending}`)
  for (const { name, node } of world.nodes) world.log(`${name} ${(await node!.why(null)).sentence}`)
  return { violation: violation && `${violation}: ${JSON.stringify(history)}`, trace }
}
