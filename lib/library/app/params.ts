import { readFileSync } from 'node:fs'

export type ParamValue = boolean | number | string | readonly ParamValue[]
/** All parameters of the app by name, as its `ota.json` declares them, defaults filled in. */
export type Params = Readonly<Record<string, ParamValue>>

/**
 * Applies new parameters. If it throws or rejects, the old values stay in effect and the node rolls
 * the release back.
 */
export type ParamsListener = (params: Params, before: Params) => unknown

/** Restarts a part of the app named in `parts` of `ota.json`. Throw to report failure. */
export type RestartListener = (part: string) => unknown

/** Holds the app's parameters and updates them atomically. */
export class Parameters {
  readonly #listeners: ParamsListener[] = []
  readonly #restartListeners: RestartListener[] = []
  #current: Params
  /** Serializes updates. */
  #queue: Promise<unknown> = Promise.resolve()

  /** `file` is the parameter file written by the node, if any. */
  constructor(file: string | null) {
    this.#current = file === null ? {} : read(file)
  }

  get current(): Params {
    return this.#current
  }

  onChange(listener: ParamsListener): void {
    this.#listeners.push(listener)
  }

  onRestart(listener: RestartListener): void {
    this.#restartListeners.push(listener)
  }

  /** Applies the parameters in `file`. Returns the reply: `ok` or `bad:REASON`. */
  async update(file: string): Promise<string> {
    return await this.#enqueue(async () => {
      const [before, next] = [this.#current, read(file)]
      const notified: ParamsListener[] = []
      try {
        for (const listener of this.#listeners) {
          notified.unshift(listener)
          await listener(next, before)
        }
        this.#current = next
      } catch (error) {
        // Revert the listeners that already accepted the new values.
        for (const listener of notified.slice(1)) await listener(before, next)
        throw error
      }
    })
  }

  /** Restarts the given parts. Returns the reply: `ok` or `bad:REASON`. */
  async restart(parts: readonly string[]): Promise<string> {
    return await this.#enqueue(async () => {
      if (this.#restartListeners.length === 0) throw new Error('no restart listener is registered')
      for (const part of parts) for (const listener of this.#restartListeners) await listener(part)
    })
  }

  async #enqueue(task: () => Promise<void>): Promise<string> {
    const result = this.#queue.then(task)
    this.#queue = result.catch(() => undefined)
    return await result.then(
      () => 'ok',
      (error: unknown) => `bad:${error instanceof Error ? error.message : String(error)}`
    )
  }
}

function read(file: string): Params {
  // The node validated every value before writing the file.
  return JSON.parse(readFileSync(file, 'utf8')) as Params
}
