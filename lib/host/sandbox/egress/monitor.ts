import { closeSync } from 'node:fs'
import { createServer, type Server } from 'node:net'
import { readProc } from '../../system/proc.ts'
import { countUnroutedPackets } from './route-counters.ts'
import { sanitizeHostName, seenMax, formatDestination, type Destination } from './destination.ts'
import { parseDnsQuestion } from './dns.ts'
import { loadSyscalls, nextPacket, type Syscalls } from './syscalls.ts'
import { readPacket, type Packet } from './packet.ts'
import { RecordingResolver, resolverAddress } from './resolver.ts'
import type { ListeningSocket } from './unix-sockets.ts'
import type { ObservedEgress } from './verdict.ts'

/** A stand-in, inside the jail, for a Unix socket of the host. */
export interface Decoy extends ListeningSocket {
  /** For `path` sockets: where the decoy actually listens. */
  readonly at: string
}

export interface EgressMonitorOptions {
  /** `full` needs a network where every address leads to loopback; `count` one with no route. */
  readonly how: 'full' | 'count'
  readonly decoys: readonly Decoy[]
}

const packetBytes = 2_048
const [tcp, udp, icmp, icmp6] = [6, 17, 1, 58]
const dnsPort = 53

/**
 * Records the outgoing traffic of its network namespace, which must have only loopback. Start it
 * before the program.
 */
export class EgressMonitor {
  readonly #options: EgressMonitorOptions
  readonly #onFirst: (destination: Destination) => void
  readonly #seen = new Map<string, Destination>()
  readonly #servers: Server[] = []
  readonly #resolver: RecordingResolver
  #syscalls: Syscalls | null = null
  #packets: number | null = null
  #more = 0
  #missed = 0
  #before = 0
  /** Incremented whenever the reader has drained the socket. */
  #quiet = 0
  #wakers: (() => void)[] = []
  #closed = false

  private constructor(options: EgressMonitorOptions, onFirst: (destination: Destination) => void) {
    this.#options = options
    this.#onFirst = onFirst
    this.#resolver = new RecordingResolver((name) =>
      this.#record({ proto: 'dns', host: name, port: 0 })
    )
  }

  /** Null if the requested mode is unavailable. */
  static async start(
    options: EgressMonitorOptions,
    onFirst: (destination: Destination) => void
  ): Promise<EgressMonitor | null> {
    const monitor = new EgressMonitor(options, onFirst)
    return (await monitor.#start()) ? monitor : null
  }

  /** The traffic so far, including every packet sent before this call. */
  async seen(): Promise<ObservedEgress> {
    const destinations = [...this.#seen.values()]
    if (this.#options.how === 'count') {
      const packets = (countNow() ?? Number.MAX_SAFE_INTEGER) - this.#before
      return { how: 'count', packets, destinations }
    }
    await this.#quiesce()
    if (this.#packets !== null) this.#missed += this.#syscalls?.missedPackets(this.#packets) ?? 0
    const [listed, more, missed] = [[...this.#seen.values()], this.#more, this.#missed]
    return { how: 'full', destinations: listed, more, missed }
  }

  close(): void {
    this.#closed = true
    for (const server of this.#servers) server.close()
    if (this.#options.how === 'full') this.#resolver.close()
  }

  async #start(): Promise<boolean> {
    this.#syscalls = await loadSyscalls()
    for (const decoy of this.#options.decoys) await this.#addDecoy(decoy)
    if (this.#options.how === 'count') {
      const before = countNow()
      this.#before = before ?? 0
      return before !== null
    }
    if (this.#syscalls === null) return false
    try {
      this.#packets = this.#syscalls.openPackets()
      await this.#resolver.listen()
    } catch {
      // The kernel forbids raw sockets or the DNS port.
      return false
    }
    void this.#readAll(this.#packets)
    return true
  }

  /** If a decoy cannot be created, the program simply finds no socket there. */
  async #addDecoy(decoy: Decoy): Promise<void> {
    const server = createServer((socket) => {
      const { kind, name } = decoy
      const host = kind === 'abstract' ? `@${name.replace(/@+$/, '')}` : name
      this.#record({ proto: 'unix', host, port: 0 })
      socket.on('error', () => undefined).destroy()
    })
    await new Promise<void>((resolve) => {
      server.once('error', () => resolve())
      if (decoy.kind === 'path') return server.listen(decoy.at, () => resolve())
      const fd =
        this.#syscalls === null ? null : orNull(() => this.#syscalls?.listenAbstract(decoy.name))
      return fd === null || fd === undefined ? resolve() : server.listen({ fd }, () => resolve())
    })
    server.on('error', () => undefined).unref()
    this.#servers.push(server)
  }

  async #readAll(fd: number): Promise<void> {
    const buffer = new Uint8Array(packetBytes)
    try {
      while (!this.#closed) {
        const bytes = await nextPacket(fd, buffer)
        if (bytes === null) this.#settle()
        else this.#onPacket(readPacket(bytes))
      }
    } catch {
      // Later packets go unseen, so mark the observation incomplete.
      this.#missed++
    }
    this.#closed = true
    this.#settle()
    closeSync(fd)
    this.#packets = null
  }

  #onPacket(packet: Packet | null): void {
    if (packet === null) return
    const { protocol, source, target, sourcePort, targetPort: port, opens, payload } = packet
    if (protocol === icmp || protocol === icmp6) return
    if (protocol === tcp && !opens) return
    // The resolver reports its own queries, and its responses are not the app's traffic.
    if (target === resolverAddress && port === dnsPort) return
    if (source === resolverAddress && sourcePort === dnsPort) return
    const host = this.#resolver.nameOf(target) ?? target
    if (protocol === tcp) return this.#record({ proto: 'tcp', host, port })
    if (protocol !== udp) return this.#record({ proto: 'ip', host, port: protocol })
    this.#record({ proto: 'udp', host, port })
    const question = port === dnsPort ? parseDnsQuestion(payload) : null
    if (question !== null) this.#record({ proto: 'dns', host: question.name, port: 0 })
  }

  #record(destination: Destination): void {
    const clean = { ...destination, host: sanitizeHostName(destination.host) }
    const key = formatDestination(clean)
    if (this.#seen.has(key)) return
    if (this.#seen.size >= seenMax) {
      this.#more++
      return
    }
    this.#seen.set(key, clean)
    this.#onFirst(clean)
  }

  async #quiesce(): Promise<void> {
    const target = this.#quiet + 1
    while (this.#quiet < target && !this.#closed) {
      await new Promise<void>((resolve) => {
        this.#wakers.push(resolve)
      })
    }
  }

  #settle(): void {
    this.#quiet++
    const wakers = this.#wakers
    this.#wakers = []
    for (const wake of wakers) wake()
  }
}

function countNow(): number | null {
  return countUnroutedPackets(readProc('net/snmp'), readProc('net/snmp6'))
}

function orNull<T>(action: () => T): T | null {
  try {
    return action()
  } catch {
    return null
  }
}
