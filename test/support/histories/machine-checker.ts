/**
 * The rules for machines that go down. They are judged from the starts, the stops and the clock.
 *
 * - `served`: a node ends a trial as passed only once the release has served there for its whole length.
 * - `loop`: a release takes a machine down at most three times before the old version runs, and six in all.
 * - `spread`: a release that takes its canary down before a success is due completes no rollout.
 * - `verdict`: such a machine ends on the old version and blames the release. No other stop fails a
 *   release, which then reaches every node without a command.
 */
import { MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import type { OutageHistory, ServiceWorld } from './outage-history.ts'
import type { Server } from './server.ts'

/**
 * Only `hang` is the release's fault. `supply` hits either version at random, `wall` is the switch at the
 * wall every night, `shutdown` is orderly, and `late-service` is a reboot after which a service is late.
 */
export type MachineEvent = 'hang' | 'supply' | 'wall' | 'shutdown' | 'late-service'

interface MachineWorld extends ServiceWorld {
  readonly history: OutageHistory & {
    readonly event: MachineEvent
    readonly onset: string
    readonly upMs: number
  }
  readonly hit: ReadonlySet<Server>
  readonly isCalm: boolean
}

interface Tally {
  servedMs: number
  /** The stops since the release was last installed, and in all. */
  inRow: number
  stops: number
  /** A stop or a start can fall into each step of the clock. */
  slackMs: number
}

const trialMs = 11 * MINUTE
const stepMs = 7 * SECOND
/** No release passes on its first node in less time. */
const provenMs = 80 * SECOND

export class MachineChecker {
  violation: string | null = null
  readonly #world: MachineWorld
  readonly #tallies = new Map<Server, Tally>()
  readonly #blamers = new Set<Server>()
  #timedMs: number | null = null

  constructor(world: MachineWorld) {
    this.#world = world
  }

  /** Credits the time since the last call to the nodes on which the release serves. */
  onTime(nodes: readonly Server[]): void {
    const { nowMs } = this.#world.network
    for (const node of nodes) {
      const { routed, slots } = node.app
      const slot = routed && slots[routed]
      if (slot?.status === 'healthy' && this.#isNew(slot.release))
        this.#tally(node).servedMs += nowMs - (this.#timedMs ?? nowMs)
    }
    this.#timedMs = nowMs
  }

  onOldStart(node: Server): void {
    if (!this.#isNew(node.installed)) Object.assign(this.#tally(node), { servedMs: 0, inRow: 0 })
  }

  onStop(node: Server): void {
    const tally = this.#tally(node)
    tally.slackMs += stepMs
    if (this.#world.history.event !== 'hang') return
    if (++tally.inRow > 3 || ++tally.stops > 6)
      this.#fail('loop', `the release takes ${node.name} down again, ${tally.inRow} times in a row`)
  }

  onEvent(node: Server, event: string, facts: Readonly<Record<string, unknown>>): void {
    const { history, isCompleted } = this.#world
    const isBad = history.event === 'hang'
    const { servedMs, slackMs } = this.#tally(node)
    // The failure of a completed release after a boot ends its trial, so that it is not rolled back.
    const isEndedByFailure = history.event === 'late-service' && isCompleted
    const isCommit = event === 'edge' && facts['state'] === 'committed' && !isEndedByFailure
    if (isCommit && servedMs + slackMs < trialMs)
      this.#fail('served', `the trial passes on ${node.name} after ${servedMs / SECOND} seconds`)
    if (event === 'completed' && isBad && history.onset === 'start' && history.upMs < provenMs)
      this.#fail('spread', `${node.name} completes the rollout`)
    const isBlame = event === 'report' && facts['result'] === 'failed' && facts['why'] === 'own'
    if (isBlame) this.#blamers.add(node)
    if (!isBad && (isBlame || event === 'halted'))
      this.#fail('verdict', `${node.name} fails a good release`)
  }

  get isOver(): boolean {
    const world = this.#world
    if (!world.isCalm) return false
    if (world.history.event !== 'hang')
      return world.isCompleted && world.nodes.every((node) => this.#hasPassed(node))
    const isLeft = (node: Server): boolean => node.runs !== null && !this.#isNew(node.runs)
    const isJudged = (node: Server): boolean => world.isHalted || this.#blamers.has(node)
    return [...world.hit].every((node) => isLeft(node) && isJudged(node))
  }

  finish(): void {
    if (this.isOver) return
    const isBad = this.#world.history.event === 'hang'
    this.#fail('verdict', isBad ? 'a bad release is not blamed' : 'a good release does not pass')
  }

  #hasPassed({ runs, app }: Server): boolean {
    return this.#isNew(runs) && app.pointer?.phase === 'committed'
  }

  #isNew(release: string | null): boolean {
    return this.#world.checker.find(release)?.seq === 2
  }

  #tally(node: Server): Tally {
    const tally = this.#tallies.get(node) ?? { servedMs: 0, inRow: 0, stops: 0, slackMs: stepMs }
    this.#tallies.set(node, tally)
    return tally
  }

  #fail(rule: string, text: string): void {
    if (this.violation === null) this.#world.log(`VIOLATION ${rule}: ${text}`)
    this.violation ??= `${rule}: ${text}`
  }
}
