/** The ADDRS frame, with which nodes that have no DHT tell each other where their peers are. */
import { struct, encodeAndDecode, type Codec, type Infer } from '../codec/codec.ts'
import { inOrder } from '../codec/collections.ts'
import { bool, fixed, key, u16, within } from '../codec/primitives.ts'
import { exchangeMax } from './connection.ts'

const octets = fixed(4)
const ipv4: Codec<string> = {
  write: (writer, host) => octets.write(writer, Uint8Array.from(host.split('.'), Number)),
  read: (reader) => octets.read(reader).join('.')
}

/** Where the sender's packets from a peer come from. */
export type ObservedAddress = Infer<typeof observed>
const observed = struct({
  /** An IPv4 address in dotted form. */
  host: ipv4,
  port: within(u16, { min: 1 }),
  key
})

export type Addresses = Infer<typeof addresses>
const addresses = struct({
  /** The peers do not learn addresses, so they stay unconnected unless the receiver dials them. */
  cannotDial: bool,
  peers: inOrder(exchangeMax, observed)
})

export const [encodeAddresses, decodeAddresses] = encodeAndDecode('addrs', addresses, 1_024)
