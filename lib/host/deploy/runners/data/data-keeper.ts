import { isOtaError, orNull, attempt } from '../../../../core/base/errors.ts'
import { noop } from '../../../../core/base/noop.ts'
import { SerialQueue } from '../../../../core/base/queue.ts'
import { HOUR, MINUTE } from '../../../../core/base/units.ts'
import type { Pointer, ReleaseName } from '../../../../core/records/current-pointer.ts'
import type { Activation } from './activation.ts'
import { linkedRelease, setLink } from './data-link.ts'
import { readDataSpec, serviceSettingsOf } from './data-spec.ts'
import type { RunnerContext } from '../../runner/runner.ts'
import { unlessRefused } from '../../../launcher/client.ts'

/** No crash reveals damage to data, so its files are hashed regularly. */
const verifyEveryMs = 6 * HOUR

interface DataKeeperDeps extends RunnerContext {
  readonly activation: Activation
  /** Called before the link is pointed at another release, or removed. */
  readonly onMove: (release: ReleaseName | null) => void
}

/** Keeps the `data` link in step with the pointer, and the files behind it intact. */
export class DataKeeper {
  readonly #deps: DataKeeperDeps
  readonly #changes = new SerialQueue()
  #pinned: ReleaseName | null = null
  #verifiedMs = -Infinity
  #cancelTimer = noop
  #isClosed = false

  constructor(deps: DataKeeperDeps) {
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
    this.#pinned = null
    if ((await this.#link(pointer)) !== pointer.release) return
    this.#verifiedMs = clock.steadyMs()
    const spec = await readDataSpec(this.#deps, pointer.release)
    // The ports of a program that the data has replaced would accept clients and never answer, and
    // a service may need them at once.
    if (pointer.phase !== 'committed' && (spec === null || serviceSettingsOf(spec) === null)) return
    const view = await unlessRefused(launcher().view())
    for (const name of Object.keys(view?.listens ?? {})) launcher().notify('unlisten', { name })
  }

  /**
   * Links `release` until `unpin` or the next flip, even if the pointer names another: a first
   * install and a test of the previous version start without a flip. Returns the failure, or null.
   */
  async pin(release: ReleaseName): Promise<string | null> {
    this.#pinned = release
    return await this.#changes.run(async () => await this.#setLink(release, null))
  }

  unpin(release: ReleaseName): void {
    if (this.#pinned !== release) return
    this.#pinned = null
    this.#deps.enqueue(async () => await this.maintain())
  }

  /** The linked release can differ from the pointer's, and a withdrawn one's command can be due. */
  async releasesInUse(): Promise<readonly ReleaseName[]> {
    const releases = [await this.#linked(), await this.#deps.activation.unfinished()]
    return releases.filter((release) => release !== null)
  }

  close(): void {
    this.#isClosed = true
    this.#cancelTimer()
  }

  /** Returns the release that should be linked. A failure is retried by the timer. */
  async #link(pointer: Pointer | null): Promise<ReleaseName | null> {
    const { clock, activation, enqueue } = this.#deps
    return await this.#changes.run(async () => {
      // Without a pointer, only the link of a first install that did not succeed is removed.
      if (this.#isClosed || (pointer === null && (await activation.unfinished()) === null))
        return null
      const installed = pointer && (await this.#wanted(pointer))
      const release = this.#pinned ?? installed
      const isLinked = (await this.#setLink(release, pointer)) === null
      // Queued before the cutover's next command, which therefore waits for it.
      if (isLinked) enqueue(async () => await this.#afterLink())
      this.#cancelTimer()
      if ((isLinked && release === null) || this.#isClosed) return release
      this.#cancelTimer = clock.after(MINUTE, () => enqueue(async () => await this.maintain()))
      return release
    })
  }

  async #afterLink(): Promise<void> {
    const { activation } = this.#deps
    if (this.#pinned === null && (await activation.unfinished()) !== null) {
      await activation.afterLink(await this.#linked())
    }
  }

  /** Returns the failure, or null. */
  async #setLink(release: ReleaseName | null, pointer: Pointer | null): Promise<string | null> {
    const { disk, log, home, activation, onMove } = this.#deps
    if ((await this.#linked()) !== release) onMove(release)
    await activation.beforeLink(release, pointer)
    const error = await attempt(() => home.withReserve(() => setLink(disk, home.path, release)))
    if (!isOtaError(error)) return null
    log('data-not-linked', { release, message: error.message })
    return error.message
  }

  async #linked(): Promise<ReleaseName | null> {
    return await orNull(() => linkedRelease(this.#deps.disk, this.#deps.home.path))
  }

  /** Data stays readable while the program that replaces it is on trial. */
  async #wanted({ release, phase, prev }: Pointer): Promise<ReleaseName | null> {
    const linked = await this.#linked()
    for (const name of phase === 'trial' && prev !== null ? [release, prev.release] : [release]) {
      // The link also identifies data whose run spec is damaged.
      if (name === linked || (await readDataSpec(this.#deps, name)) !== null) return name
    }
    return null
  }
}
