/**
 * The rules for what completes a rollout, and for how far an unproven release gets. They are judged
 * from the starts and the clock.
 *
 * - `proof`: no rollout completes, and no follower starts, before the release has worked on a member.
 *   `apply --now` changes nothing about that.
 * - `exposure`: until then it starts on the first stage and on one replacement, however long that
 *   takes. `widen` and `resume` begin the count again. An open network has no limit.
 * - `verdict`: a good release completes without a command, unless two canaries have departed. A release
 *   that fails requests by itself is stopped, even if every member has applied it.
 */
import { MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import type { OutageHistory, ServiceWorld } from './outage-history.ts'
import { Follower, type Server } from './server.ts'
import { drawnStage } from './spread-checker.ts'

/**
 * With `errors`, the release fails a third of its requests. With `damage`, every version does so on a
 * machine that has once started the release.
 */
export type ReleaseFlaw = 'none' | 'errors' | 'damage'

interface ProofWorld extends ServiceWorld {
  readonly history: OutageHistory & { readonly flaw: ReleaseFlaw }
  readonly appliers: ReadonlySet<Server>
}

/** No release passes on its first node in less time. */
const provenMs = { hotfix: 10 * SECOND, other: 80 * SECOND }
/** Covers the rollbacks after a halt, and a completion that wrongly follows a failure. */
const aftermathMs = 5 * MINUTE

export class ProofChecker {
  violation: string | null = null
  /** The members that have started the release, the latest last. */
  readonly started: Server[] = []
  readonly #world: ProofWorld
  /** Those of them that started it in their turns since the last command, and still count. */
  readonly #exposed = new Set<Server>()
  readonly #withFinding = new Set<Server>()
  #firstStartMs = Infinity
  #stoppedMs = Infinity
  #departures = 0

  constructor(world: ProofWorld) {
    this.#world = world
  }

  onStart(node: Server): void {
    const { network, appliers } = this.#world
    if (node instanceof Follower) return this.#checkProof(`${node.name} starts it`)
    if (this.started.includes(node)) return
    this.#firstStartMs = Math.min(this.#firstStartMs, network.nowMs)
    this.started.push(node)
    if (appliers.has(node)) return
    this.#checkExposure(node)
    this.#exposed.add(node)
  }

  onEvent(node: Server, event: string, facts: Readonly<Record<string, unknown>>): void {
    const { network, history } = this.#world
    if (event === 'completed') this.#checkProof(`${node.name} completes the rollout`)
    if (event === 'edge' && facts['state'] === 'back') this.#withFinding.add(node)
    if (event === 'analysis' && facts['state'] === 'retrying') this.#withFinding.delete(node)
    // Nothing halts in an open network.
    const isBlamed = event === 'analysis' && facts['state'] === 'failed'
    if (event === 'halted' || (isBlamed && history.rollout === 'open'))
      this.#stoppedMs = Math.min(this.#stoppedMs, network.nowMs)
  }

  onCommand(): void {
    this.#exposed.clear()
  }

  onDeparture(node: Server, how: 'leave' | 'vanish' | 'revoke'): void {
    this.#departures++
    if (how === 'revoke' || (how === 'leave' && !this.#withFinding.has(node)))
      this.#exposed.delete(node)
  }

  get isOver(): boolean {
    const world = this.#world
    if (world.network.nowMs > this.#stoppedMs + aftermathMs) return true
    const { flaw, rollout, servers } = world.history
    // No machine is left to protect, and nothing but a command can follow.
    const isEverywhere =
      this.started.length === servers && (rollout === 'open' || world.isCompleted)
    if (flaw === 'damage') return isEverywhere
    return flaw === 'none' && world.isCompleted && world.settledOn(2) === world.nodes.length
  }

  finish(): void {
    const { history, isHalted, appliers } = this.#world
    if (history.flaw === 'none' && this.#departures < 2 && (isHalted || !this.isOver))
      this.#fail('verdict', 'a good release does not complete')
    // A stage cannot fill with members that have left their turns.
    const isJudged = this.#departures === 0 && (history.rollout !== 'staged' || appliers.size === 0)
    if (history.flaw === 'errors' && isJudged && !this.isOver)
      this.#fail('verdict', 'a bad release is not stopped')
  }

  /** A hotfix needs only its probe, and any other release must also serve without a fault. */
  get #mayBeProven(): boolean {
    const { history, network } = this.#world
    const isHotfix = history.rollout === 'hotfix'
    const hasServed = network.nowMs >= this.#firstStartMs + provenMs[isHotfix ? 'hotfix' : 'other']
    return hasServed && (isHotfix || history.flaw === 'none')
  }

  #checkProof(text: string): void {
    if (!this.#mayBeProven) this.#fail('proof', `${text}, although no member has passed it`)
  }

  #checkExposure(node: Server): void {
    const { history, checker } = this.#world
    const [first] = this.#exposed
    if (first === undefined || history.rollout === 'open' || this.#mayBeProven) return
    const release = checker.releases[1]!
    const stageOf = (member: Server): number =>
      drawnStage(node.process!.authority.trustState, release, member.key!, 0)
    const isInFirstStage = (member: Server): boolean =>
      release.isStaged
        ? stageOf(member) <= Math.max(stageOf(first), release.widenedTo)
        : member === first
    if (isInFirstStage(node) || [...this.#exposed].every(isInFirstStage)) return
    const names = [...this.#exposed].map(({ name }) => name).join(' and ')
    this.#fail('exposure', `${node.name} starts it after ${names}, which have not passed it`)
  }

  #fail(rule: string, text: string): void {
    if (this.violation === null) this.#world.log(`VIOLATION ${rule}: ${text}`)
    this.violation ??= `${rule}: ${text}`
  }
}
