/* oxlint-disable no-underscore-dangle -- names defined by secret-stream */
/** Encrypts a TCP socket as hyperswarm encrypts its own connections. */
import type { Socket } from 'node:net'
import SecretStream from '@hyperswarm/secret-stream'
import { noop } from '../../../core/base/noop.ts'
import type { Clock } from '../../../core/base/ports.ts'
import type { KeyPair } from '../../../core/trust/keys.ts'

/** Each message starts with its length, in little-endian order. */
const lengthBytes = 3
/** Either side starts with at least two messages of the handshake, of at most 96 bytes. */
const handshakeMessages = 2
const handshakeBytesMax = 128

export interface NoiseOptions {
  readonly isInitiator: boolean
  readonly pair: KeyPair
  readonly handshakeMs: number
  /** An idle side sends keep-alives, so a silence of `silenceMs` means that the connection is dead. */
  readonly keepAliveMs: number
  readonly silenceMs: number
}

/** Runs a Noise handshake on a socket. On failure or timeout, closes it and returns null. */
export async function openNoiseStream(
  clock: Clock,
  socket: Socket,
  { isInitiator, pair, handshakeMs, keepAliveMs, silenceMs }: NoiseOptions
): Promise<NoiseStream | null> {
  // Requests are small, so Nagle's algorithm would delay them.
  socket.setNoDelay(true)
  const stream = new NoiseStream(isInitiator, socket, {
    keyPair: { publicKey: pair.key, secretKey: pair.secret },
    keepAlive: keepAliveMs
  })
  // An error also closes the stream, which its users handle.
  stream.on('error', noop)
  const cancel = clock.after(handshakeMs, () => stream.destroy())
  const isOpen = await stream.opened
  cancel()
  if (!isOpen) return null
  stream.setTimeout(silenceMs)
  return stream
}

/**
 * A secret stream allocates the announced length of a message at once, up to 16 MiB for any three
 * bytes of garbage. This one reads the lengths first. It relies on internals of the pinned version.
 */
export class NoiseStream extends SecretStream {
  /** Receives the length of each message that is incomplete so far, and 0 once none is. */
  onIncomplete: (bytes: number) => void = noop
  #messages = 0
  #length = 0
  #lengthBytesRead = 0
  #bytesLeft = 0

  protected override _onrawdata(data: Uint8Array): void {
    const before = this.#messages
    for (let offset = 0; offset < data.byteLength;) {
      const skipped = Math.min(this.#bytesLeft, data.byteLength - offset)
      this.#bytesLeft -= skipped
      if (skipped === 0 && !this.#readLengthByte(data[offset] ?? 0)) return this.destroy()
      offset += skipped || 1
    }
    if (this.#bytesLeft === 0) this.onIncomplete(0)
    else if (this.#messages > before) this.onIncomplete(this.#length)
    super._onrawdata(data)
  }

  /** Returns false if the length is too large. */
  #readLengthByte(byte: number): boolean {
    if (this.#lengthBytesRead === 0) this.#length = 0
    this.#length += byte * 256 ** this.#lengthBytesRead
    this.#lengthBytesRead = (this.#lengthBytesRead + 1) % lengthBytes
    if (this.#lengthBytesRead > 0) return true
    this.#bytesLeft = this.#length
    this.#messages += 1
    return this.#messages > handshakeMessages || this.#length <= handshakeBytesMax
  }
}
