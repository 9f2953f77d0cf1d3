/**
 * Members that sign the blocks of a chain, and can stop signing while they stay healthy. It knows what each
 * really does, and uses none of the guard's code.
 */
import { cached } from '../../../lib/core/base/memoize.ts'
import { MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import type { GroupPort } from '../../../lib/daemon/node/stop-guard/group-port.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'
import type { Build } from './app.ts'
import type { ChainTerms } from './hardships.ts'
import { memberApp, type ClusterWorld } from './member-app.ts'
import type { Process } from './network.ts'
import { Server } from './server.ts'

const scrapeMs = 5 * SECOND
/** Once the chain has stood still for this long, it has stopped altogether, and any member may take a fix. */
const standstillMs = 4 * MINUTE

interface Signatures {
  /** When the member has signed, oldest first. */
  readonly timesMs: number[]
  height: number
  /** Builds up to this number do not sign here. */
  stalledUpTo: number
}

export class Signers {
  /** The builds that stop signing at this age, after each start. */
  readonly stallsAfterMs = new Map<Build, number>()
  readonly #world: ClusterWorld
  readonly #terms: ChainTerms
  readonly #spare: number
  readonly #random: SeededRandom
  readonly #records = new Map<Server, Signatures>()
  readonly #idle = new Set<Server>()
  #blockMs = 0
  #height = 2_000_000

  /** The chain stops if it needs a quorum, and more than `spare` members do not sign. */
  constructor(world: ClusterWorld, terms: ChainTerms, spare: number) {
    this.#world = world
    this.#terms = terms
    this.#spare = terms.needsQuorum ? spare : Infinity
    this.#random = new SeededRandom(world.seed + 2 ** 26)
    this.#scheduleBlock()
  }

  portFor(server: Server, { clock }: Process): Pick<GroupPort, 'progressOf' | 'onProgress'> {
    return {
      progressOf: async () => ['height', 'signed'],
      onProgress: (listener) => {
        const scrape = (): void => {
          clock.after(scrapeMs, scrape)
          if (server.runs === null || !this.#isUp(server)) return
          listener(server.runs, [
            { name: 'height', isGauge: true, value: this.#height },
            { name: 'signed', isGauge: true, value: this.#recordOf(server).height }
          ])
        }
        scrape()
      }
    }
  }

  get standsStill(): boolean {
    return this.#world.network.nowMs - this.#blockMs > 30 * SECOND
  }

  stall(server: Server, upTo: number): void {
    this.#recordOf(server).stalledUpTo = upTo
  }

  /** Whether the member has keys and is healthy, but would not sign a block now. */
  isStalled(server: Server): boolean {
    if (!this.#hasKeys(server) || !this.#isUp(server)) return false
    const build = this.#world.buildOf(server.runs!)
    const ageMs = this.#world.network.nowMs - memberApp(server).healthyMs
    const isTooOld = ageMs >= (this.stallsAfterMs.get(build) ?? Infinity)
    return isTooOld || build.number <= this.#recordOf(server).stalledUpTo
  }

  /** Whether the member has yet to sign again after a stall. */
  isIdle(server: Server): boolean {
    return this.#idle.has(server) || this.isStalled(server)
  }

  /** Whether a working member, which is about to stop, can know that `other` does no work. */
  isKnownToStall(other: Server, witness: Server): boolean {
    const { timesMs } = this.#recordOf(other)
    if (!this.isStalled(other) || this.isStalled(witness) || timesMs.length < 10) return false
    const witnessedMs = this.#recordOf(witness).timesMs.at(-1) ?? -Infinity
    const isMoving = this.#world.network.nowMs - witnessedMs < standstillMs
    return isMoving && witnessedMs > timesMs.at(-1)! + this.#overdueMs(other)
  }

  /** A gap that has occurred twice may be the member's pace. Scrapes and answers add some seconds. */
  #overdueMs(server: Server): number {
    const { timesMs } = this.#recordOf(server)
    const gapsMs = timesMs.slice(1).map((atMs, index) => atMs - timesMs[index]!)
    const [, secondLongestMs = 0] = gapsMs.toSorted((a, b) => b - a)
    return 2.2 * (secondLongestMs + scrapeMs) + 15 * SECOND
  }

  #scheduleBlock(): void {
    const { gapMs, isRegular } = this.#terms
    const delayMs = isRegular ? gapMs : -gapMs * Math.log(1 - this.#random.next())
    this.#world.network.clock.after(Math.ceil(delayMs), () => {
      this.#scheduleBlock()
      this.#makeBlock()
    })
  }

  #makeBlock(): void {
    const { hosts, nowMs } = this.#world.network
    const all = hosts.filter((host) => host instanceof Server).filter((one) => this.#hasKeys(one))
    const works = (server: Server): boolean => this.#isUp(server) && !this.isStalled(server)
    for (const server of all) if (this.isStalled(server)) this.#idle.add(server)
    if (all.length === 0 || all.filter((one) => !works(one)).length > this.#spare) return
    this.#height++
    this.#blockMs = nowMs
    const due = this.#terms.signsInTurn ? [all[this.#height % all.length]!] : all
    for (const server of due.filter(works)) {
      this.#idle.delete(server)
      this.#recordOf(server).timesMs.push(nowMs)
      this.#recordOf(server).height = this.#height
    }
  }

  #isUp({ process, app }: Server): boolean {
    return process !== null && app.routed !== null && app.slots[app.routed]?.status === 'healthy'
  }

  #hasKeys(server: Server): boolean {
    const first = this.#world.network.hosts.find((host) => host instanceof Server)
    return !this.#terms.hasKeyless || server !== first
  }

  #recordOf(server: Server): Signatures {
    return cached(this.#records, server, () => ({ timesMs: [], height: 0, stalledUpTo: 0 }))
  }
}
