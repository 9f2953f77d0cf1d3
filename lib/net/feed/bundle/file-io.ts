/** Buffered sequential file access with a running hash, for bundles and mirrors. */
import { dirname } from 'node:path'
import { assert } from '../../../core/base/assert.ts'
import { concat, type Bytes } from '../../../core/base/bytes.ts'
import { OtaError } from '../../../core/base/errors.ts'
import type { Disk } from '../../../core/base/ports.ts'
import { Hasher } from '../../../core/trust/hash.ts'

const bufferBytes = 1024 * 1024
export const retryHint = 'copy it again, or export it again'

/** Reads a file sequentially and hashes the bytes read. */
export class HashingFileReader {
  readonly #disk: Disk
  readonly #path: string
  readonly #size: number
  #hasher: Hasher | null = new Hasher()
  #offset: number
  #buffer: Bytes = new Uint8Array()

  /** `size` is the size of the file and `at` the starting offset. */
  constructor(disk: Disk, path: string, { size, at = 0 }: { size: number; at?: number }) {
    this.#disk = disk
    this.#path = path
    this.#size = size
    this.#offset = at
  }

  get at(): number {
    return this.#offset
  }

  get remaining(): number {
    return this.#size - this.#offset
  }

  /** Returns a copy of the next bytes. The caller must bound `count`. Throws `INCOMPLETE`. */
  async read(count: number): Promise<Bytes> {
    assert(count <= bufferBytes, 'a read fits in the buffer')
    if (count > this.remaining) throw this.#truncatedError()
    if (this.#buffer.byteLength < count) await this.#fill()
    if (this.#buffer.byteLength < count) throw this.#truncatedError()
    const bytes = this.#buffer.slice(0, count)
    this.#buffer = this.#buffer.subarray(count)
    this.#offset += count
    this.#hasher?.update(bytes)
    return bytes
  }

  /** BLAKE2b-256 of the bytes read so far. Call once; later reads are not hashed. */
  digest(): Bytes {
    const hasher = this.#hasher
    assert(hasher !== null, 'the digest is taken only once')
    this.#hasher = null
    return hasher.final()
  }

  async #fill(): Promise<void> {
    const size = Math.min(bufferBytes, this.remaining)
    this.#buffer = await this.#disk.readAt(this.#path, this.#offset, size)
  }

  #truncatedError(): OtaError {
    return new OtaError('INCOMPLETE', `"${this.#path}" ends early, at byte ${this.#size}`, {
      hint: retryHint,
      facts: { path: this.#path, size: this.#size }
    })
  }
}

/**
 * Writes to a temporary file and renames it to `path` when complete. If `fill` throws, the
 * temporary file is removed and any existing file is untouched.
 */
export async function writeAtomically(
  disk: Disk,
  path: string,
  fill: (file: HashingFileWriter) => Promise<void>
): Promise<void> {
  const file = new HashingFileWriter(disk, path)
  try {
    await fill(file)
    await file.finish()
  } catch (error) {
    await file.abandon()
    throw error
  }
}

export class HashingFileWriter {
  readonly #disk: Disk
  readonly #path: string
  readonly #tempPath: string
  readonly #hasher = new Hasher()
  #parts: Bytes[] = []
  #bufferedBytes = 0
  #isCreated = false

  constructor(disk: Disk, path: string) {
    this.#disk = disk
    this.#path = path
    this.#tempPath = `${path}.part`
  }

  async write(bytes: Bytes): Promise<void> {
    this.#hasher.update(bytes)
    await this.#enqueue(bytes)
  }

  /** Appends the hash of everything written. */
  async writeChecksum(): Promise<void> {
    await this.#enqueue(this.#hasher.final())
  }

  /** Flushes the file and renames it into place. */
  async finish(): Promise<void> {
    await this.#flush()
    await this.#disk.rename(this.#tempPath, this.#path)
    await this.#disk.syncFolder(dirname(this.#path))
  }

  async abandon(): Promise<void> {
    if (this.#isCreated) await this.#disk.remove(this.#tempPath)
  }

  async #enqueue(bytes: Bytes): Promise<void> {
    this.#parts.push(bytes)
    this.#bufferedBytes += bytes.byteLength
    if (this.#bufferedBytes >= 4 * bufferBytes) await this.#flush()
  }

  async #flush(): Promise<void> {
    const bytes = concat(this.#parts)
    if (!this.#isCreated) {
      // Remove the leftover of an interrupted run.
      await this.#disk.remove(this.#tempPath)
      this.#isCreated = true
      await this.#disk.create(this.#tempPath, bytes, 0o644)
    } else if (bytes.byteLength > 0) await this.#disk.append(this.#tempPath, bytes)
    this.#parts = []
    this.#bufferedBytes = 0
  }
}
