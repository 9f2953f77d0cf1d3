import { setTimeout as sleep } from 'node:timers/promises'
import { ChaosNode } from './chaos-node.ts'
import { Violation, type Invariant } from './invariants.ts'
import type { Network } from './network.ts'
import type { Publisher } from './publisher.ts'

interface FleetOptions {
  readonly network: Network
  readonly publisher: Publisher
  readonly signal: AbortSignal
  readonly log: (text: string) => void
}

const stepTimeoutMs = 300_000

/** The nodes under test, and their surroundings. */
export class Fleet {
  readonly network: Network
  readonly publisher: Publisher
  readonly log: (text: string) => void
  readonly nodes: ChaosNode[] = []
  /** Clones, which leave the fleet at the end of their round. */
  readonly clones: ChaosNode[] = []
  readonly #signal: AbortSignal
  #slots = 0

  constructor({ network, publisher, signal, log }: FleetOptions) {
    this.network = network
    this.publisher = publisher
    this.log = log
    this.#signal = signal
  }

  get all(): readonly ChaosNode[] {
    return [...this.nodes, ...this.clones]
  }

  /** A stopped node on a new machine, and an unused slot for it. */
  async createNode(flags: readonly string[] = []): Promise<{ node: ChaosNode; slot: string }> {
    const slot = String(this.#slots++)
    return { node: new ChaosNode(await this.network.addMachine(`n${slot}`), flags), slot }
  }

  /** Keeps the statuses current until the run ends. A frozen node does not delay the others. */
  async monitor(): Promise<never> {
    const polling = new Set<ChaosNode>()
    const failures: unknown[] = []
    while (failures.length === 0) {
      for (const node of this.all.filter((other) => !polling.has(other))) {
        polling.add(node)
        node.refresh().then(
          () => polling.delete(node),
          (error: unknown) => failures.push(error)
        )
      }
      await this.sleep(500)
    }
    throw failures[0]
  }

  async sleep(ms: number): Promise<void> {
    await sleep(ms, undefined, { signal: this.#signal })
  }

  async until(invariant: Invariant, what: string, condition: () => boolean): Promise<void> {
    const deadline = performance.now() + stepTimeoutMs
    while (!condition()) {
      if (performance.now() > deadline)
        throw new Violation(invariant, `timed out waiting for ${what}`)
      await this.sleep(100)
    }
  }
}
