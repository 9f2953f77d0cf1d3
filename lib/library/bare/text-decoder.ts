/** `TextDecoder` on Bare, whose own lacks UTF-16 and `fatal`, and keeps a byte order mark. */
export class TextDecoder {
  readonly #encoding: string
  readonly #isFatal: boolean

  constructor(encoding = 'utf-8', { fatal = false } = {}) {
    this.#encoding = encoding
    this.#isFatal = fatal
  }

  decode(bytes: Uint8Array = new Uint8Array(0)): string {
    const copy = Buffer.from(bytes)
    const [text, isValid] = this.#encoding === 'utf-8' ? fromUtf8(copy) : this.#fromUtf16(copy)
    if (this.#isFatal && !isValid) throw new TypeError(`the text is not valid ${this.#encoding}`)
    return text.replace(/^\uFEFF/, '')
  }

  #fromUtf16(bytes: Buffer): readonly [string, boolean] {
    const whole = bytes.subarray(0, bytes.byteLength & ~1)
    if (this.#encoding === 'utf-16be') whole.swap16()
    // An odd byte at the end is as invalid as half of a surrogate pair.
    const units = whole.toString('utf16le') + (whole.byteLength < bytes.byteLength ? '\uD800' : '')
    const text = units.replaceAll(/\p{Cs}/gu, '\uFFFD')
    return [text, text === units]
  }
}

function fromUtf8(bytes: Buffer): readonly [string, boolean] {
  const text = bytes.toString('utf8')
  return [text, Buffer.from(text).equals(bytes)]
}
