/** Writes the header of HAProxy's PROXY protocol, v1 or v2, which tells an app the real client's address. */

import { isIPv4, type Socket } from 'node:net'
import type { ProxyProtocol } from '../../../core/records/ota-json/probes.ts'

/** One end of a TCP connection as a socket reports it: undefined once it is closed. */
interface Endpoint {
  readonly address: string | undefined
  readonly port: number | undefined
}

const v2Signature = Buffer.from('\r\n\r\n\0\r\nQUIT\n', 'latin1')
const v2ProxyCommand = 0x21
const v2Tcp4 = 0x11
const v2Tcp6 = 0x21

/** The PROXY protocol header for a connection, or null if one of its ends is unknown. */
export function proxyHeader(
  version: ProxyProtocol,
  source: Endpoint,
  destination: Endpoint
): Buffer | null {
  if (source.address === undefined || source.port === undefined) return null
  if (destination.address === undefined || destination.port === undefined) return null
  const from = plainAddress(source.address)
  const to = plainAddress(destination.address)
  if (version === 'v1') {
    const family = isIPv4(from) ? 'TCP4' : 'TCP6'
    return Buffer.from(`PROXY ${family} ${from} ${to} ${source.port} ${destination.port}\r\n`)
  }
  const body = [
    ...[from, to].flatMap(addressBytes),
    ...[source.port, destination.port].flatMap(uint16)
  ]
  const family = isIPv4(from) ? v2Tcp4 : v2Tcp6
  return Buffer.from([...v2Signature, v2ProxyCommand, family, ...uint16(body.length), ...body])
}

/** Starts a connection that this process has opened with a header for its own address. */
export function sendProxyHeader(socket: Socket, version: ProxyProtocol): void {
  const source = { address: socket.localAddress, port: socket.localPort }
  const destination = { address: socket.remoteAddress, port: socket.remotePort }
  const header = proxyHeader(version, source, destination)
  if (header !== null) socket.write(header)
}

/** Removes a zone, and the prefix that a dual-stack socket puts before an IPv4 address. */
export function plainAddress(address: string): string {
  return address.replace(/%.*$/, '').replace(/^::ffff:(?=\d+\.)/, '')
}

function addressBytes(address: string): number[] {
  if (isIPv4(address)) return address.split('.').map(Number)
  const [head = [], tail = []] = address
    .split('::')
    .map((part) => part.split(':').flatMap(groupBytes))
  return [...head, ...new Uint8Array(16 - head.length - tail.length), ...tail]
}

function groupBytes(group: string): number[] {
  if (group === '') return []
  return isIPv4(group) ? addressBytes(group) : uint16(Number.parseInt(group, 16))
}

function uint16(value: number): number[] {
  return [value >> 8, value & 0xff]
}
