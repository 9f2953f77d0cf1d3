import { open, readFile, rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import type { Log } from '../../../base/ports.ts'
import { SerialQueue } from '../../../base/queue.ts'
import type { SpawnOrder } from '../config.ts'
import type { Request } from '../asked/orders.ts'
import { readPointer } from '../own/papers.ts'
import { isSystemError } from '../../failure.ts'
import type { Ending } from '../slot.ts'
import { decodeAppFile, encodeAppFile } from './app-file.ts'

/** A daemon that took no control by then is not waited for any more. */
const patienceMs = 60_000
/** Daemons in a row that ended before they took control. */
const missedMax = 3

/** An app as a daemon had it kept alive: all that a start of it needs. */
export interface KeptApp {
  readonly order: SpawnOrder
  /** What was asked of the addresses, as it was asked. */
  readonly listens: readonly Request[]
  readonly ending: Ending
}

export interface StandInParts {
  readonly home: string
  readonly log: Log
  readonly start: (app: KeptApp) => Promise<void>
}

/**
 * Starts the app where no daemon comes to do it: after a restart of the machine with a damaged key
 * or a daemon that cannot run, what ran before runs again. Only what `current` names as committed,
 * and only as long as no daemon of this launcher took control; what comes later takes it over.
 */
export class StandIn {
  readonly #at: StandInParts
  readonly #path: string
  readonly #listens = new Map<string, Request>()
  #isOver = false
  #missed = 0
  #timer: NodeJS.Timeout | null = null
  #written = ''
  readonly #queue = new SerialQueue()

  constructor(parts: StandInParts) {
    this.#at = parts
    this.#path = join(parts.home, 'run', 'app.json')
  }

  /** A daemon is being started: it has a minute to take control. */
  wait(): void {
    this.#timer = setTimeout(() => void this.start(), patienceMs).unref()
  }

  /** A daemon ended by itself. */
  missed(): void {
    this.#missed++
    if (this.#missed >= missedMax) void this.start()
  }

  /** A daemon took control, or the launcher ends. */
  over(): void {
    this.#isOver = true
    if (this.#timer !== null) clearTimeout(this.#timer)
  }

  /** Starts the app, once; false: there is none, or a daemon leads. */
  async start(): Promise<boolean> {
    if (this.#isOver) return false
    this.over()
    const { home, log, start } = this.#at
    const app = await this.#kept()
    const pointer = readPointer(home)
    const isNamed = pointer?.release === app?.order.release && pointer?.gen === app?.order.gen
    if (app === null || pointer?.phase !== 'committed' || !isNamed) return false
    log('no-daemon', { release: app.order.release, text: 'the launcher starts the app by itself' })
    await start(app)
    return true
  }

  listens(name: string, asked: Request): void {
    this.#listens.set(name, asked)
  }

  unlistens(name: string): void {
    this.#listens.delete(name)
  }

  /** This is what is kept alive from now on. Nobody waits for the disk. */
  note(order: SpawnOrder, ending: Ending): void {
    // Who waited for its turn once is started to serve.
    const run = { ...order, ...(order.pass && { pass: { ...order.pass, mode: 'live' as const } }) }
    const text = encodeAppFile({ order: run, listens: [...this.#listens.values()], ending })
    if (text === this.#written) return
    this.#written = text
    this.#write(async () => await replace(this.#path, text))
  }

  /** It is ended for good where `current` still names it: nobody but a daemon starts it again. */
  ended(release: string): void {
    const pointer = readPointer(this.#at.home)
    if (pointer?.phase !== 'committed' || pointer.release !== release) return
    this.#written = ''
    this.#write(async () => await rm(this.#path, { force: true }))
  }

  #write(deed: () => Promise<void>): void {
    this.#queue.run(deed).catch((error: unknown) => {
      // Without it a daemon has to come, as ever.
      if (!isSystemError(error)) throw error
    })
  }

  async #kept(): Promise<KeptApp | null> {
    const text = await readFile(this.#path, 'utf8').catch(() => null)
    if (text === null) return null
    try {
      return decodeAppFile(text)
    } catch (error) {
      // Cut off by a power cut, or written by another version: as good as none.
      if (error instanceof Error) return null
      throw error
    }
  }
}

async function replace(path: string, text: string): Promise<void> {
  const file = await open(`${path}.tmp`, 'w', 0o600)
  try {
    await file.writeFile(text)
    await file.sync()
  } finally {
    await file.close()
  }
  await rename(`${path}.tmp`, path)
}
