import { isOtaError } from '../../../base/errors.ts'
import type { Authority } from '../../../authority/authority.ts'
import type { Desk } from '../../../publish/desk.ts'
import type { OperationOptions } from '../../../publish/operation.ts'
import { exportMirror } from '../../node/bundle/mirror.ts'
import { servedReleases } from './cores.ts'
import { shelfOf } from './shelf.ts'
import type { Station } from './station.ts'

/** Keeps a mirror current, so that mirror-only nodes also receive brakes. */
export class KeptMirror {
  readonly #context: OperationOptions
  readonly #folder: string
  readonly #publisher: Desk
  readonly #peer: Station
  readonly #authority: Authority
  #isStale = true
  #lastError = ''

  constructor(
    context: OperationOptions,
    {
      folder,
      desk: publisher,
      station: peer,
      authority
    }: {
      readonly folder: string
      readonly desk: Desk
      readonly station: Station
      readonly authority: Authority
    }
  ) {
    this.#context = context
    this.#folder = folder
    this.#publisher = publisher
    this.#peer = peer
    this.#authority = authority
    const change = (): void => void (this.#isStale = true)
    // No need to unsubscribe: both last as long as the command.
    authority.onChange(change)
    peer.wire?.onChange(change)
  }

  /** Exports pending changes. A failure is reported once and retried on the next call. */
  async look(): Promise<void> {
    if (!this.#isStale) return
    this.#isStale = false
    const served = servedReleases(this.#authority.believed)
    const shelf = shelfOf(this.#publisher, this.#peer, this.#authority)
    const { signal, out } = this.#context
    const request = { folder: this.#folder, releases: served, kept: served, signal }
    try {
      await exportMirror(shelf, request)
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
