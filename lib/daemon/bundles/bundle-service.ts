import { OtaError } from '../../core/base/errors.ts'
import type { ExportSummary } from '../../net/offline/export-bundle.ts'
import type { ImportSummary } from '../../net/offline/import-bundle.ts'
import type { MirrorSummary } from '../../net/offline/export-mirror.ts'
import type { BundleStorage } from '../../net/offline/bundle-storage.ts'
import { platform } from './home-storage.ts'

type Args = Readonly<Record<string, string>>

export interface BundleServiceOptions {
  readonly channel: string
  /** Called when an import begins. */
  readonly onImport?: (done: Promise<unknown>) => void
  /** Called with the releases whose content was imported, so that downloads can stop waiting. */
  readonly onImported: (releases: readonly string[]) => Promise<void>
}

/**
 * Runs bundle imports and exports inside the daemon, one at a time. They are rare, so the code is
 * loaded on demand.
 */
export class BundleService {
  readonly #storage: BundleStorage
  readonly #options: BundleServiceOptions
  #open: () => void = () => undefined
  #tail: Promise<unknown>

  constructor(storage: BundleStorage, options: BundleServiceOptions) {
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

  async importBundle(args: Args): Promise<ImportSummary> {
    const file = requireAbsolute(args['file'])
    return await this.#enqueue(async () => {
      const { importBundle } = await import('../../net/offline/import-bundle.ts')
      const options = { file, platform: args['all'] === 'true' ? null : platform }
      const importing = importBundle(this.#storage, options)
      this.#options.onImport?.(importing)
      const view = await importing
      await this.#options.onImported(view.releases)
      return view
    })
  }

  async exportBundle(args: Args): Promise<ExportSummary | MirrorSummary> {
    const isMirror = args['mirror'] === 'true'
    const file = requireAbsolute(args['file'])
    return await this.#enqueue(async () => {
      const { exportBundle, selectExportRelease } =
        await import('../../net/offline/export-bundle.ts')
      const release = selectExportRelease(this.#storage.authority.trustState, args['release'] ?? '')
      const { channel } = this.#options
      if (isMirror) {
        const { exportMirror, selectMirrorReleases } =
          await import('../../net/offline/export-mirror.ts')
        const { trustState } = this.#storage.authority
        const options = selectMirrorReleases(trustState, { folder: file, release, channel })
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
