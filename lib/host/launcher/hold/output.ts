import type { Socket } from 'node:net'
import type { Chunk, ProxySocket } from '../socket-io.ts'
import { encodeFields } from './headers.ts'

/** Up to this size, copying a body into the text is cheaper than a vectored write. */
const inlineBytesMax = 2_048

/** Collects the parts of a message, so that what arrived in one read leaves in one write. */
export class Output {
  /** What precedes `#text`. */
  #parts: Chunk[] | null = null
  #text = ''
  /** Body bytes that wait to be written. */
  bodyBytes = 0

  get isEmpty(): boolean {
    return this.#parts === null && this.#text === ''
  }

  addText(text: string): void {
    this.#text += text
  }

  prepend(text: string): void {
    if (this.#parts === null) this.#text = text + this.#text
    else this.#parts.unshift(text)
  }

  addBody(bytes: Chunk, isChunked: boolean): void {
    if (bytes.length === 0) return
    this.bodyBytes += bytes.length
    if (isChunked) this.#text += `${bytes.length.toString(16)}\r\n`
    if (typeof bytes === 'string') this.#text += bytes
    else if (bytes.length <= inlineBytesMax) this.#text += bytes.toString('latin1')
    else {
      this.#parts ??= []
      this.#parts.push(this.#text, bytes)
      this.#text = ''
    }
    if (isChunked) this.#text += '\r\n'
  }

  endChunks(trailers: readonly string[]): void {
    this.#text += `0\r\n${encodeFields(trailers)}\r\n`
  }

  writeTo(socket: ProxySocket): void {
    if (this.#parts !== null) {
      socket.cork()
      for (const part of this.#parts) if (part.length > 0) socket.write(part, 'latin1')
      if (this.#text !== '') socket.write(this.#text, 'latin1')
      socket.uncork()
    } else if (this.#text !== '') socket.writeNow(this.#text)
    this.clear()
  }

  clear(): void {
    this.#parts = null
    this.#text = ''
    this.bodyBytes = 0
  }
}

/** Whether to stop reading for this socket until its `drain` event. */
export function isCongested(socket: Socket): boolean {
  return socket.writableLength > 0 && socket.writableNeedDrain
}
