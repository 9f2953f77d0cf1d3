import { closeSync, fstatSync, mkdirSync, openSync, renameSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { errorCode } from '../../base/errors.ts'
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
    const added = bytes.subarray(-tailBytes)
    const joined = new Uint8Array(this.#bytes.length + added.length)
    joined.set(this.#bytes)
    joined.set(added, this.#bytes.length)
    this.#bytes = joined.subarray(-tailBytes)
  }
}

export interface OutputBounds {
  readonly fileBytesMax: number
  /** Older files beside the one in use. */
  readonly filesKept: number
}

/**
 * Writes app output to the rotating `log/NAME.log`. A disk error loses output but never stops the
 * app.
 */
export class OutputLog {
  readonly #path: string
  readonly #bounds: OutputBounds
  #file: number | null = null
  #bytes = 0

  constructor(folder: string, name: string, bounds: OutputBounds = { fileBytesMax, filesKept }) {
    this.#path = join(folder, `${name}.log`)
    this.#bounds = bounds
    bestEffort(() => mkdirSync(folder, { recursive: true, mode: 0o700 }))
  }

  write(bytes: Uint8Array): void {
    try {
      if (this.#file === null) this.#open()
      if (this.#bytes > 0 && this.#bytes + bytes.byteLength > this.#bounds.fileBytesMax) {
        this.#rotate()
      }
      // Keep the end of a chunk that exceeds a whole file.
      const kept = bytes.subarray(Math.max(0, bytes.byteLength - this.#bounds.fileBytesMax))
      if (this.#file !== null) this.#bytes += writeSync(this.#file, kept)
    } catch (error) {
      if (errorCode(error) === null) throw error
      this.close()
    }
  }

  close(): void {
    if (this.#file !== null) closeSync(this.#file)
    this.#file = null
  }

  #open(): void {
    this.#file = openSync(this.#path, 'a', 0o600)
    this.#bytes = fstatSync(this.#file).size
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
    this.#open()
  }
}
