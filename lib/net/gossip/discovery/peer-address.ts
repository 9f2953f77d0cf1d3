/** Parses and formats peer addresses. */
import { isIPv6 } from 'node:net'
import { fromHex, type Bytes } from '../../../core/base/bytes.ts'
import { OtaError, orNull } from '../../../core/base/errors.ts'
import type { BootstrapNodes } from '../../../core/base/option-types.ts'
import { isTcpAddress, tcpScheme } from '../../../core/records/authority/invite-addresses.ts'
import { fromZ32, toZ32 } from '../../../core/trust/z32.ts'

export interface HostPort {
  readonly host: string
  readonly port: number
}

/** A peer that is dialled directly, without a DHT lookup. */
export interface StaticPeer extends HostPort {
  /** Its swarm key. */
  readonly key: Bytes
}

/** Formats `HOST:PORT#KEY`, with the key in z-base-32. */
export function formatPeer({ host, port, key }: StaticPeer): string {
  return `${host}:${port}#${toZ32(key)}`
}

/** Formats `tcp://HOST:PORT#KEY`. */
export function formatTcpPeer(peer: StaticPeer): string {
  return `${tcpScheme}${formatHostPort(peer)}#${toZ32(peer.key)}`
}

/** Puts an IPv6 address in brackets. */
export function formatHostPort({ host, port }: HostPort): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`
}

/** Parses `HOST:PORT#KEY`, with the key in z-base-32 or hex. Throws `USAGE`. */
export function parsePeer(text: string): StaticPeer {
  const [address, key] = splitKey(text, 'HOST:PORT#KEY')
  return { ...parseHostPort(address), key }
}

/** Parses `tcp://HOST:PORT#KEY`, where the host may also be an IPv6 address. Throws `USAGE`. */
export function parseTcpPeer(text: string): StaticPeer {
  const [address, key] = splitKey(text, `${tcpScheme}HOST:PORT#KEY`)
  const [, name, ipv6, digits] =
    /^tcp:\/\/(?:([a-zA-Z0-9](?:[a-zA-Z0-9.-]*[a-zA-Z0-9])?)|\[([0-9a-fA-F:.]+)\]):(\d{1,5})$/.exec(
      address
    ) ?? []
  const host = ipv6 !== undefined && isIPv6(ipv6) ? ipv6 : name
  if (host !== undefined) return { host, port: parsePort(address, digits), key }
  throw addressError(address, `need ${tcpScheme}HOST:PORT, with an IPv6 address in brackets`)
}

/** Parses the address of a peer of either kind. Throws `USAGE`. */
export function parseAnyPeer(text: string): StaticPeer {
  return isTcpAddress(text) ? parseTcpPeer(text) : parsePeer(text)
}

function splitKey(text: string, form: string): [address: string, key: Bytes] {
  const separator = text.indexOf('#')
  if (separator < 0) throw addressError(text, `need ${form}`)
  const keyText = text.slice(separator + 1)
  const key = /^[0-9a-f]{64}$/.test(keyText) ? fromHex(keyText) : fromZ32(keyText)
  return [text.slice(0, separator), key]
}

/** Like `parsePeer`, but returns null for invalid text. */
export function tryParsePeer(text: string): StaticPeer | null {
  return orNull(() => parsePeer(text))
}

/** Parses `HOST:PORT`, where the host is a name or an IPv4 address. Throws `USAGE`. */
export function parseHostPort(text: string): HostPort {
  const match = /^([a-z0-9](?:[a-z0-9.-]*[a-z0-9])?):(\d{1,5})$/i.exec(text)
  const [, host, digits] = match ?? []
  if (host === undefined) throw addressError(text, `need HOST:PORT${missingPart(text)}`)
  return { host, port: parsePort(text, digits) }
}

/** Parses the flag `--bootstrap` or the option `bootstrap`. Throws `USAGE`. */
export function parseBootstrap(
  nodes: BootstrapNodes | string
): 'public' | 'none' | readonly HostPort[] {
  if (nodes === 'public' || nodes === 'none') return nodes
  const list = typeof nodes === 'string' ? nodes.split(',') : [nodes].flat()
  if (list.length === 0) return 'none'
  return list.map((node) => {
    if (typeof node === 'string') return parseHostPort(node)
    if (typeof node?.host === 'string') return parseHostPort(`${node.host}:${node.port}`)
    throw new OtaError('USAGE', 'each entry of "bootstrap" must be "HOST:PORT" or { host, port }')
  })
}

function parsePort(address: string, digits: string | undefined): number {
  const port = Number(digits)
  if (port >= 1 && port <= 65_535) return port
  throw addressError(address, 'the port must be from 1 to 65535')
}

function missingPart(text: string): string {
  if (/^:\d*$/.test(text)) return '; put the name or IPv4 address of the machine before the colon'
  if (/^[^:]*:?$/.test(text)) return '; the port is missing'
  if (text.startsWith('[')) return `; only a peer given as ${tcpScheme} can have an IPv6 address`
  return text.includes('://') ? ', not a URL' : ', with a host name or an IPv4 address'
}

function addressError(text: string, problem: string): OtaError {
  return new OtaError('USAGE', `peer address ${JSON.stringify(text.slice(0, 200))}: ${problem}`)
}
