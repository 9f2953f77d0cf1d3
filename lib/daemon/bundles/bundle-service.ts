import { OtaError } from '../../core/base/errors.ts'
import type { ExportSummary } from '../../net/offline/export-bundle.ts'
import type { ImportSummary } from '../../net/offline/import-bundle.ts'
import type { MirrorSummary } from '../../net/offline/export-mirror.ts'
import type { BundleStorage } from '../../net/offline/bundle-storage.ts'
import { platform } from './home-storage.ts'
import { SerialQueue } from '../../core/base/queue.ts'

type Args = Readonly<Record<string, string>>

interface BundleServiceOptions {
  readonly channel: string
  /** Requests wait until the store and the network are open. */
  readonly opened: Promise<void>
  /** Called when an import begins. */
  readonly onImport: (done: Promise<unknown>) => void
  /** Called with the releases whose content was imported, so that downloads can stop waiting. */
  readonly onImported: (releases: readonly string[]) => Promise<void>
}

export type BundleService = ReturnType<typeof createBundleService>

/**
 * Runs bundle imports and exports inside the daemon, one at a time. They are rare, so the code is
 * loaded on demand.
 */
export function createBundleService(
  storage: BundleStorage,
  { channel, opened, onImport, onImported }: BundleServiceOptions
) {
  const queue = new SerialQueue()
  void queue.run(() => opened)
  return {
    async importBundle(args: Args): Promise<ImportSummary> {
      const file = requireAbsolute(args['file'])
      return await queue.run(async () => {
        const { importBundle } = await import('../../net/offline/import-bundle.ts')
        const options = { file, platform: args['all'] === 'true' ? null : platform }
        const importing = importBundle(storage, options)
        onImport(importing)
        const view = await importing
        await onImported(view.releases)
        return view
      })
    },

    async exportBundle(args: Args): Promise<ExportSummary | MirrorSummary> {
      const file = requireAbsolute(args['file'])
      return await queue.run(async () => {
        const bundle = await import('../../net/offline/export-bundle.ts')
        const release = bundle.selectExportRelease(storage, args['release'] ?? '', channel)
        if (args['mirror'] !== 'true')
          return await bundle.exportBundle(storage, { file, release, channel, platform })
        const { exportMirror, selectMirrorReleases } =
          await import('../../net/offline/export-mirror.ts')
        const request = { folder: file, release, channel }
        return await exportMirror(
          storage,
          selectMirrorReleases(storage.authority.trustState, request)
        )
      })
    }
  }
}

function requireAbsolute(path: string | undefined): string {
  if (path?.startsWith('/') === true) return path
  throw new OtaError('USAGE', 'the daemon requires an absolute path')
}
