/**
 * A random history of updaters that run briefly and are killed at any point. The rules use none of
 * the rollout code: an installation always starts, goes back only from a version that is bad, was
 * stopped, that its own faults have failed or whose installer was replaced, and after the last fault reaches the release in
 * service. It never starts a release whose requirement it lacks, and no start waits after a quit.
 * Second starts, runs as root and pauses fail no good release. A pause has no traffic, except
 * at the start after a crash, and a skipped release starts only if it is required.
 */
import { cached } from '../../../../lib/core/base/memoize.ts'
import { DAY, HOUR } from '../../../../lib/core/base/units.ts'
import { isLowerVersion } from '../../../../lib/core/base/version-order.ts'
import { SeededRandom } from '../../../../lib/publisher/sim/random.ts'
import { withFixes } from '../../../../lib/core/rollout/plan/presets.ts'
import { withoutStages } from '../../../../lib/core/rollout/plan/immediate-plan.ts'
import { Audience } from './audience.ts'
import type { Quality, Version } from './hub.ts'
import { Installation, secondEnds, type RunFaults } from './installation.ts'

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

/** Above this seed, users quit and releases have requirements. Half of these histories have no kills. */
export const lastSeedWithoutQuits = 20_000

/** Above this seed, the only faults are the releases', the network's and the users' own acts. */
export const lastSeedWithoutActs = 30_000

