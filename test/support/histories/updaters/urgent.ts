/**
 * A random history of a hotfix or a rollback. Some users stay online and never restart, some restart when
 * they are told to, and others run the app twice a day. The rules use none of the rollout code:
 *
 * - Few users start a hotfix that crashes, however many there are.
 * - An active user waits for a good hotfix at most a minute for each user who does not restart, and a
 *   minute for a rollback.
 * - A start after `update` runs that release, unless it has failed. No start waits for peers.
 * - Once a failure is reported, nobody who is online starts the release for the first time.
 * - A user without an invite starts no hotfix before a tester has run it.
 */
import { toHex } from '../../../../lib/core/base/bytes.ts'
import { noop } from '../../../../lib/core/base/noop.ts'
import { DAY, HOUR, MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { withTesters } from '../../../../lib/core/records/authority/pace-extension.ts'
import type { Policy } from '../../../../lib/core/records/authority/policy.ts'
import { asHotfix, withoutStages } from '../../../../lib/core/rollout/plan/immediate-plan.ts'
import { compilePlan } from '../../../../lib/core/rollout/plan/presets.ts'
import { AppUpdater } from '../../../../lib/library/updater/updater.ts'
import { SeededRandom } from '../../../../lib/publisher/sim/random.ts'
import { MemoryDisk } from '../../core/memory-disk.ts'
import { Audience } from './audience.ts'
import { Hub, type Quality, type Version } from './hub.ts'
import { SimulatedProcess, type Machine } from './machine.ts'

const crashes = ['throws at start', 'throws after confirm', 'exits after confirm'] as const
/** From an `update` or a crash until an active user has the app running again. */
const reactionMs = 3 * SECOND

/** The guide's first launcher, in an app that stays open. */
export class OnlineUser implements Machine {
  readonly disk = new MemoryDisk()
  readonly isOnline = true
  readonly isFull = false
  readonly hub: Hub
  readonly random: SeededRandom
  readonly started: Version[] = []
  readonly offers: string[] = []
  readonly violations: string[] = []
  updater!: AppUpdater
  /** It restarts on `update`. Every user starts the app again after a crash. */
  isActive = false
  /** Every version exits with an error, as when the database is down. */
  hasOutage = false
  readonly #enrolment: object

  constructor(hub: Hub, seed: number, slot: number | null) {
    this.hub = hub
    this.random = new SeededRandom(seed)
    this.#enrolment = hub.invite === undefined || slot === null ? {} : { invite: hub.invite, slot }
  }

  get runs(): Version | undefined {
    return this.started.at(-1)
  }

  async start(promised?: string): Promise<void> {
    const process = new SimulatedProcess(this)
    const again = (label?: string): void =>
      void this.hub.clock.after(reactionMs, () => void this.start(label))
    const updater: AppUpdater = new AppUpdater(process.io, process.store, {
      network: this.hub.join,
      folder: '/simulated/updates',
      bundled: '/simulated/app',
      version: '1.0.1',
      log: noop,
      relaunch() {
        process.exit('ok')
        again(updater.next?.label)
      },
      ...this.#enrolment
    })
    const sinceMs = this.hub.clock.steadyMs()
    await updater.open()
    this.updater = updater
    const version = this.hub.versions.find(({ label }) => label === updater.current.label)!
    if (promised !== undefined && promised !== version.label)
      this.violations.push(`it was offered ${promised}, and started ${version.label}`)
    if (this.hub.clock.steadyMs() > sinceMs && this.runs?.quality === 'good' && !this.hasOutage)
      this.violations.push('a start has waited for peers')
    this.started.push(version)
    updater.url('main.mjs')
    const { quality } = version
    if (quality !== 'throws at start') await updater.confirm()
    if (quality !== 'good' || this.hasOutage) {
      process.exit(quality.startsWith('throws') ? 'crash' : 'error', 1)
      return again()
    }
    updater.on('update', ({ version: { label } }) => {
      this.offers.push(label)
      if (this.isActive) process.io.clock.after(SECOND, () => void updater.restart())
    })
  }
}

export class OnlineUsers {
  readonly hub: Hub
  readonly members: readonly OnlineUser[]
  readonly followers: readonly OnlineUser[]

  private constructor(seed: number, isOpen: boolean, size: number, followers: number) {
    const hub = (this.hub = new Hub(isOpen))
    hub.isShared = hub.pushesReports = true
    const users = (length: number, from: number): OnlineUser[] =>
      Array.from(
        { length },
        (_, i) => new OnlineUser(hub, seed * 4_096 + from + i, from === 0 ? i : null)
      )
    this.members = users(size, 0)
    this.followers = users(isOpen ? 0 : followers, size)
  }

  static async create(options: {
    seed: number
    isOpen: boolean
    size: number
    followers?: number
  }) {
    const users = new OnlineUsers(
      options.seed,
      options.isOpen,
      options.size,
      options.followers ?? 0
    )
    await users.hub.boot()
    await users.hub.release('good', compilePlan('auto', { nodes: 1 }))
    for (const user of users.all) await user.start()
    await users.pass(10 * SECOND)
    return users
  }

  get all(): readonly OnlineUser[] {
    return [...this.members, ...this.followers]
  }

  /** The default plan, as the publisher compiles it. */
  get plan(): Policy {
    const plan = compilePlan('auto', { nodes: this.members.length, isIntermittent: true })
    return { ...plan, ext: withTesters(plan.ext) }
  }

  starters(version: Version): readonly OnlineUser[] {
    return this.all.filter(({ started }) => started.includes(version))
  }

  hasFailure({ id }: Version): boolean {
    const kinds = this.hub.pool.reporters(toHex(id)).map(({ result }) => result.kind)
    return kinds.some((kind) => ['failed', 'retrying', 'doubt'].includes(kind))
  }

  /** Stops early once `isDone` holds, and returns whether it does. */
  async pass(ms: number, isDone = (): boolean => false): Promise<boolean> {
    const { clock } = this.hub
    const endMs = clock.wallMs() + ms
    clock.after(ms, noop)
    do await new Promise(setImmediate)
    while (!isDone() && clock.step(endMs))
    return isDone()
  }
}

function ensure(holds: boolean, violation: string): void {
  if (!holds) throw new Error(violation)
}

/** The seed selects the audience, the network and the releases. Returns the violation, or null. */
export async function playUrgent(seed: number): Promise<string | null> {
  const random = new SeededRandom(seed)
  const below = (limit: number): number => Math.floor(random.next() * limit)
  const quality = seed % 4 < 2 ? 'good' : crashes[below(crashes.length)]!
  const options = { seed, isOpen: below(2) === 0, quality } as const
  try {
    if (seed % 2 === 0) await playOnline({ ...options, size: 2 + below(8), below })
    else await playVisitors({ ...options, size: 6 + below(15) })
    return null
  } catch (error) {
    return `${JSON.stringify(options)}: ${error instanceof Error ? error.stack : ''}`
  }
}

interface Setting {
  readonly seed: number
  readonly isOpen: boolean
  readonly size: number
  readonly quality: Quality
}

async function playOnline(setting: Setting & { below: (limit: number) => number }): Promise<void> {
  const { size, quality, below } = setting
  const users = await OnlineUsers.create({ ...setting, followers: below(3) })
  const { hub, members, followers } = users
  const idle = below(size)
  const active = [...members.slice(idle), ...followers]
  for (const user of active) user.isActive = true
  // Programs behave differently in their first two minutes.
  await users.pass(below(2) * 2 * MINUTE)
  const fix = await hub.release(quality, asHotfix(users.plan))
  const isTried = await users.pass((idle + 0.5) * MINUTE, () => users.starters(fix).length > 0)
  ensure(isTried, `nobody has started the hotfix, with ${idle} of ${size} users away`)
  ensure(members.includes(users.starters(fix)[0]!), 'a user went before the testers')
  if (quality === 'good') {
    const isFixed = await users.pass(MINUTE, () => active.every(({ runs }) => runs === fix))
    ensure(isFixed, 'an active user still waits a minute after the first start')
    await playRollback(users, active, fix)
  } else {
    ensure(await users.pass(2 * MINUTE, () => users.hasFailure(fix)), 'no failure is reported')
    await users.pass(5 * SECOND)
    const before = users.starters(fix).length
    ensure(before <= 2, `${before} users have started the hotfix before its failure was known`)
    for (const { updater } of members.slice(0, idle)) void updater.restart()
    await users.pass(3 * MINUTE)
    ensure(users.starters(fix).length === before, 'a user has started a hotfix that had failed')
  }
  for (const { violations } of users.all) ensure(violations.length === 0, violations.join('; '))
}

async function playRollback(users: OnlineUsers, active: readonly OnlineUser[], bad: Version) {
  const { hub } = users
  const fields = { supersedes: bad.id, copyOf: hub.versions[0]! }
  const back = await hub.release('good', withoutStages(users.plan), fields)
  const isBack = await users.pass(MINUTE, () => active.every(({ runs }) => runs === back))
  ensure(isBack, 'an active user still waits a minute after the rollback')
  const waiting = users.all.filter(({ updater }) => updater.next?.label === bad.label)
  ensure(waiting.length === 0, 'a next start would run the release that was rolled back')
}

async function playVisitors({ quality, ...setting }: Setting): Promise<void> {
  const audience = await Audience.create(setting)
  const { hub, installations } = audience
  hub.isShared = true
  await audience.pass(12 * HOUR + audience.random.next() * 12 * HOUR)
  const fix = await hub.release(quality, asHotfix(audience.plan))
  const isFixed = (): boolean => installations.every(({ runs }) => runs === fix)
  // An offer, its start and the pass take a run each. The others then need a check and a start.
  await audience.pass(3 * DAY, isFixed)
  const reached = audience.reached(fix)
  if (quality === 'good') ensure(isFixed(), `only ${reached} of ${setting.size} have the hotfix`)
  else ensure(reached >= 1 && reached <= 5, `${reached} of ${setting.size} have started the hotfix`)
}
