import { alloc, equal, toHex, type Bytes } from '../../core/base/bytes.ts'
import type { Tiers } from '../../core/evidence/stage-plan.ts'
import { Pool } from '../../core/evidence/pool.ts'
import type { PoolMember } from '../../core/evidence/membership/pool-member.ts'
import { hash } from '../../core/trust/hash.ts'
import { Agent } from './agent.ts'
import type { SimNetwork } from './network.ts'
import type { FleetCounts } from './result.ts'

/**
 * The simulated machines. An agent is instantiated when first needed and freed when it is done, so
 * an idle machine costs only a 32-byte key and one byte of state.
 */
export class SimFleet {
  readonly size: number
  readonly #keys: Bytes
  readonly #network: SimNetwork
  readonly #agents = new Map<number, Agent>()
  /** Flags the machines that run the new release and whose agents were freed. */
  readonly #upgraded: Uint8Array
  #exposed = 0
  #failed = 0
  #running = 0

  constructor(size: number, salt: Bytes, network: SimNetwork) {
    this.size = size
    this.#network = network
    this.#keys = alloc(32 * size)
    this.#upgraded = new Uint8Array(size)
    const keyAt = keyGenerator(salt)
    for (let i = 0; i < size; i++) keyAt(i, this.key(i))
  }

  key(index: number): Bytes {
    return this.#keys.subarray(32 * index, 32 * index + 32)
  }

  /** Gets or creates an agent. If `isNew`, the caller must bring it up to date. */
  agent(index: number): { readonly agent: Agent; readonly isNew: boolean } {
    const existing = this.#agents.get(index)
    if (existing !== undefined) return { agent: existing, isNew: false }
    const { old, release } = this.#network
    const agent = new Agent(index, this.key(index), old)
    if (this.#upgraded[index] === 1) agent.upgraded(release)
    this.#upgraded[index] = 0
    this.#agents.set(index, agent)
    return { agent, isNew: true }
  }

  /** Frees an agent that runs the new release and has nothing left to do or report. */
  free(agent: Agent): void {
    this.#agents.delete(agent.index)
    this.#upgraded[agent.index] = 1
  }

  /** Whether any machine's canary analysis has events to come. */
  get isAnalysing(): boolean {
    for (const agent of this.#agents.values()) if (agent.isAnalysing) return true
    return false
  }

  /** Whether the machine has ever started the new version. */
  hasStarted(index: number): boolean {
    return this.#upgraded[index] === 1 || (this.#agents.get(index)?.starts ?? 0) > 0
  }

  /** Indices of all machines that have started the new version. */
  upgraded(): readonly number[] {
    const output: number[] = []
    for (let i = 0; i < this.size; i++) if (this.hasStarted(i)) output.push(i)
    return output
  }

  /** Runs `work` and updates the fleet's counters. Wrap every change to an agent in this. */
  track<T>(agent: Agent, work: () => T): T {
    const { starts, failures } = agent
    const before = this.#runsNewRelease(agent)
    const result = work()
    if (starts === 0 && agent.starts > 0) this.#exposed++
    if (failures === 0 && agent.failures > 0) this.#failed++
    this.#running += this.#runsNewRelease(agent) - before
    return result
  }

  #runsNewRelease({ running }: Agent): 0 | 1 {
    return equal(running, this.#network.release) ? 1 : 0
  }

  headcount(): FleetCounts {
    return { exposed: this.#exposed, upgraded: this.#running, failed: this.#failed }
  }
}

export function simNodeKey(salt: Bytes, index: number): Bytes {
  return keyGenerator(salt)(index)
}

/** Returns a key generator that reuses one input buffer. */
function keyGenerator(salt: Bytes): (index: number, output?: Bytes) => Bytes {
  const input = alloc(salt.byteLength + 4)
  const view = new DataView(input.buffer)
  const parts = [input]
  input.set(salt)
  return (index, output) => {
    view.setUint32(salt.byteLength, index, true)
    return hash(parts, undefined, output)
  }
}

/**
 * Creates the evidence pool of one partition. Every node but the watcher is a long-standing member.
 */
export function createSimPool(
  { trustState, joinedMs }: SimNetwork,
  options: { readonly watcher: Bytes; readonly tiers: Tiers }
): Pool {
  const members = ([0, 1, 2] as const).map((lag): PoolMember => ({
    issuedMs: joinedMs,
    operator: 'fleet',
    lag
  }))
  const watcherHex = toHex(options.watcher)
  return new Pool(trustState, {
    verify: () => true,
    memberOf: (hex) => (hex === watcherHex ? null : (members[tierOf(hex, options.tiers)] ?? null)),
    tiers: options.tiers
  })
}

/** Assigns a tier from the first bytes of a key, which are uniformly distributed. */
export function tierOf(hex: string, [leaves, normal, critical]: Tiers): 0 | 1 | 2 {
  if (normal + critical === 0) return 0
  const position = (Number.parseInt(hex.slice(0, 8), 16) / 2 ** 32) * (leaves + normal + critical)
  return position < leaves ? 0 : position < leaves + normal ? 1 : 2
}
