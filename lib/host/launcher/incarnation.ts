import { constants, fsyncSync, writeSync, existsSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { bestEffort } from '../system/system-errors.ts'
import { readOrNull, withFileSync, syncPathSync } from '../system/files.ts'

const digits = 16

/**
 * A fencing token for app processes. The counter in the file `inc` is raised durably before each
 * start or activation. An app with an older number must stay secondary, so two processes never
 * write at once. The file is overwritten in place, which also works on a full disk.
 */
export class Incarnation {
  readonly #path: string
  #last: number
  #reserved: number | null = null

  constructor(home: string) {
    this.#path = join(home, 'inc')
    this.#last = read(this.#path)
  }

  get last(): number {
    return this.#last
  }

  /** The next number, durable on return unless the disk is unwritable. */
  raise(): number {
    const next = this.#reserved ?? this.#write(this.#last + 1)
    this.#reserved = null
    this.#last = next
    return next
  }

  /** Persists the next number in advance, so that `raise` needs no disk access. */
  reserve(): void {
    this.#reserved ??= this.#write(this.#last + 1)
  }

  #write(next: number): number {
    // A read-only disk must not block a start. Numbers still rise within this launcher, and the
    // next one stops leftover processes first.
    bestEffort(() => writeDurable(this.#path, String(next).padStart(digits, '0') + '\n'))
    return next
  }
}

function writeDurable(path: string, text: string): void {
  const isNew = !existsSync(path)
  withFileSync(path, constants.O_WRONLY | constants.O_CREAT, (file) => {
    writeSync(file, text, 0)
    fsyncSync(file)
  })
  if (isNew) syncPathSync(dirname(path))
}

function read(path: string): number {
  if (statSync(path, { throwIfNoEntry: false }) === undefined) return 0
  const text = readOrNull(path)?.toString() ?? ''
  // A damaged file must not cause reuse; the current time exceeds every earlier number.
  return /^\d{16}\n$/.test(text) ? Number(text) : Date.now()
}
