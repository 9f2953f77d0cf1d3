import { OtaError } from '../../../base/errors.ts'
import type { ExportView } from './export.ts'
import type { ImportView } from './import.ts'
import type { MirrorView } from './mirror.ts'
import type { Shelf } from './ports.ts'
import { platform } from './shelf.ts'

type Args = Readonly<Record<string, string>>

export interface BundlesOptions {
  readonly channel: string
  /** Called with the releases whose content was imported, so that downloads can stop waiting. */
  readonly came: (releases: readonly string[]) => Promise<void>
}

/**
 * Runs bundle imports and exports inside the daemon, one at a time. They are rare, so the code is
 * loaded on demand.
 */
export class Bundles {
  readonly #storage: Shelf
  readonly #options: BundlesOptions
  #open: () => void = () => undefined
  #tail: Promise<unknown>

  constructor(storage: Shelf, options: BundlesOptions) {
    this.#storage = storage
    this.#options = options
    this.#tail = new Promise<void>((resolve) => {
      this.#open = resolve
    })
  }

  /** Starts processing queued requests. Call it once the store and the network are open. */
  open(): void {
    this.#open()
  }

  async take(args: Args): Promise<ImportView> {
    const file = requireAbsolute(args['file'])
    return await this.#enqueue(async () => {
      const { importBundle } = await import('./import.ts')
      const options = { file, platform: args['all'] === 'true' ? null : platform }
      const view = await importBundle(this.#storage, options)
      await this.#options.came(view.releases)
      return view
    })
  }

  async give(args: Args): Promise<ExportView | MirrorView> {
    const isMirror = args['mirror'] === 'true'
    const file = requireAbsolute(args['file'])
    return await this.#enqueue(async () => {
      const { exportBundle, wishedRelease } = await import('./export.ts')
      const release = wishedRelease(this.#storage.authority.believed, args['release'] ?? '')
      const { channel } = this.#options
      if (isMirror) {
        const { exportMirror, mirrorWish } = await import('./mirror.ts')
        const { believed } = this.#storage.authority
        const options = mirrorWish(believed, { folder: file, release, channel })
        return await exportMirror(this.#storage, options)
      }
      return await exportBundle(this.#storage, { file, release, channel, platform })
    })
  }

  async #enqueue<T>(task: () => Promise<T>): Promise<T> {
    const result = this.#tail.then(task)
    this.#tail = result.catch(() => undefined) // The caller receives the error.
    return await result
  }
}

function requireAbsolute(path: string | undefined): string {
  if (path?.startsWith('/') === true) return path
  throw new OtaError('USAGE', 'the daemon requires an absolute path')
}
