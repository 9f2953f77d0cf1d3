import { assert } from '../../base/assert.ts'
import { alloc, type Bytes } from '../../base/bytes.ts'
import { blakeModule, places, startWords } from './blake.ts'

/** What is used of WebAssembly; the types of Node leave it out. */
declare const WebAssembly: {
  readonly Module: new (bytes: Bytes) => object
  readonly Instance: new (module: object) => { readonly exports: object }
}

interface Machine {
  readonly memory: { readonly buffer: ArrayBuffer }
  readonly compress: (length: number, last: number, out: number) => void
}

const blockBytes = 128
const keyBytes = 32
const { state, block, free } = places

/**
 * BLAKE2b over `before` and one more key of 32 bytes, for millions of them: a call of the library
 * takes three times as long as the hash itself. The same bytes as `hash` gives.
 */
export class ManyHashes {
  static #machine: Machine | null = null
  /** Whose start and block lie in the memory. */
  static #laid: ManyHashes | null = null
  readonly #all: Bytes
  readonly #start: Bytes
  readonly #length: number
  readonly #offset: number
  readonly #compress: Machine['compress']
  readonly #digest: DataView

  /** `size` of the digest in bytes, 1 to 64; `before` up to 96 bytes; `key` up to 64, or none. */
  constructor(before: Bytes, { size, key = alloc(0) }: { readonly size: number; key?: Bytes }) {
    assert(before.byteLength + keyBytes <= blockBytes, 'all of it fits one block')
    ManyHashes.#machine ??= made()
    const { memory, compress } = ManyHashes.#machine
    this.#all = new Uint8Array(memory.buffer)
    this.#compress = compress
    this.#digest = new DataView(memory.buffer, free, 64)
    this.#all.fill(0, 0, free)
    const view = new DataView(memory.buffer)
    startWords.forEach((word, i) => view.setBigUint64(state + 8 * i, word, true))
    const shape = 0x01010000 | (key.byteLength << 8) | size
    view.setBigUint64(state, BigInt(shape) ^ (startWords[0] ?? 0n), true)
    const isKeyed = key.byteLength > 0
    this.#all.set(key, block)
    if (isKeyed) compress(blockBytes, 0, state)
    this.#all.fill(0, block, free)
    this.#all.set(before, block)
    this.#start = this.#all.slice(0, free)
    this.#offset = block + before.byteLength
    this.#length = (isKeyed ? blockBytes : 0) + before.byteLength + keyBytes
    ManyHashes.#laid = this
  }

  /** The digest with `last` behind the rest; it holds until the next one is made, of whomever. */
  of(last: Bytes): DataView {
    assert(last.byteLength === keyBytes, 'a key has 32 bytes')
    if (ManyHashes.#laid !== this) this.#all.set(this.#start)
    ManyHashes.#laid = this
    this.#all.set(last, this.#offset)
    this.#compress(this.#length, -1, free)
    return this.#digest
  }
}

function made(): Machine {
  const { exports } = new WebAssembly.Instance(new WebAssembly.Module(blakeModule()))
  // the module is our own, and exports these two
  return exports as Machine
}
