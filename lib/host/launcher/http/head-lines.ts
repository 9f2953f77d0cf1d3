const [cr, lf] = [0x0d, 0x0a]
const carriageReturn = Buffer.of(cr)

/**
 * Ends each line of a message head with CRLF. llhttp can accept LF alone by itself, but then also
 * does in chunk framing, and does not tell whether it has.
 */
export class HeadLines {
  /** Whether a line has ended in LF alone. */
  hasBareLf = false
  /** Of the current line so far. */
  #lineLength = 0
  #endsInCr = false
  /** Empty lines before the start line do not end a head. */
  #hasBegun = false

  /** Takes the bytes up to the end of the head, or all if it does not end in them. */
  take(bytes: Buffer): { readonly lines: Buffer; readonly length: number } {
    const parts: Buffer[] = []
    let [copied, at, isComplete] = [0, 0, false]
    while (at < bytes.length && !isComplete) {
      const found = bytes.indexOf(lf, at)
      const end = found < 0 ? bytes.length : found
      this.#lineLength += end - at
      if (end > at) this.#endsInCr = bytes[end - 1] === cr
      at = Math.min(end + 1, bytes.length)
      if (found < 0) break
      if (!this.#endsInCr) {
        parts.push(bytes.subarray(copied, end), carriageReturn)
        copied = end
        this.hasBareLf = true
      }
      isComplete = this.#endLine()
    }
    const rest = bytes.subarray(copied, at)
    return { lines: parts.length === 0 ? rest : Buffer.concat([...parts, rest]), length: at }
  }

  /** Returns true if that line ends the head. */
  #endLine(): boolean {
    const isEmpty = this.#lineLength === (this.#endsInCr ? 1 : 0)
    const isLast = isEmpty && this.#hasBegun
    this.#hasBegun = !isEmpty
    this.#lineLength = 0
    this.#endsInCr = false
    return isLast
  }
}
