/** Parses IP packet headers and compares addresses. */
import { BlockList, isIP } from 'node:net'

export interface Packet {
  /** The IP protocol number. */
  readonly protocol: number
  readonly source: string
  readonly target: string
  /** 0 where the protocol has none. */
  readonly sourcePort: number
  readonly targetPort: number
  /** TCP only: SYN without ACK. */
  readonly opens: boolean
  /** UDP only. */
  readonly payload: Uint8Array
}

const tcp = 6
const udp = 17
/** IPv6 extension headers to skip. */
const extensions = [0, 43, 44, 60]
const extensionsMax = 8
const [syn, ack] = [0x02, 0x10]

/** Parses from the IP header on; null for a truncated or non-IP packet. */
export function readPacket(bytes: Uint8Array): Packet | null {
  const version = (bytes[0] ?? 0) >> 4
  if (version === 4) return readV4(bytes)
  return version === 6 ? readV6(bytes) : null
}

function readV4(bytes: Uint8Array): Packet | null {
  const header = ((bytes[0] ?? 0) & 0x0f) * 4
  if (header < 20 || bytes.length < header) return null
  // Only the first fragment has ports.
  if ((readUint16(bytes, 6) & 0x1fff) !== 0) return null
  const addresses = { source: v4(bytes, 12), target: v4(bytes, 16) }
  return { ...addresses, ...readPorts(bytes[9] ?? 0, bytes.subarray(header)) }
}

function readV6(bytes: Uint8Array): Packet | null {
  if (bytes.length < 40) return null
  const addresses = { source: v6(bytes, 8), target: v6(bytes, 24) }
  let [next, offset] = [bytes[6] ?? 0, 40]
  for (let count = 0; extensions.includes(next) && count < extensionsMax; count++) {
    if (bytes.length < offset + 8) return null
    const isFragment = next === 44
    if (isFragment && (readUint16(bytes, offset + 2) & 0xfff8) !== 0) return null
    next = bytes[offset] ?? 0
    offset += isFragment ? 8 : ((bytes[offset + 1] ?? 0) + 1) * 8
  }
  return { ...addresses, ...readPorts(next, bytes.subarray(offset)) }
}

function readPorts(protocol: number, bytes: Uint8Array): Omit<Packet, 'source' | 'target'> {
  const none = { protocol, sourcePort: 0, targetPort: 0, opens: false, payload: new Uint8Array() }
  if (protocol !== tcp && protocol !== udp) return none
  const ports = { ...none, sourcePort: readUint16(bytes, 0), targetPort: readUint16(bytes, 2) }
  if (protocol === udp) return { ...ports, payload: bytes.subarray(8) }
  return { ...ports, opens: ((bytes[13] ?? 0) & (syn | ack)) === syn }
}

function readUint16(bytes: Uint8Array, offset: number): number {
  return ((bytes[offset] ?? 0) << 8) | (bytes[offset + 1] ?? 0)
}

function v4(bytes: Uint8Array, offset: number): string {
  return [...bytes.subarray(offset, offset + 4)].join('.')
}

function v6(bytes: Uint8Array, offset: number): string {
  const parts = [0, 2, 4, 6, 8, 10, 12, 14].map((part) =>
    readUint16(bytes, offset + part).toString(16)
  )
  return shortV6(parts.join(':'))
}

/** The usual short form of an IPv6 address. */
function shortV6(address: string): string {
  const { hostname } = new URL(`http://[${address}]/`)
  return hostname.slice(1, -1)
}

/** Null if `text` is not an IP address. */
export function canonicalAddress(text: string): string | null {
  const version = isIP(text)
  if (version === 0 || text.includes('%')) return null
  return version === 4 ? text : shortV6(text)
}

/** Whether an address is in a CIDR block; false for an invalid block. */
export function isInBlock(address: string, block: string): boolean {
  const [net = '', bits = ''] = block.split('/')
  const [kind, length] = [isIP(net), Number(bits)]
  const isBlock = kind !== 0 && /^\d{1,3}$/.test(bits) && length <= (kind === 4 ? 32 : 128)
  if (!isBlock || isIP(address) !== kind) return false
  const family = kind === 4 ? 'ipv4' : 'ipv6'
  const list = new BlockList()
  list.addSubnet(net, length, family)
  return list.check(address, family)
}
