import type { Clock, Log } from '../../../core/base/ports.ts'
import { SerialQueue } from '../../../core/base/queue.ts'
import { inBackground } from '../../../core/base/resource.ts'
import { advanceFileTimes } from '../../system/file-times.ts'
import { isSystemError } from '../../system/system-errors.ts'
import type { Pointer } from '../../../core/records/current-pointer.ts'
import type { Home } from './home.ts'
import { orNull } from '../../../core/base/errors.ts'

export interface FileTimesDeps {
  readonly clock: Clock
  readonly log: Log
  readonly home: Pick<Home, 'pointer' | 'tree'>
}

/** How long a rollback waits for the new times. The rest of a large tree follows it. */
const maxWaitMs = 250

/** Makes the files in use newer than those of any release that browsers may have seen. */
export class FileTimes {
  readonly #deps: FileTimesDeps
  readonly #queue = new SerialQueue()
  readonly #closing = new AbortController()

  constructor(deps: FileTimesDeps) {
    this.#deps = deps
  }

  /** Also for an upgrade, which may link an old file, or have been unpacked before a rollback. */
  async beforeFlip(next: Pointer): Promise<void> {
    // The flip reports a pointer that cannot be read.
    const current = await orNull(() => this.#deps.home.pointer())
    if (current === null || current.release === next.release) return
    const done = this.#advance(next.release, current.release).catch(inBackground)
    if (current.prev?.release !== next.release) return
    await new Promise<void>((resolve) => {
      const cancel = this.#deps.clock.after(maxWaitMs, resolve)
      void done.then(resolve).finally(cancel)
    })
  }

  /** Behind a load balancer, a browser can have its copy from a node that tried the release. */
  async onWithdrawn(release: string): Promise<void> {
    const current = await orNull(() => this.#deps.home.pointer())
    if (current !== null && current.release !== release) await this.#advance(current.release, null)
  }

  async close(): Promise<void> {
    this.#closing.abort()
    await this.#queue.idle()
  }

  async #advance(release: string, replaced: string | null): Promise<void> {
    const { home, log } = this.#deps
    const before = replaced === null ? null : home.tree(replaced)
    await this.#queue.run(async () => {
      try {
        await advanceFileTimes(home.tree(release), before, this.#closing.signal)
      } catch (error) {
        if (!isSystemError(error)) throw error
        log('file-times-not-updated', { release, message: error.message })
      }
    })
  }
}
