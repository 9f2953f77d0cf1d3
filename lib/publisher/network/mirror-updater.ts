import { isOtaError, attempt } from '../../core/base/errors.ts'
import type { OperationOptions } from '../operation.ts'
import { exportMirror } from '../../net/offline/export-mirror.ts'
import { servedReleases } from './release-cores.ts'
import { createExportDeps } from './export-deps.ts'
import type { Closable } from '../../core/base/resource.ts'
import type { PeerSession } from './peer-session.ts'

export interface MirrorUpdater extends Closable {
  /** Exports pending changes. A failure is reported once and retried on the next call. */
  update(): Promise<void>
}

/** Keeps a mirror current, so that mirror-only nodes also receive brakes. */
export function createMirrorUpdater(
  { signal, out }: OperationOptions,
  { publisher, peer, authority }: Pick<PeerSession, 'publisher' | 'peer' | 'authority'>,
  folder: string
): MirrorUpdater {
  let isStale = true
  let lastError = ''
  const markStale = (): void => void (isStale = true)
  peer.gossip?.onChange(markStale)
  return {
    close: authority.onChange(markStale),
    async update() {
      if (!isStale) return
      isStale = false
      const releases = servedReleases(authority.trustState)
      const storage = createExportDeps(publisher, peer, authority)
      const result = await attempt(() =>
        exportMirror(storage, { folder, releases, kept: releases, signal })
      )
      const error = isOtaError(result) ? result.message : ''
      if (error !== '') markStale()
      if (error !== '' && error !== lastError) out.warn(`the mirror is not up to date: ${error}`)
      lastError = error
    }
  }
}
