/** The ADDRS frame, with which nodes that have no DHT tell each other where their peers are. */
import type { Bytes } from '../../base/bytes.ts'
import { decodeWhole, encodeWhole, struct, type Codec } from '../codec/codec.ts'
import { inOrder } from '../codec/collections.ts'
import { bool, fixed, key, u16, within } from '../codec/primitives.ts'
import { exchangeMax } from './connection.ts'

/** Where the sender's packets from a peer come from. */
export interface ObservedAddress {
  /** An IPv4 address in dotted form. */
  readonly host: string
  readonly port: number
  readonly key: Bytes
}

export interface Addresses {
  /** The peers do not learn addresses, so they stay unconnected unless the receiver dials them. */
  readonly cannotDial: boolean
  readonly peers: readonly ObservedAddress[]
}

const octets = fixed(4)
const ipv4: Codec<string> = {
  write: (writer, host) => octets.write(writer, Uint8Array.from(host.split('.'), Number)),
  read: (reader) => octets.read(reader).join('.')
}

const addresses = struct<Addresses>({
  cannotDial: bool,
  peers: inOrder(exchangeMax, struct({ host: ipv4, port: within(u16, { min: 1 }), key }))
})

export function encodeAddresses(value: Addresses): Bytes {
  return encodeWhole(addresses, value, 'addrs')
}

/** Throws `NOT_CANONICAL` or `OVER_LIMIT`. */
export function decodeAddresses(bytes: Bytes): Addresses {
  return decodeWhole(addresses, bytes, { what: 'addrs', bytesMax: 1_024 })
}
