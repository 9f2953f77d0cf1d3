/** Installations that start at their own times. */
import { noop } from '../../../../lib/core/base/noop.ts'
import { DAY, HOUR } from '../../../../lib/core/base/units.ts'
import type { Policy } from '../../../../lib/core/records/authority/policy.ts'
import { compilePlan } from '../../../../lib/core/rollout/plan/presets.ts'
import { SeededRandom } from '../../../../lib/publisher/sim/random.ts'
import { Hub, type Quality, type Version } from './hub.ts'
import { Installation, launchers, type RunFaults } from './installation.ts'

export interface AudienceOptions {
  readonly seed: number
  readonly size: number
  readonly isOpen: boolean
  /** By default they differ between installations. */
  readonly launcher?: (typeof launchers)[number] | undefined
}

export class Audience {
  readonly hub: Hub
  readonly random: SeededRandom
  readonly installations: readonly Installation[]
  /** Called before each run, and after it. */
  faultsOf: (installation: Installation) => RunFaults = () => ({})
  afterRun: (installation: Installation) => void = noop
  readonly #starts: { readonly installation: Installation; atMs: number; half: number }[]

  private constructor({ seed, size, isOpen, launcher }: AudienceOptions) {
    const hub = (this.hub = new Hub(isOpen))
    this.random = new SeededRandom(seed)
    this.installations = Array.from(
      { length: size },
      (_, i) => new Installation(hub, seed * 4_096 + i, i, launcher ?? launchers[i % 3]!)
    )
    this.#starts = this.installations.map((installation) => ({
      installation,
      half: 0,
      atMs: this.#timeIn(0)
    }))
  }

  /** Publishes the bundled version. */
  static async create(options: AudienceOptions): Promise<Audience> {
    const audience = new Audience(options)
    await audience.hub.boot()
    await audience.hub.release('good', compilePlan('auto', { nodes: 1 }))
    return audience
  }

  /** The default plan, as the publisher compiles it for this audience. */
  get plan(): Policy {
    return compilePlan('auto', { nodes: this.installations.length, isIntermittent: true })
  }

  async release(quality: Quality): Promise<Version> {
    return await this.hub.release(quality, this.plan)
  }

  /** The installations that have ever started a version. */
  reached(version: Version): number {
    return this.installations.filter(({ started }) => started.includes(version)).length
  }

  /** Stops early once `isDone` holds. */
  async pass(ms: number, isDone = (): boolean => false): Promise<void> {
    const { clock } = this.hub
    const endMs = clock.wallMs() + ms
    const advance = (toMs: number): void => {
      clock.after(Math.max(0, toMs - clock.wallMs()), noop)
      while (clock.step(toMs));
    }
    while (!isDone()) {
      const next = this.#starts.reduce((a, b) => (b.atMs < a.atMs ? b : a))
      advance(Math.min(next.atMs, endMs))
      if (next.atMs >= endMs) return
      next.atMs = this.#timeIn(++next.half)
      await next.installation.run(this.faultsOf(next.installation))
      this.afterRun(next.installation)
    }
  }

  /** A random time in the first or second half of a day, so that runs are 0 to 24 hours apart. */
  #timeIn(half: number): number {
    const epochMs = this.hub.clock.wallMs() - this.hub.clock.steadyMs()
    return epochMs + Math.floor((half + this.random.next()) * (DAY / 2))
  }
}

export interface Spread {
  /** The installations that had started the release within four days. */
  readonly reached: number
  /** When nine in ten had; null if they had not by then. */
  readonly hours: number | null
  readonly phase: string
}

/** Rolls out one release with default settings. */
export async function measureSpread(
  options: AudienceOptions & { readonly quality: Quality; readonly readings?: number }
): Promise<Spread> {
  const audience = await Audience.create(options)
  audience.hub.isShared = true
  for (const installation of audience.installations) installation.readings = options.readings ?? 20
  await audience.pass((1 + audience.random.next()) * 12 * HOUR)
  const version = await audience.release(options.quality)
  const { clock } = audience.hub
  const startMs = clock.wallMs()
  const isSpread = (): boolean => 10 * audience.reached(version) >= 9 * options.size
  // After a halt nobody downloads, and every download has been started a day later.
  await audience.pass(4 * DAY, () => isSpread() || audience.hub.phaseOf(version) === 'halted')
  if (audience.hub.phaseOf(version) === 'halted') await audience.pass(DAY)
  const hours = isSpread() ? Math.round((clock.wallMs() - startMs) / HOUR) : null
  return { reached: audience.reached(version), hours, phase: audience.hub.phaseOf(version) }
}
