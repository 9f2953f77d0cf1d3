import SecretStream from '@hyperswarm/secret-stream'
import type { Socket } from 'node:net'
import type { Clock } from '../../../core/base/ports.ts'
import { SECOND } from '../../../core/base/units.ts'
import type { KeyPair } from '../../../core/trust/keys.ts'

/** Time allowed for the three handshake messages. */
const handshakeTimeoutMs = 2 * SECOND
/** An idle side sends keep-alives, so longer silence means that the connection is dead. */
const keepAliveMs = 5 * SECOND
const idleTimeoutMs = 20 * SECOND

/** An encrypted data connection. Cores replicate over it as over a swarm stream. */
export type DataStream = SecretStream

interface HandshakeOptions {
  /** This end dialled. */
  readonly isInitiator: boolean
  /** This node's swarm key pair. */
  readonly pair: KeyPair
}

/** Runs a Noise handshake on a socket. On failure or timeout, closes it and returns null. */
export async function noiseHandshake(
  clock: Clock,
  socket: Socket,
  { isInitiator, pair }: HandshakeOptions
): Promise<DataStream | null> {
  // Requests are small, so Nagle's algorithm would delay them.
  socket.setNoDelay(true)
  const stream = new SecretStream(isInitiator, socket, {
    keyPair: { publicKey: pair.key, secretKey: pair.secret },
    keepAlive: keepAliveMs
  })
  stream.on('error', ignoreError)
  const cancel = clock.after(handshakeTimeoutMs, () => stream.destroy())
  const isOpen = await stream.opened
  cancel()
  if (!isOpen) return null
  stream.setTimeout(idleTimeoutMs)
  return stream
}

function ignoreError(): void {
  // The swarm connection takes over when a data connection fails.
}
