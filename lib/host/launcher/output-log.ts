import { closeSync, fstatSync, mkdirSync, openSync, renameSync, statSync, writeSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { errorCode } from '../../core/base/errors.ts'
import { bestEffort } from '../system/system-errors.ts'

const fileBytesMax = 4 * 1_048_576
const filesKept = 3

const tailBytes = 2_048

/** The last bytes that one process printed. */
export class OutputTail {
  #bytes = new Uint8Array()

  get text(): string {
    return new TextDecoder().decode(this.#bytes)
  }

  write(bytes: Uint8Array): void {
    this.#bytes = Buffer.concat([this.#bytes, bytes.subarray(-tailBytes)]).subarray(-tailBytes)
  }
}

export interface OutputBounds {
  readonly fileBytesMax: number
  /** Older files beside the one in use. */
  readonly filesKept: number
}

/** Where a chunk begins. */
export interface OutputPosition {
  readonly inode: bigint
  readonly offset: number
}

/**
 * Writes app output to the rotating `log/NAME.log`. A disk error loses output but never stops the
 * app. Other programs may rename, truncate or delete the file, or write to it.
 */
export class OutputLog {
  readonly #path: string
  readonly #bounds: OutputBounds
  #file: { readonly fd: number; readonly inode: bigint } | null = null

  constructor(folder: string, name: string, bounds: OutputBounds = { fileBytesMax, filesKept }) {
    this.#path = join(folder, `${name}.log`)
    this.#bounds = bounds
    bestEffort(() => mkdirSync(folder, { recursive: true, mode: 0o700 }))
  }

  /** Returns null if the chunk is lost. */
  write(bytes: Uint8Array): OutputPosition | null {
    try {
      const size = this.#checkSize()
      const isFull = size > 0 && size + bytes.byteLength > this.#bounds.fileBytesMax
      if (isFull) this.#rotate()
      // Keep the end of a chunk that exceeds a whole file.
      const kept = bytes.subarray(Math.max(0, bytes.byteLength - this.#bounds.fileBytesMax))
      const { fd, inode } = this.#open()
      writeSync(fd, kept)
      return { inode, offset: isFull ? 0 : size }
    } catch (error) {
      if (errorCode(error) === null) throw error
      this.close()
      return null
    }
  }

  close(): void {
    if (this.#file !== null) closeSync(this.#file.fd)
    this.#file = null
  }

  /** The size of the file now at the path. Closes the open one if it is no longer there. */
  #checkSize(): number {
    const found = statSync(this.#path, { bigint: true, throwIfNoEntry: false })
    if (found?.ino !== this.#file?.inode) this.close()
    return Number(found?.size ?? 0)
  }

  #open(): { readonly fd: number; readonly inode: bigint } {
    if (this.#file === null) {
      mkdirSync(dirname(this.#path), { recursive: true, mode: 0o700 })
      const fd = openSync(this.#path, 'a', 0o600)
      this.#file = { fd, inode: fstatSync(fd, { bigint: true }).ino }
    }
    return this.#file
  }

  #rotate(): void {
    this.close()
    for (let age = this.#bounds.filesKept - 1; age >= 0; age--) {
      const from = age === 0 ? this.#path : `${this.#path}.${age}`
      try {
        renameSync(from, `${this.#path}.${age + 1}`)
      } catch (error) {
        if (errorCode(error) !== 'ENOENT') throw error
      }
    }
  }
}

/** A longer line is split, so that memory stays bounded. */
const lineBytesMax = 65_536
const lineEnd = Buffer.from('\n')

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
    for (let end = rest.indexOf(lineEnd); end >= 0; end = rest.indexOf(lineEnd)) {
      parts.push(this.#prefix, rest.subarray(0, end + 1))
      rest = rest.subarray(end + 1)
    }
    if (parts.length > 0) this.#output(Buffer.concat(parts))
    this.#rest = rest
    if (rest.byteLength >= lineBytesMax) this.flush()
  }

  /** Ends an unfinished line. */
  flush(): void {
    if (this.#rest.byteLength > 0) this.write(lineEnd)
  }
}
