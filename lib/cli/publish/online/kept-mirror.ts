import { isOtaError } from '../../../base/errors.ts'
import type { Authority } from '../../../authority/authority.ts'
import type { Desk } from '../../../publish/desk.ts'
import type { OperationOptions } from '../../../publish/operation.ts'
import { exportMirror } from '../../node/bundle/mirror.ts'
import { servedReleases } from './cores.ts'
import { shelfOf } from './shelf.ts'
import type { Station } from './station.ts'

/**
 * A mirror that is as new as what this home knows: whoever has nothing else than a mirror hears of
 * a brake by it.
 */
export class KeptMirror {
  readonly #context: OperationOptions
  readonly #folder: string
  readonly #desk: Desk
  readonly #station: Station
  readonly #authority: Authority
  #isOld = true
  #fault = ''

  constructor(
    context: OperationOptions,
    {
      folder,
      desk,
      station,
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
    this.#desk = desk
    this.#station = station
    this.#authority = authority
    const change = (): void => void (this.#isOld = true)
    // Both end with the station, and the command with them.
    authority.onChange(change)
    station.wire?.onChange(change)
  }

  /** Writes what is new, if anything is. A disk that is full is told once, and tried again. */
  async look(): Promise<void> {
    if (!this.#isOld) return
    this.#isOld = false
    const served = servedReleases(this.#authority.believed)
    const shelf = shelfOf(this.#desk, this.#station, this.#authority)
    const { signal, out } = this.#context
    const wish = { folder: this.#folder, releases: served, kept: served, signal }
    try {
      await exportMirror(shelf, wish)
      this.#fault = ''
    } catch (error) {
      if (!isOtaError(error)) throw error
      this.#isOld = true
      if (error.message !== this.#fault) out.warn(`the mirror is not up to date: ${error.message}`)
      this.#fault = error.message
    }
  }
}
