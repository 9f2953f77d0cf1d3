/** Reads, hashes and decompresses streams of bytes. */
import { spawn } from 'node:child_process'
import { createHash } from 'node:crypto'
import { createReadStream } from 'node:fs'
import { pipeline, Readable } from 'node:stream'
import { constants, createGunzip, createZstdDecompress } from 'node:zlib'
import { alloc, concat, toHex, type Bytes } from '../../core/base/bytes.ts'
import { errorMessage, isOtaError, OtaError } from '../../core/base/errors.ts'
import { noop } from '../../core/base/noop.ts'
import { MIB } from '../../core/base/units.ts'
import { errnoOf, onDisk } from '../../host/system/system-errors.ts'
import { badImage } from './errors.ts'

export type Chunks = AsyncIterable<Bytes>

/** Reads a stream in pieces of chosen sizes. */
export class StreamReader {
  position = 0
  readonly #source: AsyncIterator<Bytes>
  #rest: Bytes = alloc(0)

  constructor(chunks: Chunks) {
    this.#source = chunks[Symbol.asyncIterator]()
  }

  /** Between 1 and `max` bytes, or none at the end. */
  async next(max: number): Promise<Bytes> {
    while (this.#rest.byteLength === 0) {
      const result = await this.#source.next()
      if (result.done === true) return this.#rest
      this.#rest = result.value
    }
    const part = this.#rest.subarray(0, max)
    this.#rest = this.#rest.subarray(part.byteLength)
    this.position += part.byteLength
    return part
  }

  /** Exactly `size` bytes, or fewer at the end. */
  async read(size: number): Promise<Bytes> {
    const parts: Bytes[] = []
    for (let left = size; left > 0;) {
      const part = await this.next(left)
      if (part.byteLength === size) return part
      if (part.byteLength === 0) break
      parts.push(part)
      left -= part.byteLength
    }
    return concat(parts)
  }

  /** Stops early at the end of the stream. */
  async skipTo(position: number): Promise<void> {
    while (this.position < position) {
      if ((await this.next(position - this.position)).byteLength === 0) return
    }
  }

  async close(): Promise<void> {
    await this.#source.return?.()
  }
}

/** A whole file, or `size` bytes from `start`. */
export interface FileRange {
  readonly path: string
  readonly start: number
  readonly size: number
}

export async function* readRange({ path, start, size }: FileRange): AsyncGenerator<Bytes> {
  if (size === 0) return
  try {
    yield* createReadStream(path, { start, end: start + size - 1, highWaterMark: MIB })
  } catch (error) {
    await onDisk('read', path, () => Promise.reject(error as Error))
  }
}

/** Passes every chunk to `see` before it yields it. */
export async function* tap(chunks: Chunks, see: (chunk: Bytes) => unknown): AsyncGenerator<Bytes> {
  for await (const chunk of chunks) {
    await see(chunk)
    yield chunk
  }
}

/** In the form of OCI descriptors: `sha256:HEX`. */
export async function digestOf(chunks: Chunks, algorithm = 'sha256'): Promise<string> {
  const hash = createHash(algorithm)
  for await (const chunk of chunks) hash.update(chunk)
  return `${algorithm}:${hash.digest('hex')}`
}

const signatures = [
  [/^1f8b08/, 'gzip'],
  // A stream may start with a skippable frame.
  [/^(?:28b52ffd|5.2a4d18)/, 'zstd'],
  [/^fd377a585a00/, 'xz'],
  [/^425a683[1-9]314159/, 'bzip2']
] as const

const decoders = {
  gzip: () => createGunzip({ chunkSize: MIB }),
  // `zstd --long` writes windows of up to 2 GiB, and the decoder's default limit is 128 MiB.
  zstd: () =>
    createZstdDecompress({ chunkSize: MIB, params: { [constants.ZSTD_d_windowLogMax]: 31 } })
}

type Compression = (typeof signatures)[number][1]

/** Judges by content, since `docker save` records no media types. */
export async function compressionOf(range: FileRange): Promise<Compression | null> {
  let start = ''
  for await (const chunk of readRange({ ...range, size: Math.min(range.size, 8) }))
    start += toHex(chunk)
  return signatures.find(([signature]) => signature.test(start))?.[1] ?? null
}

/** Throws `BAD_TREE` for damaged data, and `UNSUPPORTED` if `xz` or `bzip2` is needed and missing. */
export async function* decompress(range: FileRange): AsyncGenerator<Bytes> {
  const compression = await compressionOf(range)
  const chunks = readRange(range)
  try {
    if (compression === null) yield* chunks
    // The iterator throws the pipeline's error.
    else if (compression === 'gzip' || compression === 'zstd')
      yield* pipeline(toStream(chunks), decoders[compression](), noop)
    else yield* filter(compression, chunks)
  } catch (cause) {
    if (isOtaError(cause)) throw cause
    throw badImage(`the ${compression} data is damaged: ${errorMessage(cause)}`)
  }
}

function toStream(chunks: Chunks): Readable {
  return Readable.from(chunks, { objectMode: false })
}

async function* filter(program: string, chunks: Chunks): AsyncGenerator<Bytes> {
  const child = spawn(program, ['-dc'], { stdio: ['pipe', 'pipe', 'ignore'], windowsHide: true })
  const ended = new Promise<unknown>((resolve) =>
    child.once('error', resolve).once('close', resolve)
  )
  // Incomplete input makes the program fail.
  pipeline(toStream(chunks), child.stdin, noop)
  try {
    yield* child.stdout
    const result = await ended
    if (errnoOf(result) === 'ENOENT') {
      throw new OtaError('UNSUPPORTED', `${program} is not installed`, {
        hint: 'install it, or compress the image with gzip or zstd'
      })
    }
    if (result !== 0) throw new Error(`${program} failed`)
  } finally {
    child.kill()
  }
}
