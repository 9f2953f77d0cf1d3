import { assert } from '../../base/assert.ts'
import { alloc, type Bytes } from '../../base/bytes.ts'
import { buildBlake2bModule, memoryLayout, blake2bIv } from './blake2b-wasm.ts'

/** The parts of the WebAssembly API used here, which Node's types omit. */
declare const WebAssembly: {
  readonly Module: new (bytes: Bytes) => object
  readonly Instance: new (module: object) => { readonly exports: object }
}

interface WasmExports {
  readonly memory: { readonly buffer: ArrayBuffer }
  readonly compress: (length: number, last: number, out: number) => void
}

const blockBytes = 128
const keyBytes = 32
const { state, block, free } = memoryLayout

/**
 * Computes BLAKE2b over a fixed prefix and a varying 32-byte suffix, with the same output as
 * `hash`. Meant for millions of inputs: a call into sodium costs three times the hash itself.
 */
export class BatchHasher {
  static #wasm: WasmExports | null = null
  /** The hasher whose state and block are currently in the shared memory. */
  static #loaded: BatchHasher | null = null
  readonly #memory: Bytes
  readonly #initialMemory: Bytes
  readonly #length: number
  readonly #offset: number
  readonly #compress: WasmExports['compress']
  readonly #digest: DataView

  /** `prefix` is at most 96 bytes, the digest `size` 1 to 64 bytes, and `key` at most 64. */
  constructor(prefix: Bytes, { size, key = alloc(0) }: { readonly size: number; key?: Bytes }) {
    assert(prefix.byteLength + keyBytes <= blockBytes, 'the input fits in one block')
    BatchHasher.#wasm ??= instantiate()
    const { memory, compress } = BatchHasher.#wasm
    this.#memory = new Uint8Array(memory.buffer)
    this.#compress = compress
    this.#digest = new DataView(memory.buffer, free, 64)
    this.#memory.fill(0, 0, free)
    const view = new DataView(memory.buffer)
    blake2bIv.forEach((word, i) => view.setBigUint64(state + 8 * i, word, true))
    const parameters = 0x01010000 | (key.byteLength << 8) | size
    view.setBigUint64(state, BigInt(parameters) ^ (blake2bIv[0] ?? 0n), true)
    const isKeyed = key.byteLength > 0
    this.#memory.set(key, block)
    if (isKeyed) compress(blockBytes, 0, state)
    this.#memory.fill(0, block, free)
    this.#memory.set(prefix, block)
    this.#initialMemory = this.#memory.slice(0, free)
    this.#offset = block + prefix.byteLength
    this.#length = (isKeyed ? blockBytes : 0) + prefix.byteLength + keyBytes
    BatchHasher.#loaded = this
  }

  /** Hashes the prefix and `suffix`. The next call on any instance overwrites the result. */
  digest(suffix: Bytes): DataView {
    assert(suffix.byteLength === keyBytes, 'a key has 32 bytes')
    if (BatchHasher.#loaded !== this) this.#memory.set(this.#initialMemory)
    BatchHasher.#loaded = this
    this.#memory.set(suffix, this.#offset)
    this.#compress(this.#length, -1, free)
    return this.#digest
  }
}

function instantiate(): WasmExports {
  const { exports } = new WebAssembly.Instance(new WebAssembly.Module(buildBlake2bModule()))
  // The cast is safe: the generated module has exactly these exports.
  return exports as WasmExports
}
