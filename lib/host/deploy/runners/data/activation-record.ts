import { dirname, join } from 'node:path'
import { fromText, toText } from '../../../../core/base/bytes.ts'
import { isOtaError } from '../../../../core/base/errors.ts'
import { SerialQueue } from '../../../../core/base/queue.ts'
import * as json from '../../../../core/records/json-format.ts'
import type { RunnerContext } from '../../runner/runner.ts'

export interface Activation {
  /** The release whose command began last. */
  readonly release: string
  /** The command has succeeded, and the link has not moved since. */
  readonly isDone: boolean
}

const format = json.object<Activation & { readonly v: 1 }>({
  v: ['v', json.oneOf(1)],
  release: ['release', json.string],
  isDone: ['done', json.boolean]
})

/**
 * Remembers in `daemon/activation.json` what the service has loaded, so that a new daemon can tell
 * whether the command is still due. Losing the file only repeats the command.
 */
export class ActivationRecord {
  readonly #deps: Pick<RunnerContext, 'disk' | 'log'>
  readonly #path: string
  readonly #writes = new SerialQueue()
  #loading: Promise<void> | null = null
  #value: Activation | null = null

  constructor(deps: Pick<RunnerContext, 'disk' | 'home' | 'log'>) {
    this.#deps = deps
    this.#path = join(deps.home.path, 'daemon', 'activation.json')
  }

  async read(): Promise<Activation | null> {
    await (this.#loading ??= this.#load())
    return this.#value
  }

  /** Call `read` first. A full or failing disk must not keep a rollback from running. */
  async write(value: Activation | null): Promise<void> {
    const { disk } = this.#deps
    const store = async (): Promise<void> => {
      if (value === null) return await disk.remove(this.#path)
      await disk.makeFolder(dirname(this.#path), 0o700)
      await disk.writeDurable(this.#path, fromText(json.stringify(format, { v: 1, ...value })))
    }
    this.#value = value
    await this.#writes.run(async () => {
      // An outdated record could skip a command.
      if (!(await this.#attempt(store))) await this.#attempt(() => disk.remove(this.#path))
    })
  }

  async #load(): Promise<void> {
    await this.#attempt(async () => {
      const bytes = await this.#deps.disk.read(this.#path)
      if (bytes !== null) this.#value = json.parse(format, toText(bytes), `"${this.#path}"`)
    })
  }

  async #attempt(action: () => Promise<void>): Promise<boolean> {
    try {
      await action()
      return true
    } catch (error) {
      if (!isOtaError(error)) throw error
      this.#deps.log('activation-not-recorded', { message: error.message })
      return false
    }
  }
}