export async function playUpdaters(seed: number): Promise<UpdaterResult> {
  const size = 1 + Math.floor(new SeededRandom(seed).next() * 6)
  const audience = await Audience.create({ seed, size, isOpen: seed % 2 === 0 })
  const history = new UpdaterHistory(audience, seed)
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

  /** The versions whose starts were interrupted before `confirm`, once for each start. */
  readonly #interrupted = new Map<Installation, readonly Version[]>()
  /** The installations whose last run a signal has ended, on a disk with room. */
  readonly #hasQuit = new Set<Installation>()
  /** The versions that an installation has run from a download, and not from its installer. */
  readonly #downloaded = new Map<Installation, Set<Version>>()
  #faults: RunFaults = {}

  readonly #hasCalls: boolean
  readonly #hasQuits: boolean
  readonly #hasKills: boolean
  readonly #hasActs: boolean
  /** A rollback makes an update required, and so may a version that has to be left. */
  #hasRolledBack = false

  constructor(audience: Audience, seed: number) {
    this.#hasCalls = seed > lastPlainSeed
    this.#hasActs = seed > lastSeedWithoutActs
    this.#hasQuits = seed > lastSeedWithoutQuits && !this.#hasActs
    this.#hasKills = !this.#hasActs && (!this.#hasQuits || seed % 4 < 2)
    this.#audience = audience
    audience.faultsOf = (installation) => (this.#faults = this.#drawFaults(installation))
    audience.afterRun = (installation) => this.#checkRun(installation)
  }

  async play(): Promise<void> {
    const audience = this.#audience
    const { hub, installations, random } = audience
    for (let steps = 4 + Math.floor(random.next() * 8); steps > 0; steps--) {
      await audience.pass(random.next() * 36 * HOUR)
      await this.#step()
    }
    if (this.#hasActs) await this.#checkFailures()
    else if (!this.#hasKills) await this.#failCompletedRelease()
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

  /** A good release fails once on an installation, which must still end up with it. */
  async #failCompletedRelease(): Promise<void> {
    const audience = this.#audience
    const { hub, installations } = audience
    const unlucky = new Installation(hub, 4_095, installations.length, false)
    this.#hasFaults = false
    hub.isOnline = true
    const fields = { supersedes: hub.versions.at(-1)!.id }
    const version = await hub.release('good', withoutStages(audience.plan), fields)
    await audience.pass(convergenceMs, () => hub.phaseOf(version) === 'completed')
    for (let runs = 0; runs < 12; runs++) {
      const hasFailed = unlucky.started.includes(version)
      await unlucky.run(hasFailed || runs === 0 ? {} : { call: 'fail' })
      await audience.pass(HOUR)
    }
    if (unlucky.runs !== version) throw new Error(`${version.label} was not tried again`)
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
      'seeder stops or returns': () => (hub.isOnline = !hub.isOnline),
      ...(this.#hasQuits && {
        'needs an installer': () => this.#releaseWith({ installer: newest.label }),
        'needs a runtime': () => this.#releaseWith({ node: '>=99' }),
        resume: () => isFirst || newest.isAborted || hub.resume(newest)
      })
    }
    const [name, step] = this.#pick(Object.entries(steps))
    this.#log(name)
    this.#hasRolledBack ||= name === 'rollback'
    await step()
    if (this.#hasActs) await this.#checkFailures()
  }

  async #checkFailures(): Promise<void> {
    for (const installation of this.#audience.installations) {
      const good = (await installation.failed()).find(({ quality }) => quality === 'good')
      if (good !== undefined) throw new Error(`the good ${good.label} has failed`)
    }
  }

  #drawActs({ pausedAt }: Installation): RunFaults {
    if (!this.#hasFaults) return { choice: pausedAt === null ? 'unskip' : 'resume' }
    const happens = (chance: number): boolean => this.#audience.random.next() < chance
    const seconds = Array.from({ length: this.#pick([0, 0, 1, 3]) }, () => this.#pick(secondEnds))
    const choices = ['pause', 'resume', 'resume', 'skip', 'skip', 'unskip'] as const
    const choice = happens(0.4) ? this.#pick(choices) : undefined
    const losesRace = happens(0.3)
      ? this.#pick(['crash', 'error', 'close', 'fail'] as const)
      : undefined
    return { seconds, choice, losesRace, isHelp: happens(0.1), isAfterRoot: happens(0.2) }
  }

  #checkChoices(installation: Installation): void {
    const { traffic, skipped, started, installers, lastRun } = installation
    const hasCrashed = !['good', 'errors', undefined].includes(started.at(-2)?.quality)
    if (installation.pausedAt !== null && lastRun.hasWaited && hasCrashed)
      installation.pausedAt = traffic
    const { pausedAt } = installation
    if (pausedAt !== null && traffic > pausedAt)
      throw new Error('it used the network during a pause')
    const [before, now] = [started.at(-2), started.at(-1)]
    if (now === undefined || now === before || !skipped.has(now.label)) return
    const mustLeave = before !== undefined && (before.quality !== 'good' || before.isAborted)
    if (!this.#hasRolledBack && !mustLeave && !installers.includes(now.label))
      throw new Error(`it started ${now.label}, which its user has skipped`)
  }

  async #releaseWith(requires: Version['requires']): Promise<void> {
    const { hub, plan, random } = this.#audience
    const version = await hub.release('good', plan, { requires, isUnstated: random.next() < 0.5 })
    if (random.next() < 0.5) await hub.widen(version, 'all')
  }

  #drawFaults(installation: Installation): RunFaults {
    const { random } = this.#audience
    const happens = (chance: number): boolean => this.#hasFaults && random.next() < chance
    // Early changes are the few that a start makes, and later ones belong to a check.
    const killAt = (): number =>
      this.#hasKills && happens(0.1) ? Math.floor(random.next() ** 2 * 50) : Infinity
    installation.isOnline = !happens(0.1)
    if (this.#hasActs) return this.#drawActs(installation)
    installation.isFull = happens(0.05)
    const faults = { app: killAt(), check: killAt(), isHelp: happens(0.1) }
    if (faults.app < Infinity) this.#wasKilled.add(installation)
    if (this.#hasQuits && happens(0.5)) {
      const isEarly = happens(0.5)
      const by = this.#pick([
        'signal',
        'signal',
        'handler',
        isEarly ? 'shutdown' : 'signal'
      ] as const)
      return { ...faults, quit: { isEarly, by } }
    }
    if (!this.#hasCalls || !this.#hasKills || !happens(0.3)) return faults
    const call = this.#pick(['check', 'check', 'apply', 'apply', 'fail'] as const)
    if (call === 'fail') this.#wasKilled.add(installation)
    return { ...faults, call }
  }

  #checkRun(installation: Installation): void {
    const { hub, installations } = this.#audience
    const [before, now] = [installation.started.at(-2), installation.runs]
    const { isOnline, isFull } = installation
    const notes = `${isOnline ? '' : ', offline'}${isFull ? ', full' : ''}`
    const bundled = `bundled ${installation.installers.at(-1)}`
    this.#log(`${installations.indexOf(installation)} runs ${now?.label}, ${bundled}${notes}`)
    if (this.#hasActs) this.#log(`  ${JSON.stringify(this.#faults)}`)
    this.#checkStart(installation)
    this.#checkChoices(installation)
    if (now === undefined) return
    const downloaded = cached(this.#downloaded, installation, () => new Set<Version>())
    if (now.label !== installation.installers.at(-1)) downloaded.add(now)
    if (before === undefined) return
    // The files of a bundled version go with its installer.
    if (!downloaded.has(before) && before.label !== installation.installers.at(-1)) return
    if (hub.versions.indexOf(now) >= hub.versions.indexOf(before)) return
    if (!this.#mayLeave(installation, before))
      throw new Error(`it went back from ${before.label} to ${now.label} without a cause`)
  }

  #checkStart(installation: Installation): void {
    const { runs, installers, lastRun, isFull } = installation
    if (lastRun.hasWaited && this.#hasQuit.has(installation))
      throw new Error('it waited for the network after a quit')
    this.#hasQuit[lastRun.hasQuit && !isFull ? 'add' : 'delete'](installation)
    if (runs === undefined) return
    const { quit, isHelp } = this.#faults
    if (quit?.isEarly === true && isHelp !== true)
      this.#interrupted.set(installation, [...(this.#interrupted.get(installation) ?? []), runs])
    const { node, installer: least } = runs.requires
    // An older installer does not remove what was installed.
    const isTooOld = least !== undefined && installers.every((had) => isLowerVersion(had, least))
    if ((node !== undefined || isTooOld) && !installers.includes(runs.label))
      throw new Error(`it started ${runs.label}, whose requirement it lacks`)
  }

  #mayLeave(installation: Installation, version: Version): boolean {
    const isWornOut = (one: Installation): boolean =>
      (this.#interrupted.get(one) ?? []).filter((other) => other === version).length >= 3
    const { hub, installations } = this.#audience
    if (isWornOut(installation) || (!hub.pool.isOpen && installations.some(isWornOut))) return true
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
