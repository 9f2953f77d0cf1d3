import { join } from 'node:path'
import { Host } from '../network/namespaces.ts'
import { Machine } from './machine.ts'

/** The router's own address, which a partition does not affect. */
export const routerAddress = '192.0.2.1'

/** Routes between the machines. This process must be alone in a new network namespace. */
export class Network {
  readonly machines: Machine[] = []
  readonly #router: Host
  readonly #folder: string
  readonly #signal: AbortSignal
  readonly #teardowns: (() => unknown)[] = []
  #partitions = 0

  constructor(folder: string, signal: AbortSignal) {
    this.#folder = folder
    this.#signal = signal
    this.#router = Host.of({ teardown: (run) => void this.#teardowns.push(run) }, process.pid)
    this.#router.run(`ip address add ${routerAddress}/32 dev lo`)
  }

  async addMachine(name: string): Promise<Machine> {
    const prefix = `10.0.${this.machines.length}`
    const host = await this.#router.attach(prefix)
    // The DHT on the router must answer from the address that was called.
    this.#router.run(`ip route add ${prefix}.2 via ${prefix}.2 src ${routerAddress}`)
    const folder = join(this.#folder, name)
    const machine = new Machine({
      name,
      address: `${prefix}.2`,
      host,
      folder,
      signal: this.#signal
    })
    this.machines.push(machine)
    return machine
  }

  /** Drops packets between `side` and all other machines. Returns the function that ends this. */
  cutOff(side: readonly Machine[]): () => void {
    const table = `ip partition${this.#partitions++}`
    const set = `{ ${side.map(({ address }) => address).join()} }`
    this.#router.run(`nft add table ${table}
      nft 'add chain ${table} routed { type filter hook forward priority 0; }'
      nft 'add rule ${table} routed ip saddr ${set} ip daddr != ${set} drop'
      nft 'add rule ${table} routed ip saddr != ${set} ip daddr ${set} drop'`)
    return () => this.#router.run(`nft delete table ${table}`)
  }

  async partition(side: readonly Machine[], action: () => Promise<void>): Promise<void> {
    const heal = this.cutOff(side)
    try {
      await action()
    } finally {
      heal()
    }
  }

  async close(): Promise<void> {
    for (const machine of this.machines) await machine.kill()
    for (const teardown of this.#teardowns) await teardown()
  }
}
