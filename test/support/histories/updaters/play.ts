/**
 * A random history of updaters that run briefly and are killed at any point. The rules use none of
 * the rollout code: an installation always starts, goes back only from a version that is bad, was
 * stopped or that its own faults have failed, and after the last fault reaches the release in
 * service.
 */
import { DAY, HOUR } from '../../../../lib/core/base/units.ts'
import { SeededRandom } from '../../../../lib/publisher/sim/random.ts'
import { withFixes } from '../../../../lib/core/rollout/plan/presets.ts'
import { withoutStages } from '../../../../lib/core/rollout/plan/immediate-plan.ts'
import { Audience } from './audience.ts'
import type { Quality, Version } from './hub.ts'
import type { Installation, RunFaults } from './installation.ts'

const qualities: readonly Quality[] = [
  'good',
  'good',
  'good',
  'errors',
  'throws at start',
  'throws after confirm',
  'dies after confirm',
  'exits after confirm'
]
/** A rollout that has to end first, the one that matters, and a few starts. */
const convergenceMs = 12 * DAY

export interface UpdaterResult {
  readonly violation: string | null
  readonly trace: readonly string[]
}

/** Above this seed, apps also call the updater's other methods. Lower seeds keep their histories. */
export const lastPlainSeed = 10_000

export async function playUpdaters(seed: number): Promise<UpdaterResult> {
  const size = 1 + Math.floor(new SeededRandom(seed).next() * 6)
  const audience = await Audience.create({ seed, size, isOpen: seed % 2 === 0 })
  const history = new UpdaterHistory(audience, seed > lastPlainSeed)
  try {
    await history.play()
    return { violation: null, trace: history.trace }
  } catch (error) {
    return { violation: error instanceof Error ? String(error.stack) : '', trace: history.trace }
  }
}

class UpdaterHistory {
  readonly trace: string[] = []
  readonly #audience: Audience
  /** An installation that was killed, or whose app has called `fail`, may blame any version. */
  readonly #wasKilled = new Set<Installation>()
  #hasFaults = true

  readonly #hasCalls: boolean

  constructor(audience: Audience, hasCalls: boolean) {
    this.#hasCalls = hasCalls
    this.#audience = audience
    audience.faultsOf = (installation) => this.#drawFaults(installation)
    audience.afterRun = (installation) => this.#checkRun(installation)
  }

  async play(): Promise<void> {
    const audience = this.#audience
    const { hub, installations, random } = audience
    for (let steps = 4 + Math.floor(random.next() * 8); steps > 0; steps--) {
      await audience.pass(random.next() * 36 * HOUR)
      await this.#step()
    }
    this.#log('faults stop')
    this.#hasFaults = false
    hub.isOnline = true
    for (const version of hub.versions)
      if (version.quality !== 'good' && !version.isAborted) await hub.abort(version)
    await audience.pass(4 * DAY)
    const stuck = installations.findIndex(({ runs }) => runs === undefined || runs.isAborted)
    if (stuck >= 0) throw new Error(`installation ${stuck} still runs an aborted version`)
    const last = await audience.release('good')
    const isDone = (): boolean => installations.every(({ runs }) => runs === last)
    await audience.pass(convergenceMs, isDone)
    if (!isDone()) throw new Error(`${last.label} has not reached all: ${hub.phaseOf(last)}`)
  }

  async #step(): Promise<void> {
    const audience = this.#audience
    const { hub, installations } = audience
    const newest = hub.versions.at(-1)!
    const isFirst = hub.versions.length === 1
    const quality = this.#pick(qualities)
    const steps: Readonly<Record<string, () => unknown>> = {
      [`release, ${quality}`]: () => audience.release(quality),
      [`release to all, ${quality}`]: async () => hub.widen(await audience.release(quality), 'all'),
      [`fix, ${quality}`]: () =>
        hub.release(quality, withFixes(audience.plan), { fixes: newest.id }),
      rollback: () => hub.release('good', withoutStages(audience.plan), { supersedes: newest.id }),
      abort: () => isFirst || newest.isAborted || hub.abort(newest),
      installer: () => this.#pick(installations).reinstall(this.#pick(hub.versions)),
      'seeder restarts': () => hub.boot(),
      'seeder stops or returns': () => (hub.isOnline = !hub.isOnline)
    }
    const [name, step] = this.#pick(Object.entries(steps))
    this.#log(name)
    await step()
  }

  #drawFaults(installation: Installation): RunFaults {
    const { random } = this.#audience
    const happens = (chance: number): boolean => this.#hasFaults && random.next() < chance
    // Early changes are the few that a start makes, and later ones belong to a check.
    const killAt = (): number => (happens(0.1) ? Math.floor(random.next() ** 2 * 50) : Infinity)
    installation.isOnline = !happens(0.1)
    installation.isFull = happens(0.05)
    const faults = { app: killAt(), check: killAt(), isHelp: happens(0.1) }
    if (faults.app < Infinity) this.#wasKilled.add(installation)
    if (!this.#hasCalls || !happens(0.3)) return faults
    const call = this.#pick(['check', 'check', 'apply', 'apply', 'fail'] as const)
    if (call === 'fail') this.#wasKilled.add(installation)
    return { ...faults, call }
  }

  #checkRun(installation: Installation): void {
    const { hub, installations } = this.#audience
    const [before, now] = [installation.started.at(-2), installation.runs]
    const { isOnline, isFull } = installation
    const notes = `${isOnline ? '' : ', offline'}${isFull ? ', full' : ''}`
    this.#log(`${installations.indexOf(installation)} runs ${now?.label}${notes}`)
    if (before === undefined || now === undefined) return
    if (hub.versions.indexOf(now) >= hub.versions.indexOf(before)) return
    if (!this.#mayLeave(installation, before))
      throw new Error(`it went back from ${before.label} to ${now.label} without a cause`)
  }

  #mayLeave(installation: Installation, version: Version): boolean {
    if (version.quality !== 'good' || version.isAborted || installation.isFull) return true
    // The kills of other members can halt a release.
    return (
      this.#wasKilled.has(installation) ||
      (this.#wasKilled.size > 0 && !this.#audience.hub.pool.isOpen)
    )
  }

  #pick<T>(items: readonly T[]): T {
    return items[Math.floor(this.#audience.random.next() * items.length)]!
  }

  #log(text: string): void {
    const hours = this.#audience.hub.clock.steadyMs() / HOUR
    this.trace.push(`${hours.toFixed(1).padStart(7)} h  ${text}`)
  }
}
