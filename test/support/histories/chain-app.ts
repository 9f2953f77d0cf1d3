/** An app that follows a chain, and offers its height as a reading. */
import { equal, toHex } from '../../../lib/core/base/bytes.ts'
import { SECOND } from '../../../lib/core/base/units.ts'
import type { PeerAnswer, PeerRequest } from '../../../lib/core/records/frames/peer-test.ts'
import type { Measurements } from '../../../lib/core/records/measurement.ts'
import type { PeerPort } from '../../../lib/daemon/node/peers/peer-port.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'
import { metric } from '../daemon/peer-fleet.ts'
import { App, type AppWorld } from './app.ts'
import type { Host, Network } from './network.ts'

const scrapeMs = 10 * SECOND
const firstHeight = 2_000_000

/** Blocks at random gaps, and the messages with which the nodes compare their heights. */
export class Chain {
  readonly random: SeededRandom
  readonly #network: Network
  readonly #meanGapMs: number
  readonly #blocksMs: number[]
  readonly #handlers = new Map<Host, (request: PeerRequest) => void>()
  readonly #routes = new Map<string, (answer: PeerAnswer) => void>()

  constructor(network: Network, meanGapMs: number, seed: number) {
    this.random = new SeededRandom(seed + 1e6)
    this.#network = network
    this.#meanGapMs = meanGapMs
    this.#blocksMs = [network.nowMs]
  }

  heightAt(atMs: number): number {
    const blocks = this.#blocksMs
    while (blocks.at(-1)! <= atMs)
      blocks.push(blocks.at(-1)! - this.#meanGapMs * Math.log(1 - this.random.next()))
    return firstHeight + blocks.findLastIndex((minedMs) => minedMs <= atMs)
  }

  portFor(host: Host): PeerPort {
    const deliver = (request: PeerRequest): void => {
      for (const [other, handle] of this.#handlers)
        if (request.to === null || equal(request.to.node, other.key!)) handle(request)
    }
    return {
      random: new SeededRandom(host.id),
      exchange: {
        serveAs: (_, handle) => void this.#handlers.set(host, handle),
        request: (request, receive) => {
          this.#routes.set(toHex(request.id), receive)
          this.#network.after(0, () => deliver(request))
        },
        answer: (answer) => this.#routes.get(toHex(answer.id))?.(answer)
      },
      commands: {
        declaredBy: async () => metric('down', scrapeMs),
        address: async () => ({ address: '', failure: 'there is no peer test' }),
        test: async () => null
      }
    }
  }
}

interface Scrapes {
  /** It needs up to a minute to find peers, and stays at its first height until then. */
  readonly followsFromMs: number
  readonly startHeight: number
  nextMs: number
  count: number
  sum: number
}

export class ChainApp extends App {
  readonly #chain: Chain
  readonly #network: Network
  readonly #scrapes = new Map<string, Scrapes>()

  constructor(server: Host, world: AppWorld, chain: Chain) {
    super(server, world)
    this.#chain = chain
    this.#network = world.network
    this.plan = { handover: 'exclusive' }
  }

  override measure(): Measurements {
    const { apps, split } = super.measure()
    return {
      split,
      apps: apps.map((app) => ({ ...app, metrics: { work: this.#scrape(app.series) } }))
    }
  }

  #scrape(series: string) {
    const [chain, { nowMs }] = [this.#chain, this.#network]
    const scrapes = this.#scrapes.get(series) ?? {
      followsFromMs: nowMs + SECOND * 60 ** chain.random.next(),
      startHeight: chain.heightAt(nowMs),
      nextMs: nowMs,
      count: 0,
      sum: 0
    }
    this.#scrapes.set(series, scrapes)
    for (; scrapes.nextMs <= nowMs; scrapes.nextMs += scrapeMs, scrapes.count++) {
      const follows = scrapes.nextMs >= scrapes.followsFromMs
      scrapes.sum += follows ? chain.heightAt(scrapes.nextMs) : scrapes.startHeight
    }
    return { count: scrapes.count, sum: scrapes.sum, sumOfSquares: 0 }
  }
}
