import { join } from 'node:path'
import { backoffMs } from '../../../core/base/backoff.ts'
import { isOtaError } from '../../../core/base/errors.ts'
import { noop } from '../../../core/base/noop.ts'
import { inBackground } from '../../../core/base/resource.ts'
import { sleep } from '../../../core/base/sleep.ts'
import { MINUTE } from '../../../core/base/units.ts'
import { defaultBackoff } from '../../../core/cutover/restart-backoff.ts'
import type { InstalledFiles } from './installed-files.ts'
import type { HomeContext } from '../spec/installation.ts'

/** Puts a verified copy of a release's tree at `into`. */
export type TreeSource = (release: string, into: string, signal: AbortSignal) => Promise<void>

interface TreeRepairDeps extends HomeContext {
  readonly files: InstalledFiles
  readonly source: TreeSource
  /** Whether the release is still installed, kept for a rollback or being installed. */
  readonly isNeeded: (release: string) => boolean
  readonly onRepaired: () => void
}

/** Checks installed trees, and repairs damaged ones as soon as a source has the release. */
export class TreeRepair {
  readonly #deps: TreeRepairDeps
  readonly #repairs = new Map<string, Promise<boolean>>()
  readonly #checkedMs = new Map<string, number>()
  #attempt = new AbortController()
  #paused: Promise<unknown> = Promise.resolve()
  #isClosed = false

  constructor(deps: TreeRepairDeps) {
    this.#deps = deps
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  /** Whether a needed release waits for its repair. */
  get isPending(): boolean {
    return [...this.#repairs.keys()].some(this.#deps.isNeeded)
  }

  /** Checks a release that is about to start. If it is not intact, its repair has begun. */
  async check(release: string): Promise<boolean> {
    const { disk, files, home } = this.#deps
    if (this.#repairs.has(release) || !(await files.isStartable(release))) {
      this.#begin(release)
      return false
    }
    const tree = home.tree(release)
    if ((await disk.stat(tree))?.mode !== 0o555)
      await files.restoreModes(release).catch(inBackground)
    return true
  }

  /** Checks and repairs a release that may be running, at most once a minute. */
  checkInBackground(release: string): void {
    const { clock, files } = this.#deps
    const isRecent = clock.steadyMs() - (this.#checkedMs.get(release) ?? -Infinity) < MINUTE
    if (isRecent || this.#repairs.has(release)) return
    this.#checkedMs.set(release, clock.steadyMs())
    const check = async (): Promise<void> => {
      if (!(await files.isComplete(release))) this.#begin(release)
    }
    check().catch(inBackground)
  }

  /** Waits for a repair. False if it was abandoned or takes longer than `limitMs`. */
  async wait(release: string, limitMs: number | null): Promise<boolean> {
    let cancel = noop
    const timeout = new Promise<boolean>((resolve) => {
      if (limitMs !== null) cancel = this.#deps.clock.after(limitMs, () => resolve(false))
    })
    return await Promise.race([this.#repairs.get(release) ?? true, timeout]).finally(cancel)
  }

  /** Interrupts downloads until an import ends, since they lock the cores that it writes. */
  pauseUntil(imported: Promise<unknown>): void {
    this.#paused = imported.catch(noop)
    this.#attempt.abort()
    this.#attempt = new AbortController()
  }

  close(): void {
    this.#isClosed = true
    this.#attempt.abort()
  }

  #begin(release: string): void {
    if (this.#repairs.has(release) || !this.#deps.isNeeded(release)) return
    this.#deps.log('tree-damaged', { release })
    const repair = this.#repair(release).finally(() => {
      this.#repairs.delete(release)
    })
    this.#repairs.set(release, repair)
  }

  async #repair(release: string): Promise<boolean> {
    const { log, isNeeded } = this.#deps
    for (let failures = 1; !this.#isClosed && isNeeded(release); failures++) {
      await this.#paused
      const { signal } = this.#attempt
      try {
        await this.#restore(release, signal)
        this.#deps.onRepaired()
        return true
      } catch (error) {
        if (signal.aborted) continue
        if (!isOtaError(error)) throw error
        log('tree-not-repaired', { release, code: error.code, message: error.message })
        await sleep(this.#deps.clock, backoffMs(failures, defaultBackoff), signal)
      }
    }
    return false
  }

  async #restore(release: string, signal: AbortSignal): Promise<void> {
    const { disk, home, log, source, files } = this.#deps
    const work = join(home.path, 'tmp', `repair-${release}`)
    const copy = join(work, 'tree')
    try {
      await source(release, copy, signal)
      const changed = await files.restore(release, copy)
      await files.restoreSettings(release)
      log('tree-repaired', { release, count: changed.length, path: changed[0] ?? null })
    } finally {
      await disk.remove(work)
    }
  }
}
