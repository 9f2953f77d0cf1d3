import { isOtaError } from '../../core/base/errors.ts'
import type { Authority } from '../../core/authority/authority.ts'
import type { PublisherContext } from '../context.ts'
import type { OperationOptions } from '../operation.ts'
import { exportMirror } from '../../net/offline/export-mirror.ts'
import { servedReleases } from './release-cores.ts'
import { createExportDeps } from './export-deps.ts'
import type { PublisherPeer } from './publisher-peer.ts'

/** Keeps a mirror current, so that mirror-only nodes also receive brakes. */
export class MirrorUpdater {
  readonly #context: OperationOptions
  readonly #folder: string
  readonly #publisher: PublisherContext
  readonly #peer: PublisherPeer
  readonly #authority: Authority
  /** Stops watching for changes. */
  readonly close: () => void
  #isStale = true
  #lastError = ''

  constructor(
    context: OperationOptions,
    {
      folder,
      publisher,
      peer,
      authority
    }: {
      readonly folder: string
      readonly publisher: PublisherContext
      readonly peer: PublisherPeer
      readonly authority: Authority
    }
  ) {
    this.#context = context
    this.#folder = folder
    this.#publisher = publisher
    this.#peer = peer
    this.#authority = authority
    const markStale = (): void => void (this.#isStale = true)
    this.close = authority.onChange(markStale)
    peer.gossip?.onChange(markStale)
  }

  /** Exports pending changes. A failure is reported once and retried on the next call. */
  async update(): Promise<void> {
    if (!this.#isStale) return
    this.#isStale = false
    const served = servedReleases(this.#authority.trustState)
    const storage = createExportDeps(this.#publisher, this.#peer, this.#authority)
    const { signal, out } = this.#context
    const request = { folder: this.#folder, releases: served, kept: served, signal }
    try {
      await exportMirror(storage, request)
      this.#lastError = ''
    } catch (error) {
      if (!isOtaError(error)) throw error
      this.#isStale = true
      if (error.message !== this.#lastError)
        out.warn(`the mirror is not up to date: ${error.message}`)
      this.#lastError = error.message
    }
  }
}
