/** Forwards encrypted packets between peers that cannot reach each other directly. */
import relay from 'blind-relay'
import type HyperDHT from 'hyperdht'
import { noop } from '../../../core/base/noop.ts'
import type { KeyPair } from '../../../core/trust/keys.ts'

/** Each relayed connection uses two sessions. */
const maxSessions = 2_048

/** Serves hyperdht's relay protocol under `pair` until the DHT node is destroyed. */
export async function serveRelay(dht: HyperDHT, pair: KeyPair): Promise<void> {
  const server = new relay.Server({
    createStream: (options) => dht.createRawStream({ ...options, framed: true })
  })
  let sessions = 0
  const listener = dht.createServer({ firewall: () => sessions >= maxSessions }, (connection) => {
    sessions += 1
    connection.on('close', () => (sessions -= 1))
    // A failure affects only this session, whose peers reconnect.
    connection.on('error', noop)
    server.accept(connection, { id: connection.remotePublicKey }).on('error', noop)
  })
  await listener.listen({ publicKey: pair.key, secretKey: pair.secret })
}
