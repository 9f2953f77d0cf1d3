import ReadyResource from 'ready-resource'
import safetyCatch from 'safety-catch'

export interface Closable {
  close(): unknown
}

/**
 * A ready-resource that closes everything registered with `own`, in reverse order. This also works
 * if `start` throws midway (when ready-resource would skip `_close`), if it was never opened, or if
 * it is closed twice.
 */
export abstract class Resource extends ReadyResource {
  readonly #owned: Closable[] = []

  /** Opens the resource. Register everything that needs closing with `own`. */
  protected abstract start(): Promise<void>

  /** Registers `child` to be closed with this resource, and returns it. */
  protected own<T extends Closable>(child: T): T {
    this.#owned.push(child)
    return child
  }

  override async _open(): Promise<void> {
    try {
      await this.start()
    } catch (error) {
      // Report the open error rather than any cleanup error.
      await this.#closeOwned().catch(inBackground)
      throw error
    }
  }

  override async _close(): Promise<void> {
    await this.#closeOwned()
  }

  async #closeOwned(): Promise<void> {
    let firstError: unknown = null
    for (let child = this.#owned.pop(); child !== undefined; child = this.#owned.pop()) {
      try {
        await child.close()
      } catch (error) {
        firstError ??= error
      }
    }
    if (firstError !== null) throw firstError
  }
}

/** Rejection handler for background promises: ignores operational errors, crashes on bugs. */
export const inBackground: (error: unknown) => void = safetyCatch
