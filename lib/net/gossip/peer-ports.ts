import { errorCode, errorMessage } from '../../core/base/errors.ts'
import { SECOND } from '../../core/base/units.ts'
import type { PartFault } from '../../core/records/node-faults.ts'
import type { GossipContext } from './context.ts'
import type { SwarmAdapter } from './discovery/swarm.ts'
import type { GossipOptions } from './options.ts'
import type { TcpPeers } from './tcp/tcp-peers.ts'
import { TimerGroup } from './timer-group.ts'

const retryMs = 10 * SECOND

interface Port {
  readonly protocol: 'tcp' | 'udp'
  readonly number: number
  /** Throws an error whose cause is that of the system. */
  readonly bind: () => Promise<void>
}

interface Listeners {
  readonly swarm: Pick<SwarmAdapter, 'open' | 'rebind'>
  readonly tcp: Pick<TcpPeers, 'listen'>
  readonly onError: (error: unknown) => void
  /** Called before the swarm moves to another port, which closes its connections. */
  readonly onLeaving: () => void
}

/** Binds the ports on which peers are accepted, and keeps trying those that are taken. */
export class PeerPorts {
  readonly #log: GossipContext['log']
  readonly #scaled: GossipContext['scaled']
  readonly #timers: TimerGroup
  readonly #faults = new Map<Port, PartFault>()

  constructor({ clock, log, scaled }: Pick<GossipContext, 'clock' | 'log' | 'scaled'>) {
    this.#scaled = scaled
    this.#log = log
    this.#timers = new TimerGroup(clock)
  }

  get faults(): readonly PartFault[] {
    return [...this.#faults.values()]
  }

  /** Throws `CONFIG_INVALID` for a wrong address and, without `retriesPorts`, for a taken port. */
  async bind(options: GossipOptions, listeners: Listeners): Promise<void> {
    const { port, tcp = null, retriesPorts = false } = options
    const { swarm, onError, onLeaving } = listeners
    const rebind = async (to: number | null) => await swarm.rebind?.(to, onError, onLeaving)
    await swarm.open(onError).catch(async (error: unknown) => {
      if (!retriesPorts || port === null) throw error
      // From another port the node can still dial, and be found through a DHT.
      await rebind(null)
      this.#add({ protocol: 'udp', number: port, bind: () => rebind(port) }, error)
    })
    await listeners.tcp.listen().catch((error: unknown) => {
      if (!retriesPorts || tcp === null) throw error
      this.#add({ protocol: 'tcp', number: tcp, bind: () => listeners.tcp.listen() }, error)
    })
  }

  close(): void {
    this.#faults.clear()
    this.#timers.close()
  }

  #add(port: Port, error: unknown): void {
    const code = errorCode(error instanceof Error ? error.cause : null) ?? 'unknown'
    this.#faults.set(port, { part: port.protocol, number: port.number, code })
    this.#log('port-unavailable', { text: `${errorMessage(error)}: ${code}; trying again` })
    this.#schedule(port)
  }

  #schedule(port: Port): void {
    if (!this.#faults.has(port)) return
    this.#timers.after(this.#scaled(retryMs), () => {
      port.bind().then(
        () => this.#onBound(port),
        () => this.#schedule(port)
      )
    })
  }

  #onBound(port: Port): void {
    if (!this.#faults.delete(port)) return
    const text = `listening on ${port.protocol.toUpperCase()} port ${port.number}`
    this.#log('port-available', { text })
  }
}
