/** Passes the app's output on to the systemd journal. */
import { SECOND, KIB, MIB } from '../../core/base/units.ts'

const newline = 0x0a
/** The journal splits longer lines itself. */
const lineBytesMax = 48 * KIB
const backlogBytesMax = MIB
/** An unfinished line, such as a prompt or the last words of a crash, is ended after this. */
const flushMs = SECOND

export interface JournalStream {
  readonly writableLength: number
  write(data: Uint8Array | string): unknown
}

/**
 * Writes whole lines, so that two versions and the node's events never share one. The launcher is
 * also the proxy, so it skips output instead of waiting for a journal that is behind.
 */
export class JournalOutput {
  readonly #stream: JournalStream
  readonly #unfinished = new Map<string, Buffer>()
  #timer: NodeJS.Timeout | null = null
  #skippedBytes = 0

  constructor(stream: JournalStream) {
    this.#stream = stream
  }

  write(source: string, bytes: Uint8Array): void {
    const all = Buffer.concat([this.#unfinished.get(source) ?? Buffer.alloc(0), bytes])
    const end = all.lastIndexOf(newline) + 1
    if (end > 0) this.#send(all.subarray(0, end))
    if (end === all.length) this.#unfinished.delete(source)
    else this.#unfinished.set(source, all.subarray(end))
    if (all.length - end > lineBytesMax) this.flush()
    else if (end < all.length) {
      this.#timer ??= setTimeout(() => this.flush(), flushMs).unref()
      this.#timer.refresh()
    }
  }

  /** Ends the unfinished lines. */
  flush(): void {
    for (const line of this.#unfinished.values()) {
      this.#send(Buffer.concat([line, Buffer.of(newline)]))
    }
    this.#unfinished.clear()
  }

  #send(lines: Uint8Array): void {
    if (this.#stream.writableLength > backlogBytesMax) {
      this.#skippedBytes += lines.length
      return
    }
    if (this.#skippedBytes > 0) {
      const text = `the journal was too slow for ${this.#skippedBytes} bytes of the app's output`
      this.#stream.write(`<4>upswell: ${text}; log/app.log has them\n`)
      this.#skippedBytes = 0
    }
    this.#stream.write(lines)
  }
}
