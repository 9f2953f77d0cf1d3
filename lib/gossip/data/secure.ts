import SecretStream from '@hyperswarm/secret-stream'
import type { Socket } from 'node:net'
import type { Clock } from '../../base/ports.ts'
import { SECOND } from '../../base/units.ts'
import type { KeyPair } from '../../trust/keys.ts'

/** Both ends prove their keys within this time: three ways of a packet. */
const withinMs = 2 * SECOND
/** An end that says nothing says so this often; one that does not even do that is gone. */
const keepAliveMs = 5 * SECOND
const silentMs = 20 * SECOND

/** A data connection: a stream that cores replicate over, as they do over those of the swarm. */
export type DataStream = SecretStream

interface End {
  /** This end dialled. */
  readonly isInitiator: boolean
  /** The key of this node on the swarm. */
  readonly pair: KeyPair
}

/** Noise over a TCP socket; null, and the socket closed, if the other end proves no key in time. */
export async function secure(
  clock: Clock,
  socket: Socket,
  { isInitiator, pair }: End
): Promise<DataStream | null> {
  // Requests are small and must not wait for each other.
  socket.setNoDelay(true)
  const stream = new SecretStream(isInitiator, socket, {
    keyPair: { publicKey: pair.key, secretKey: pair.secret },
    keepAlive: keepAliveMs
  })
  stream.on('error', closes)
  const cancel = clock.after(withinMs, () => stream.destroy())
  const isOpen = await stream.opened
  cancel()
  if (!isOpen) return null
  stream.setTimeout(silentMs)
  return stream
}

function closes(): void {
  // Whatever broke a data connection, the one of the swarm goes on.
}
