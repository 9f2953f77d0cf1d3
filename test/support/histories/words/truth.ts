/** What really happens on each node. It is taken from the simulated app and from what nodes do. */
import { MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import type { Server } from '../server.ts'
import type { WordsApp } from './words-app.ts'
import type { WordsWorld } from './types.ts'

/**
 * How long after its end a node may take a trouble for present. While requests fail, it counts them
 * every ten seconds. A burst of under a minute is found later, and its small share takes longer to rule out.
 * A process that has crashed or failed its probe proves nothing in its first minute. Speed and the
 * output of jobs are compared by the minute, and `verify` runs at intervals.
 */
const noticedMs = {
  requests: 30 * SECOND,
  burst: 90 * SECOND,
  process: 90 * SECOND,
  compared: 150 * SECOND
}
type Trouble = keyof typeof noticedMs

/** A version counts as hit by an outage once it has failed for this long. */
const hitMs = 20 * SECOND

export class NodeTruth {
  /** Since when the serving release has had a trouble without a break; null if it has none. */
  troubledSinceMs: number | null = null
  /** The same for failed requests alone. */
  failingSinceMs: number | null = null
  /** When this daemon had seen the present outage hit a second build. */
  bothHitMs: number | null = null
  /** The node has left the second release by its own judgement, and has not passed it since. */
  doubtsRelease = false
  readonly #server: Server
  readonly #world: WordsWorld
  readonly #lastMs: Record<Trouble, number> = { requests: 0, burst: 0, process: 0, compared: 0 }
  readonly #hit = new Set<number>()
  #release: string | null = null
  #daemon: unknown = null

  constructor(server: Server, world: WordsWorld) {
    this.#server = server
    this.#world = world
  }

  /** Whether every request and job has succeeded for so long that the node can know. */
  get isFine(): boolean {
    const { nowMs } = this.#world.network
    const troubles = Object.keys(noticedMs) as Trouble[]
    return troubles.every((trouble) => nowMs - this.#lastMs[trouble] > noticedMs[trouble])
  }

  get troubledForMs(): number {
    return this.#world.network.nowMs - (this.troubledSinceMs ?? Infinity)
  }

  /** Call it every few seconds. */
  observe(): void {
    const { network, changes, isDown } = this.#world
    const { runs, node } = this.#server
    const app = this.#server.app as WordsApp
    app.count()
    const { nowMs } = network
    const installed = runs ?? app.pointer?.release ?? null
    const fails = installed !== null && app.fails(installed)
    const isServing = node !== null && runs !== null && app.slots[app.routed!]?.status === 'healthy'
    const has = (pattern: RegExp): boolean => pattern.test(`${changes.web} ${changes.worker}`)
    const isRecent = (atMs: number): boolean => nowMs - atMs < 2 * SECOND
    const troubles: Record<Trouble, boolean> = {
      requests: isRecent(app.failedMs),
      burst:
        isRecent(app.failedMs) && !(installed === this.#release && this.troubledForMs > MINUTE),
      process: !isServing || app.isWorkerDown || (fails && has(/exit|probe/)),
      compared: isRecent(app.slowMs) || (fails && has(/error-lines|verify/))
    }
    for (const trouble of Object.keys(troubles) as Trouble[])
      if (troubles[trouble]) this.#lastMs[trouble] = nowMs
    if (troubles.requests && !troubles.burst) this.#lastMs.burst = 0
    const isTroubled = Object.values(troubles).includes(true)
    const isSame = installed === this.#release && node === this.#daemon
    this.troubledSinceMs = isTroubled ? ((isSame ? this.troubledSinceMs : null) ?? nowMs) : null
    this.failingSinceMs = troubles.requests
      ? ((isSame ? this.failingSinceMs : null) ?? nowMs)
      : null
    const isWatched = installed !== null && this.#isWatched(installed)
    if (!isDown || !isWatched || node !== this.#daemon) this.#hit.clear()
    else if (this.troubledForMs >= hitMs) this.#hit.add(this.#world.buildOf(installed).number)
    this.bothHitMs = this.#hit.size < 2 ? null : (this.bothHitMs ?? nowMs)
    this.#release = installed
    this.#daemon = node
  }

  /**
   * Only an analysis looks at speed, output and `verify`. It takes the first release only while the node
   * tests it for the second. A rollback of the signers may be slower, and its output is compared with
   * that of the outage, so only `verify` shows the outage there.
   */
  #isWatched(release: string): boolean {
    const { changes, checker } = this.#world
    const seq = this.#world.seqOf(release)
    if (seq === 2 || /exit|probe|requests/.test(`${changes.web} ${changes.worker}`)) return true
    const isWanted = checker.releases.length === 2 && !checker.releases[1]!.isAborted
    const isTested = isWanted && !this.#world.rejecting.has(this.#server)
    return this.doubtsRelease && (seq === 1 ? isTested : seq === 3 && changes.web === 'verify')
  }
}
