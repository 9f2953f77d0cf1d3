import { orNull } from '../../core/base/errors.ts'
import { SECOND } from '../../core/base/units.ts'
import type { CutoverState } from '../../core/cutover/state.ts'
import type { NodePause } from '../../core/records/node-pace.ts'
import { competeForPort } from './spec/addresses.ts'
import type { HomeContext } from './spec/installation.ts'
import { readRunSpec } from './spec/runspec.ts'
import type { WriteMonitor } from './state/write-monitor.ts'
import type { TrafficPause } from './supervisor/traffic-pause.ts'

interface PauseForecastDeps extends HomeContext {
  readonly state: () => CutoverState
  readonly writes: Pick<WriteMonitor, 'applyTo'>
  readonly pauses: TrafficPause
}

/** A status is made at each event of the node, and looking at the app's files takes time. */
const keptMs = 10 * SECOND

/** Tells the signers what the last upgrade has cost the app's clients, and what the next one will. */
export class PauseForecast {
  readonly #deps: PauseForecastDeps
  #found: { release: string; atMs: number; stopsFirst: boolean | null } | null = null

  constructor(deps: PauseForecastDeps) {
    this.#deps = deps
  }

  /** Undefined unless an app with clients is installed. */
  async read(): Promise<NodePause | undefined> {
    const { clock, state, pauses } = this.#deps
    const { pointer, op } = state()
    if (pointer === null) return undefined
    const { release } = pointer
    const isFresh = this.#found?.release === release && clock.steadyMs() - this.#found.atMs < keptMs
    if (!isFresh && op?.state !== 'cutover' && op?.state !== 'back') {
      const stopsFirst = await orNull(() => this.#stopsFirst(release))
      this.#found = { release, atMs: clock.steadyMs(), stopsFirst }
    }
    const stopsFirst = this.#found?.stopsFirst ?? null
    const { expectedMs, last } = pauses
    return stopsFirst === null ? undefined : { stopsFirst, expectedMs, last }
  }

  async #stopsFirst(release: string): Promise<boolean | null> {
    const { disk, home, writes } = this.#deps
    const spec = await readRunSpec(disk, home.runSpec(release))
    if (spec.listen.length === 0 || spec.argv.length === 0) return null
    // The stored spec has the verdict of its own upgrade, when the app's files may not have existed yet.
    const next = spec.watchesWrites === true ? { ...spec, handover: 'overlap' as const } : spec
    return competeForPort(spec, spec) || (await writes.applyTo(next)).handover === 'exclusive'
  }
}
