import { isOtaError } from '../../../base/errors.ts'
import { noop } from '../../../base/noop.ts'
import { HOUR, MINUTE } from '../../../base/units.ts'
import type { Pointer, ReleaseName } from '../../../records/current-pointer.ts'
import { LauncherRefusal } from '../../../host/launcher/launcher-client.ts'
import { linkedRelease, setLink } from './data-link.ts'
import { isInstalledData } from './data-spec.ts'
import type { RunnerContext } from '../../runner/runner.ts'

/** No crash reveals damage to data, so its files are hashed regularly. */
const verifyEveryMs = 6 * HOUR

/** Keeps the `data` link in step with the pointer, and the files behind it intact. */
export class DataKeeper {
  readonly #deps: RunnerContext
  #verifiedMs = -Infinity
  #cancelTimer = noop
  #isClosed = false

  constructor(deps: RunnerContext) {
    this.#deps = deps
  }

  /** Restores the link and checks the files, now and for as long as there is a link. */
  async maintain(): Promise<void> {
    const { clock, home, checkTree } = this.#deps
    const release = await this.#link(await home.pointer())
    if (release === null || clock.steadyMs() - this.#verifiedMs < verifyEveryMs) return
    this.#verifiedMs = clock.steadyMs()
    checkTree(release)
  }

  /** Call once `pointer` is on disk. */
  async onFlipped(pointer: Pointer): Promise<void> {
    const { clock, launcher } = this.#deps
    if ((await this.#link(pointer)) !== pointer.release) return
    this.#verifiedMs = clock.steadyMs()
    if (pointer.phase !== 'committed') return
    // The ports of a program that the data has replaced would accept clients and never answer.
    try {
      const { listens } = await launcher().view()
      for (const name of Object.keys(listens)) launcher().notify('unlisten', { name })
    } catch (error) {
      if (!(error instanceof LauncherRefusal) && !isOtaError(error, 'TIMEOUT')) throw error
    }
  }

  /** The linked release, which differs from the pointer's while the link cannot be written. */
  async releasesInUse(): Promise<readonly ReleaseName[]> {
    const linked = await this.#linked()
    return linked === null ? [] : [linked]
  }

  close(): void {
    this.#isClosed = true
    this.#cancelTimer()
  }

  /** Returns the release that should be linked. A failure is retried by the timer. */
  async #link(pointer: Pointer | null): Promise<ReleaseName | null> {
    const { clock, disk, log, home, enqueue } = this.#deps
    if (pointer === null) return null
    const release = await this.#wanted(pointer)
    let isSettled = release === null
    try {
      await setLink(disk, home.path, release).catch(async (error: unknown) => {
        if (!isOtaError(error, 'NO_SPACE')) throw error
        await home.freeReserve()
        await setLink(disk, home.path, release)
      })
    } catch (error) {
      if (!isOtaError(error)) throw error
      log('data-not-linked', { release, message: error.message })
      isSettled = false
    }
    this.#cancelTimer()
    if (isSettled || this.#isClosed) return release
    this.#cancelTimer = clock.after(MINUTE, () => enqueue(async () => await this.maintain()))
    return release
  }

  async #linked(): Promise<ReleaseName | null> {
    try {
      return await linkedRelease(this.#deps.disk, this.#deps.home.path)
    } catch (error) {
      if (isOtaError(error)) return null
      throw error
    }
  }

  /** Data stays readable while the program that replaces it is on trial. */
  async #wanted({ release, phase, prev }: Pointer): Promise<ReleaseName | null> {
    const linked = await this.#linked()
    for (const name of phase === 'trial' && prev !== null ? [release, prev.release] : [release]) {
      // The link also identifies data whose run spec is damaged.
      if (name === linked || (await isInstalledData(this.#deps, name))) return name
    }
    return null
  }
}
