/**
 * A fast BLAKE2b for many short inputs. Its compression function is assembled here as a WebAssembly module.
 */

import { assert } from '../base/assert.ts'
import { alloc, type Bytes } from '../base/bytes.ts'

/** The BLAKE2b initialisation vector (RFC 7693). */
const blake2bIv = [
  0x6a09e667f3bcc908n,
  0xbb67ae8584caa73bn,
  0x3c6ef372fe94f82bn,
  0xa54ff53a5f1d36f1n,
  0x510e527fade682d1n,
  0x9b05688c2b3e6c1fn,
  0x1f83d9abfb41bd6bn,
  0x5be0cd19137e2179n
]

/** The message schedule: one permutation per round, repeating after ten. */
const sigma = [
  '0123456789abcdef',
  'ea489fd61c02b753',
  'b8c052fdae367194',
  '7931dcbe265a40f8',
  '905724afe1bc683d',
  '2c6a0b834d75fe19',
  'c51fed4a0763928b',
  'db7ec13950f4862a',
  '6fe9b308c2d714a5',
  'a2847615fb9e3cd0'
]
const rounds = 12

/** Work vector indices for each mixing step: four columns, then four diagonals. */
const quarters = ['048c', '159d', '26ae', '37bf', '05af', '16bc', '278d', '349e']

/** Byte offsets in linear memory of the hash state, the input block and free space. */
const memoryLayout = { state: 0, block: 64, free: 192 }

/** Indices of locals: three parameters, the work vector and the message words. */
const [length, last, out, work, message] = [0, 1, 2, 3, 19]

type Code = readonly number[]

/**
 * Builds the module, which exports `memory` and `compress(length, last, out)`. `length` is the
 * number of bytes hashed so far, `last` is -1 for the final block and otherwise 0, and `out` is the
 * offset at which to write the new state.
 */
function buildBlake2bModule(): Bytes {
  const roundCode = Array.from({ length: rounds }, (_, i) => round(i))
  const code = [prologue(), roundCode.flat(), epilogue()].flat()
  const body = [1, 32, 0x7e, ...code, 0x0b]
  const head = [0, 0x61, 0x73, 0x6d, 1, 0, 0, 0]
  const names = [[2], encodeName('memory'), [2, 0], encodeName('compress'), [0, 0]].flat()
  const sections = [
    section(1, [1, 0x60, 3, 0x7f, 0x7f, 0x7f, 0]),
    section(3, [1, 0]),
    section(5, [1, 0, 1]),
    section(7, names),
    section(10, [1, ...unsigned(body.length), ...body])
  ]
  return Uint8Array.from([head, ...sections].flat())
}

const get = (local: number): Code => [0x20, local]
const set = (local: number): Code => [0x21, local]
const tee = (local: number): Code => [0x22, local]
const constant = (value: bigint): Code => [0x42, ...signed(value)]
const load = (offset: number, i: number): Code => [0x41, 0, 0x29, 0, ...unsigned(offset + 8 * i)]
const store = (i: number): Code => [0x37, 0, 8 * i]
const rotate = (by: bigint): Code => [...constant(by), 0x8a]
const [add, xor]: readonly [Code, Code] = [[0x7c], [0x85]]
const [extendUnsigned, extendSigned]: readonly [Code, Code] = [[0xad], [0xac]]

function prologue(): Code {
  const words = Array.from({ length: 16 }, (_, i) => [
    load(memoryLayout.block, i),
    set(message + i)
  ])
  const first = blake2bIv.map((_, i) => [load(memoryLayout.state, i), set(work + i)])
  const second = blake2bIv.map((value, i) => [
    constant(value),
    counterAndFlag(i),
    set(work + 8 + i)
  ])
  return [words, first, second].flat(2).flat()
}

/** Mixes the byte counter and the final-block flag into the work vector. */
function counterAndFlag(index: number): Code {
  if (index === 4) return [get(length), extendUnsigned, xor].flat()
  return index === 6 ? [get(last), extendSigned, xor].flat() : []
}

function round(index: number): Code {
  const order = Array.from(sigma[index % sigma.length] ?? '', digit)
  return quarters.flatMap((quarter, i) => {
    const words = Array.from(quarter, (char) => work + digit(char))
    const [x = 0, y = 0] = order.slice(2 * i)
    return [...halfMix(words, x, [32n, 24n]), ...halfMix(words, y, [16n, 63n])]
  })
}

function halfMix(
  [a = 0, b = 0, c = 0, d = 0]: Code,
  at: number,
  by: readonly [bigint, bigint]
): Code {
  const first = [get(a), get(b), add, get(message + at), add, tee(a)]
  const second = [get(d), xor, rotate(by[0]), tee(d), get(c), add, tee(c)]
  const third = [get(b), xor, rotate(by[1]), set(b)]
  return [first, second, third].flat(2)
}

function epilogue(): Code {
  return blake2bIv
    .map((_, i) => {
      const mix = [get(work + i), xor, get(work + 8 + i), xor]
      return [get(out), load(memoryLayout.state, i), mix.flat(), store(i)]
    })
    .flat(2)
}

function encodeName(text: string): Code {
  return [text.length, ...Array.from(text, (char) => char.charCodeAt(0))]
}

function digit(char: string): number {
  return Number.parseInt(char, 16)
}

function section(id: number, bytes: Code): Code {
  return [id, ...unsigned(bytes.length), ...bytes]
}

/** Unsigned LEB128, the integer encoding of WebAssembly. */
function unsigned(value: number): Code {
  return value < 128 ? [value] : [(value & 127) | 128, ...unsigned(value >>> 7)]
}

function signed(value: bigint): Code {
  const rest = BigInt.asIntN(64, value)
  const low = Number(rest & 127n)
  const isLast = rest >= -64n && rest < 64n
  return isLast ? [low] : [low | 128, ...signed(rest >> 7n)]
}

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
