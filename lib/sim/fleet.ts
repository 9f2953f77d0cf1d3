import { alloc, equal, toHex, type Bytes } from '../base/bytes.ts'
import type { Tiers } from '../crowd/bands.ts'
import { Pool } from '../crowd/pool.ts'
import type { PoolSeat } from '../crowd/sets/seats.ts'
import { hash } from '../trust/hash.ts'
import { Agent } from './agent.ts'
import type { SimNetwork } from './network.ts'
import type { Headcount } from './story.ts'

/**
 * The machines of a fleet. A machine is made when something happens on it, and put away when
 * nothing more will: a million of them are 32 bytes of key and one of history each.
 */
export class Fleet {
  readonly size: number
  readonly #keys: Bytes
  readonly #network: SimNetwork
  readonly #agents = new Map<number, Agent>()
  /** Put away, running the new release. */
  readonly #upgraded: Uint8Array
  #exposed = 0
  #failed = 0
  #running = 0

  constructor(size: number, salt: Bytes, network: SimNetwork) {
    this.size = size
    this.#network = network
    this.#keys = alloc(32 * size)
    this.#upgraded = new Uint8Array(size)
    const keyAt = keysOf(salt)
    for (let i = 0; i < size; i++) keyAt(i, this.key(i))
  }

  key(index: number): Bytes {
    return this.#keys.subarray(32 * index, 32 * index + 32)
  }

  /** The machine, made if need be; `isNew` says whether somebody has to tell it what it missed. */
  agent(index: number): { readonly agent: Agent; readonly isNew: boolean } {
    const held = this.#agents.get(index)
    if (held !== undefined) return { agent: held, isNew: false }
    const { old, release } = this.#network
    const agent = new Agent(index, this.key(index), old)
    if (this.#upgraded[index] === 1) agent.upgraded(release)
    this.#upgraded[index] = 0
    this.#agents.set(index, agent)
    return { agent, isNew: true }
  }

  /** Puts a machine away that runs the new release and has nothing more to do or say. */
  putAway(agent: Agent): void {
    this.#agents.delete(agent.index)
    this.#upgraded[agent.index] = 1
  }

  /** Whether the new version was ever started here. */
  hasStarted(index: number): boolean {
    return this.#upgraded[index] === 1 || (this.#agents.get(index)?.starts ?? 0) > 0
  }

  /** Everybody who runs the new release, or began to. */
  upgraded(): readonly number[] {
    const out: number[] = []
    for (let i = 0; i < this.size; i++) if (this.hasStarted(i)) out.push(i)
    return out
  }

  /** To be told around whatever changes a machine. */
  watch<T>(agent: Agent, work: () => T): T {
    const { starts, failures } = agent
    const before = this.#isNew(agent)
    const done = work()
    if (starts === 0 && agent.starts > 0) this.#exposed++
    if (failures === 0 && agent.failures > 0) this.#failed++
    this.#running += this.#isNew(agent) - before
    return done
  }

  #isNew({ running }: Agent): 0 | 1 {
    return equal(running, this.#network.release) ? 1 : 0
  }

  headcount(): Headcount {
    return { exposed: this.#exposed, upgraded: this.#running, failed: this.#failed }
  }
}

export function keyOf(salt: Bytes, index: number): Bytes {
  return keysOf(salt)(index)
}

/** The same for very many: the salt is laid out once. */
function keysOf(salt: Bytes): (index: number, out?: Bytes) => Bytes {
  const whole = alloc(salt.byteLength + 4)
  const view = new DataView(whole.buffer)
  const parts = [whole]
  whole.set(salt)
  return (index, out) => {
    view.setUint32(salt.byteLength, index, true)
    return hash(parts, undefined, out)
  }
}

/** Evidence as one side of the fleet holds it; every node sits in a slot of one old invite. */
export function poolOf(
  { believed, seatedMs }: SimNetwork,
  it: { readonly watcher: Bytes; readonly tiers: Tiers }
): Pool {
  const seats = ([0, 1, 2] as const).map((lag): PoolSeat => ({
    issuedMs: seatedMs,
    operator: 'fleet',
    lag
  }))
  const none = toHex(it.watcher)
  return new Pool(believed, {
    verify: () => true,
    seatOf: (hex) => (hex === none ? null : (seats[tierOf(hex, it.tiers)] ?? null)),
    tiers: it.tiers
  })
}

/** Keys are hashes, so their first bytes draw the tier of a node. */
export function tierOf(hex: string, [leaves, normal, critical]: Tiers): 0 | 1 | 2 {
  if (normal + critical === 0) return 0
  const at = (Number.parseInt(hex.slice(0, 8), 16) / 2 ** 32) * (leaves + normal + critical)
  return at < leaves ? 0 : at < leaves + normal ? 1 : 2
}
