import { KIB } from '../../../core/base/units.ts'

/** A longer line is split, so that memory stays bounded. */
const lineBytesMax = 64 * KIB
const newline = Buffer.from('\n')

/** Passes one stream on as whole lines with a prefix, so that it can share a log with others. */
export class PrefixedLines {
  readonly #prefix: Buffer
  readonly #output: (bytes: Uint8Array) => void
  #rest: Buffer = Buffer.alloc(0)

  constructor(prefix: string, output: (bytes: Uint8Array) => void) {
    this.#prefix = Buffer.from(prefix)
    this.#output = output
  }

  write(bytes: Buffer): void {
    let rest = Buffer.concat([this.#rest, bytes])
    const parts: Buffer[] = []
    for (let end = rest.indexOf(newline); end >= 0; end = rest.indexOf(newline)) {
      parts.push(this.#prefix, rest.subarray(0, end + 1))
      rest = rest.subarray(end + 1)
    }
    if (parts.length > 0) this.#output(Buffer.concat(parts))
    this.#rest = rest
    if (rest.byteLength >= lineBytesMax) this.flush()
  }

  /** Ends an unfinished line. */
  flush(): void {
    if (this.#rest.byteLength > 0) this.write(newline)
  }
}
