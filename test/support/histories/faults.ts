/** Begins and ends the faults of single servers, of messages and of the database. */
import type { Checker } from './checker.ts'
import type { Cluster } from './cluster.ts'
import type { Fault } from './hardships.ts'
import { memberApp } from './member-app.ts'
import type { Network } from './network.ts'
import type { Quorum } from './quorum.ts'
import type { Server } from './server.ts'

interface FaultWorld {
  readonly network: Network
  readonly checker: Checker
  readonly quorum: Quorum | null
  readonly cluster: Cluster | null
  isDatabaseDown: boolean
  join(prepare?: (server: Server) => void): Promise<void>
  log(text: string): void
  onFatal(error: unknown): void
}

type End = () => Promise<void> | void

export class Faults {
  readonly #world: FaultWorld
  /** By kind and server. A fault that is repeated lasts until its new end. */
  readonly #ends = new Map<string, End>()

  constructor(world: FaultWorld) {
    this.#world = world
  }

  get isEmpty(): boolean {
    return this.#ends.size === 0
  }

  async begin(fault: Fault): Promise<void> {
    const { network, checker } = this.#world
    const { online } = checker
    const server = 'pick' in fault ? online[Math.floor(fault.pick * online.length)] : undefined
    if ('pick' in fault && server === undefined) return
    const isNew = fault.tag === 'join-without-variable'
    const name = `${fault.tag} ${isNew ? network.hosts.length + 1 : (server?.name ?? '')}`
    this.#world.log(`begins: ${name}`)
    const end = await this.#apply(fault, server!)
    this.#ends.set(name, end)
    network.clock.after(fault.forMs, () => {
      if (this.#ends.get(name) === end)
        this.#end(name).catch((error: unknown) => this.#world.onFatal(error))
    })
  }

  async endAll(): Promise<void> {
    for (const name of this.#ends.keys()) await this.#end(name)
  }

  async #end(name: string): Promise<void> {
    const end = this.#ends.get(name)!
    this.#ends.delete(name)
    this.#world.log(`ends: ${name}`)
    this.#world.checker.onDisturbance()
    await end()
  }

  async #apply(fault: Fault, server: Server): Promise<End> {
    const { network } = this.#world
    switch (fault.tag) {
      case 'outage':
        this.#setDatabase(true)
        return () => this.#setDatabase(false)
      case 'join-without-variable': {
        await this.#world.join(({ app }) => (app.lacksVariable = true))
        const { app } = network.hosts.at(-1) as Server
        return () => void (app.lacksVariable = false)
      }
      case 'hold':
        await server.setHold(true)
        return () => server.setHold(false)
      case 'fill-disk':
        server.app.isDiskFull = true
        return () => void (server.app.isDiskFull = false)
      case 'break-app': {
        const builds = this.#world.checker.releases.map(({ build }) => build.number)
        const app = memberApp(server)
        app.break(fault.isFixedByRelease === true ? Math.max(...builds) : (fault.upTo ?? Infinity))
        return () => void (app.brokenUpTo = 0)
      }
      case 'stall': {
        const signers = this.#world.cluster!.signers!
        const builds = this.#world.checker.releases.map(({ build }) => build.number)
        signers.stall(server, fault.isFixedByRelease === true ? Math.max(...builds) : Infinity)
        return () => signers.stall(server, 0)
      }
      case 'no-leader':
        this.#world.quorum!.predictRecovery(fault.forMs, null)
        this.#world.quorum!.setCutOff(true)
        return () => this.#world.quorum!.setCutOff(false)
      case 'busy':
        memberApp(server).busySinceMs ??= network.nowMs
        return () => void (memberApp(server).busySinceMs = null)
      case 'set-clock':
        server.setClock(fault.offsetMs)
        this.#world.checker.onUnreachable(server)
        return () => server.setClock(0)
      case 'lose-messages':
      default:
        network.setLoss(fault.share)
        return () => network.setLoss(0)
    }
  }

  #setDatabase(isDown: boolean): void {
    const { checker, network } = this.#world
    for (const { app } of checker.online) app.count()
    this.#world.isDatabaseDown = isDown
    checker.outageEndMs = isDown ? Infinity : network.nowMs
  }
}
