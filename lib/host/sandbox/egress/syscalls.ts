import { read } from 'node:fs'

/** System calls that Node lacks, bound through the optional `koffi` package. */
export interface Syscalls {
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
  try {
    return await bindSyscalls()
  } catch {
    // The caller falls back to counting packets.
    return null
  }
}

async function bindSyscalls(): Promise<Syscalls> {
  const { default: koffi } = await import('koffi')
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
export async function nextPacket(fd: number, into: Uint8Array): Promise<Uint8Array | null> {
  return await new Promise((resolve, reject) => {
    read(fd, into, 0, into.length, null, (error, size) => {
      if (error === null) resolve(into.slice(0, size))
      else if (error.code === 'EAGAIN' || error.code === 'EINTR') resolve(null)
      else reject(error)
    })
  })
}
