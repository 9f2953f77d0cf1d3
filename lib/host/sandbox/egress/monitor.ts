import { closeSync, read } from 'node:fs'
import { createServer, type Server } from 'node:net'
import { readProc } from '../../system/proc.ts'
import { sanitizeHostName, seenMax, formatDestination, type Destination } from './destination.ts'
import { parseDnsQuery, RecordingResolver, resolverAddress } from './resolver.ts'
import { readPacket, type Packet } from './packet.ts'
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
  /** Called once the reader has drained the socket. */
  readonly #wakers: (() => void)[] = []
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
      try {
        const fd = this.#syscalls?.listenAbstract(decoy.name)
        return fd === undefined ? resolve() : server.listen({ fd }, () => resolve())
      } catch {
        return resolve()
      }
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
    const question = port === dnsPort ? parseDnsQuery(payload) : null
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
    if (!this.#closed) await new Promise<void>((resolve) => void this.#wakers.push(resolve))
  }

  #settle(): void {
    for (const wake of this.#wakers.splice(0)) wake()
  }
}

function countNow(): number | null {
  return countUnroutedPackets(readProc('net/snmp'), readProc('net/snmp6'))
}

/**
 * The number of packets dropped for lack of a route, from the text of `/proc/net/snmp` and
 * `/proc/net/snmp6`. Null if the kernel does not report it.
 */
export function countUnroutedPackets(snmp: string, snmp6: string): number | null {
  const [names = '', values = ''] = snmp.split('\n').filter((line) => line.startsWith('Ip: '))
  const column = names.split(' ').indexOf('OutNoRoutes')
  const v4 = Number(values.split(' ')[column])
  if (column < 0 || !Number.isSafeInteger(v4)) return null
  return v4 + Number(/^Ip6OutNoRoutes\s+(\d+)/m.exec(snmp6)?.[1] ?? 0)
}

/** System calls that Node lacks, bound through the optional `koffi` package. */
interface Syscalls {
  /** Opens a socket that captures outgoing packets to non-loopback addresses. */
  openPackets(): number
  /** Packets dropped since the last call. */
  missedPackets(fd: number): number
  /** Listens on an exact abstract name, which Node would pad. "@" stands for a zero byte. */
  listenAbstract(name: string): number
}

const [afUnix, afPacket] = [1, 17]
const [sockStream, sockDgram, closeOnExec] = [1, 2, 0o2000000]
const solSocket = 1
const solPacket = 263
const [attachFilter, receiveTimeout, receiveBuffer] = [26, 20, 8]
const packetStatistics = 6
const allProtocols = 3
const backlog = 128
const bufferBytes = 1 << 22

/** Receive timeout, so that the reader can notice a stop request. */
const pollMicroseconds = 100_000n

/**
 * A BPF program (code, jump if true, jump if false, constant). It accepts only outgoing packets,
 * since loopback shows each twice, and skips 127/8 and ::1, which could fill the buffer.
 */
const filter = [
  [0x30, 0, 0, 0xfffff004], // packet type
  [0x15, 0, 13, 4], // not outgoing: drop
  [0x30, 0, 0, 0], // IP version
  [0x54, 0, 0, 0xf0],
  [0x15, 0, 2, 0x40],
  [0x30, 0, 0, 16], // IPv4: first byte of the target
  [0x15, 8, 7, 127],
  [0x15, 0, 7, 0x60], // neither: drop
  [0x20, 0, 0, 24], // IPv6: the four words of the target
  [0x15, 0, 4, 0],
  [0x20, 0, 0, 28],
  [0x15, 0, 2, 0],
  [0x20, 0, 0, 36],
  [0x15, 1, 0, 1], // ...:0001 is ::1, near enough
  [0x06, 0, 0, 0xffff], // pass
  [0x06, 0, 0, 0] // drop
] as const

/** Null if `koffi` is missing or does not support this host. */
export async function loadSyscalls(): Promise<Syscalls | null> {
  // The caller falls back to counting packets.
  return await bindSyscalls().catch(() => null)
}

async function bindSyscalls(): Promise<Syscalls> {
  const koffi = (await import('../../system/koffi.ts')).loadKoffi()
  const libc = koffi.load(null)
  const program = koffi.struct({ length: 'uint16_t', steps: 'void *' })
  const socket = libc.func('socket', 'int', ['int', 'int', 'int'])
  const bind = libc.func('bind', 'int', ['int', 'void *', 'uint32_t'])
  const listen = libc.func('listen', 'int', ['int', 'int'])
  const option = ['int', 'int', 'int'] as const
  const set = libc.func('setsockopt', 'int', [...option, 'void *', 'uint32_t'])
  const attach = libc.func('setsockopt', 'int', [...option, koffi.pointer(program), 'uint32_t'])
  const get = libc.func('getsockopt', 'int', [...option, 'void *', 'void *'])
  const checked = (call: string, result: unknown): number => {
    if (typeof result === 'number' && result >= 0) return result
    throw new Error(`${call} failed with errno ${koffi.errno()}`)
  }
  return {
    openPackets() {
      const fd = checked('socket', socket(afPacket, sockDgram | closeOnExec, 0))
      const steps = filterBytes()
      const filtered = attach(fd, solSocket, attachFilter, { length: filter.length, steps }, 16)
      checked('filter', filtered)
      checked('time-out', set(fd, solSocket, receiveTimeout, timeBytes(), 16))
      checked('buffer', set(fd, solSocket, receiveBuffer, wordBytes(bufferBytes), 4))
      // family, protocol in network order, any interface
      const address = new Uint8Array(20)
      address.set([afPacket, 0, 0, allProtocols])
      checked('bind', bind(fd, address, address.length))
      return fd
    },
    missedPackets(fd) {
      const [counts, size] = [new Uint8Array(8), wordBytes(8)]
      checked('statistics', get(fd, solPacket, packetStatistics, counts, size))
      return new DataView(counts.buffer).getUint32(4, true)
    },
    listenAbstract(name) {
      const fd = checked('socket', socket(afUnix, sockStream | closeOnExec, 0))
      const bytes = new TextEncoder().encode(name.replaceAll('@', '\0'))
      const address = Uint8Array.from([afUnix, 0, 0, ...bytes])
      checked('bind', bind(fd, address, address.length))
      checked('listen', listen(fd, backlog))
      return fd
    }
  }
}

/** All supported platforms are little-endian. */
function filterBytes(): Uint8Array {
  const view = new DataView(new ArrayBuffer(filter.length * 8))
  for (const [index, [code, yes, no, value]] of filter.entries()) {
    view.setUint16(index * 8, code, true)
    view.setUint8(index * 8 + 2, yes)
    view.setUint8(index * 8 + 3, no)
    view.setUint32(index * 8 + 4, value, true)
  }
  return new Uint8Array(view.buffer)
}

function timeBytes(): Uint8Array {
  const view = new DataView(new ArrayBuffer(16))
  view.setBigInt64(8, pollMicroseconds, true)
  return new Uint8Array(view.buffer)
}

function wordBytes(value: number): Uint8Array {
  const view = new DataView(new ArrayBuffer(4))
  view.setUint32(0, value, true)
  return new Uint8Array(view.buffer)
}

/** Reads one packet; null on timeout. */
async function nextPacket(fd: number, into: Uint8Array): Promise<Uint8Array | null> {
  return await new Promise((resolve, reject) => {
    read(fd, into, 0, into.length, null, (error, size) => {
      if (error === null) resolve(into.slice(0, size))
      else if (error.code === 'EAGAIN' || error.code === 'EINTR') resolve(null)
      else reject(error)
    })
  })
}
