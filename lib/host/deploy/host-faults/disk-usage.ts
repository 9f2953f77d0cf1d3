import { isOtaError } from '../../../core/base/errors.ts'
import { diskMarginBytes } from '../../../core/base/limits.ts'
import type { Clock } from '../../../core/base/ports.ts'
import { HOUR } from '../../../core/base/units.ts'
import { isSystemError } from '../../system/system-errors.ts'
import { freeDiskBytes } from '../state/disk-guard.ts'
import { measureState } from '../home/walk.ts'
import type { AppPaths } from '../home/home.ts'

/** After this long, growth is ordinary use rather than a defect. */
const validMs = HOUR

interface Usage {
  readonly freeBytes: number
  readonly usedBytes: number
}

/** Tells a release that fills the disk from one that meets a full disk. */
export class DiskUsage {
  readonly #clock: Clock
  #start: { paths: AppPaths; atMs: number; usage: Promise<Usage | null> } | null = null

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Call when a release starts on trial. Restarts keep the first measurement. */
  onStart(paths: AppPaths): void {
    if (this.#usageAtStart(paths) !== null) return
    this.#start = { paths, atMs: this.#clock.steadyMs(), usage: measure(paths) }
  }

  /** Whether the app's folders have taken most of the space that was free at its start. */
  async hasFilledDisk(paths: AppPaths): Promise<boolean> {
    const before = await this.#usageAtStart(paths)
    const now = before === null ? null : await measure(paths)
    if (before === null || now === null) return false
    return now.usedBytes - before.usedBytes > Math.max(before.freeBytes, diskMarginBytes) / 2
  }

  #usageAtStart({ tree, state }: AppPaths): Promise<Usage | null> | null {
    const start = this.#start
    if (start?.paths.tree !== tree || start.paths.state !== state) return null
    return this.#clock.steadyMs() - start.atMs < validMs ? start.usage : null
  }
}

async function measure({ state, tmp }: AppPaths): Promise<Usage | null> {
  try {
    const freeBytes = await freeDiskBytes(state)
    const [first, second] = await Promise.all([measureState(state), measureState(tmp)])
    return { freeBytes, usedBytes: first.bytes + second.bytes }
  } catch (error) {
    if (isOtaError(error) || isSystemError(error)) return null
    throw error
  }
}
