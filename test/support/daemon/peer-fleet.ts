/**
 * Members that run the real analysis and the real protocol for tests by peers, in simulated time. Their
 * app and their network are models. They upgrade in the steps of a small plan.
 */
import { equal, toHex } from '../../../lib/core/base/bytes.ts'
import { noop } from '../../../lib/core/base/noop.ts'
import { sleep } from '../../../lib/core/base/sleep.ts'
import { HOUR, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { openMember } from '../../../lib/core/evidence/membership/pool-member.ts'
import type { PeerAnswer, PeerRequest } from '../../../lib/core/records/frames/peer-test.ts'
import type { AppMeasurement } from '../../../lib/core/records/measurement.ts'
import type { OtaJson } from '../../../lib/core/records/ota-json/types.ts'
import {
  hasPassed,
  isUndecided,
  type Analysis
} from '../../../lib/core/rollout/analysis/analysis.ts'
import { awaitsOldVersion, retryAtOnce } from '../../../lib/core/rollout/analysis/attribution.ts'
import {
  noMovements,
  type Movements
} from '../../../lib/core/rollout/analysis/checks/declared/usual-progress.ts'
import {
  abstains,
  type UnreadMetric
} from '../../../lib/core/rollout/analysis/checks/declared/checks.ts'
import {
  standstillBlock,
  worseReadingText
} from '../../../lib/core/rollout/analysis/checks/declared/text.ts'
import * as driver from '../../../lib/core/rollout/analysis/driver.ts'
import { emptySample } from '../../../lib/core/rollout/analysis/sample.ts'
import { stepOf, type OtherMember } from '../../../lib/core/rollout/analysis/turns.ts'
import { analysisView } from '../../../lib/core/rollout/analysis/view.ts'
import { analysisSettings } from '../../../lib/core/rollout/plan/analysis-settings.ts'
import { readPolicyFile } from '../../../lib/core/rollout/plan/read-policy-file.ts'
import { smallSteps, smallWidth } from '../../../lib/core/rollout/plan/small-steps.ts'
import type { Policy } from '../../../lib/core/records/authority/policy.ts'
import type { KeyPair } from '../../../lib/core/trust/keys.ts'
import { toZ32 } from '../../../lib/core/trust/z32.ts'
import { PeerChecks } from '../../../lib/daemon/node/peers/peer-checks.ts'
import type { PeerPort } from '../../../lib/daemon/node/peers/peer-port.ts'
import type { BrokenPeerTest, Unreached } from '../../../lib/host/deploy/health/peer-test-record.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'
import { DrivenClock } from '../clocks.ts'
import { defaultContext } from '../core/analysis.ts'
import { pairOf } from '../net/test-network.ts'
import { enrolment } from '../../../lib/core/evidence/reports/result.ts'

type Keys = Pick<OtaJson, 'metrics' | 'peerTest'>
type Deps = ConstructorParameters<typeof PeerChecks>[0]

const ids = [1, 2].map((byte) => new Uint8Array(32).fill(byte))
const [oldRelease = '', newRelease = ''] = ids.map((id) => toZ32(id))
const windowMs = 10 * SECOND
const idleWindowMs = 30 * SECOND
const historyMs = 14 * MINUTE

const noReadings = { durationMs: 0, count: 0, sum: 0, sumOfSquares: 0 }

export const peerTest: Keys = { peerTest: { address: ['a'], run: ['r'], timeoutMs: 30 * SECOND } }

export function metric(bad: 'down' | 'up' = 'down', intervalMs = windowMs): Keys {
  const read = [{ name: 'work', scale: 1, bad, gauge: { name: 'work', labels: [] } }]
  return { metrics: { listen: 'api', path: '/', intervalMs, read } }
}

export function counter(): Keys {
  const source = { counter: { name: 'work', labels: [] }, per: null }
  const read = [{ name: 'work', scale: 1, bad: 'down' as const, ...source }]
  return { metrics: { listen: 'api', path: '/', intervalMs: windowMs, read } }
}

/** Declares whether the readings are progress. */
export function withProgress(keys: Keys, progress: boolean | undefined): Keys {
  if (keys.metrics === undefined || progress === undefined) return keys
  return {
    ...keys,
    metrics: { ...keys.metrics, read: keys.metrics.read.map((one) => ({ ...one, progress })) }
  }
}

export interface World {
  readonly keys: Keys
  readonly newKeys?: Keys
  readonly members?: number
  readonly plan?: object
  readonly isOpen?: boolean
  readonly canRollBack?: boolean
  /** Each node takes the release as a planned switch. */
  readonly isOutageFix?: boolean
  readonly isHotfix?: boolean
  /** The usual time between the reading's rises, as a cluster's member sees it in single scrapes. */
  readonly scrapedGapMs?: number
  /** `ms` is the time since the rollout began. Null: the app does not offer the reading. */
  readonly reading?: (node: Member, ms: number) => number | null
  readonly passes?: (tester: Member, canary: Member, ms: number) => boolean
  /** How long a test takes to fail. */
  readonly failsAfterMs?: number
  /** Why the old or the new version gives no reading. */
  readonly unread?: (isNew: boolean) => readonly UnreadMetric[]
  readonly hasAddress?: (node: Member) => boolean
  /** Whether a request for this member is lost. */
  readonly isCutOff?: (node: Member) => boolean
  readonly declines?: readonly number[]
  readonly followers?: readonly number[]
  /** Further followers, which upgrade once the members have completed the rollout. */
  readonly lateFollowers?: number
  /** Nodes take their windows as seldom as a daemon does, and not after every reading. */
  readonly hasDaemonWindows?: boolean
  /** What a member tells others about its readings, in place of its record. */
  readonly claims?: (node: Member, record: Movements) => Movements
}

export class Member {
  readonly index: number
  readonly pair: KeyPair
  readonly store = { canary: driver.emptyCanary, save: async (): Promise<void> => {} }
  readonly record = {
    broken: null as BrokenPeerTest | null,
    setBroken: async (broken: BrokenPeerTest | null): Promise<void> =>
      void (this.record.broken = broken),
    unreached: null as Unreached | null,
    setUnreached: async (unreached: Unreached | null): Promise<void> =>
      void (this.record.unreached = unreached)
  }
  isNew = false
  /** The time since its app started. */
  uptimeMs = HOUR
  upgrades = 0
  enrolledMs: number | null = null
  testsRun = 0
  /** Whether any attempt had a measured pass, and what the node said at each rollback. */
  hasPassed = false
  readonly findings: string[] = []
  handle: (request: PeerRequest) => void = noop
  readonly #fleet: PeerFleet
  readonly #checks: PeerChecks
  #totals = { count: 0, sum: 0, sumOfSquares: 0 }
  #window = noReadings
  #step = { name: '', sinceMs: 0 }

  constructor(fleet: PeerFleet, index: number) {
    this.#fleet = fleet
    this.index = index
    this.pair = pairOf(`member ${index}`)
    const app = (): unknown => ({
      release: this.#running,
      series: this.#running,
      metrics: { work: this.#totals }
    })
    this.#checks = new PeerChecks({
      ...fleet.shared,
      port: this.#port(),
      options: { network: new Uint8Array(32), pair: this.pair },
      traffic: { read: async () => ({ apps: [app() as AppMeasurement], split: null }) },
      store: this.#claimedStore(),
      stops: { work: { usualGapOf: () => fleet.world.scrapedGapMs ?? Infinity } },
      settledRelease: () => (this.analysis && isUndecided(this.analysis) ? null : this.#running)
    })
  }

  get analysis(): Analysis | undefined {
    return this.store.canary.attempt?.analysis
  }

  /** What its status says of the reading. */
  get progress(): ReturnType<PeerChecks['progress']> {
    return this.#checks.progress(this.#running)
  }

  get rollbacks(): number {
    return this.findings.length
  }

  /** Whether it has a result, and does not block the rollout. */
  get hasSucceeded(): boolean {
    const { analysis } = this
    if (analysis === undefined || this.isWorse) return false
    return hasPassed(analysis) && standstillBlock(analysis) === null
  }

  /** Whether its status lists a worse reading. */
  get isWorse(): boolean {
    return this.analysis !== undefined && worseReadingText(this.analysis) !== null
  }

  /** What its status tells `reader`. */
  statusFor(reader: Member): OtherMember {
    const { name: step, sinceMs } = this.#step
    const isAhead = this.index < reader.index
    return { step, stepMs: this.#fleet.ms - sinceMs, ageMs: 0, runsRelease: this.isNew, isAhead }
  }

  /** Whether its success lets more than one further node upgrade. */
  get vouches(): boolean {
    return this.hasSucceeded && !abstains(this.analysis!)
  }

  get text(): string {
    return this.analysis ? analysisView(newRelease, this.analysis).text : ''
  }

  get #running(): string {
    return this.isNew ? newRelease : oldRelease
  }

  #port(): PeerPort {
    const fleet = this.#fleet
    const { keys, newKeys = keys, passes, hasAddress, declines, failsAfterMs = 0 } = fleet.world
    const exchange: PeerPort['exchange'] = {
      serveAs: (_, handle) => void (this.handle = handle),
      request: (request, receive) => fleet.send(request, receive),
      answer: (answer) => fleet.routes.get(toHex(answer.id))?.(answer)
    }
    const commands: PeerPort['commands'] = {
      record: this.record,
      declaredBy: async (release) => (release === newRelease ? newKeys : keys),
      address: async () => ({
        address: `peer.test:${this.index}`,
        failure: hasAddress?.(this) === false ? 'exited with code 1' : null
      }),
      test: async (_, address, signal) => {
        this.testsRun++
        const canary = fleet.members[Number(address.split(':')[1])]!
        if (passes?.(this, canary, fleet.ms) !== false) return { failure: null }
        if (failsAfterMs > 0) await sleep(fleet.shared.clock, failsAfterMs, signal)
        return signal.aborted ? null : { failure: 'exited with code 1' }
      }
    }
    return {
      random: fleet.random,
      commands,
      unread: (release) => fleet.world.unread?.(release === newRelease) ?? [],
      exchange: declines?.includes(this.index) ? null : exchange
    }
  }

  #claimedStore(): Deps['store'] {
    const { store } = this
    const { claims } = this.#fleet.world
    if (claims === undefined) return store
    const claimed = (): Movements => claims(this, store.canary.movements ?? noMovements)
    return {
      save: store.save,
      get canary() {
        return { ...store.canary, movements: claimed() }
      }
    }
  }

  measure(): void {
    const { world, ms, policy } = this.#fleet
    this.uptimeMs += windowMs
    const value = world.reading === undefined ? 100 : world.reading(this, ms)
    const [count, sum] = value === null ? [0, 0] : [1, value]
    const before = this.#window
    this.#totals = {
      count: this.#totals.count + count,
      sum: this.#totals.sum + sum,
      sumOfSquares: 0
    }
    this.#window = {
      durationMs: before.durationMs + windowMs,
      count: before.count + count,
      sum: before.sum + sum,
      sumOfSquares: before.sumOfSquares + sum ** 2
    }
    const { analysis } = this
    const dueMs =
      (analysis && driver.nextWindowMs(analysis, analysisSettings(policy))) ?? idleWindowMs
    if (world.hasDaemonWindows !== true || this.#window.durationMs >= dueMs) this.#takeWindow()
  }

  #takeWindow(): void {
    const { world, shared, policy, isCompleted, ms, widenedMs } = this.#fleet
    const { canRollBack = true, isOutageFix = false, isHotfix = false } = world
    const { durationMs, ...work } = this.#window
    this.#window = noReadings
    const metrics = new Map(work.count === 0 ? [] : [['work', work]])
    const window = {
      durationMs,
      samples: new Map([[this.#running, { ...emptySample, metrics }]]),
      context: {
        ...defaultContext,
        canRollBack,
        isCompleted,
        isOutageFix,
        isHotfix,
        widenAgeMs: ms - widenedMs,
        members: () => ({
          others: this.#fleet.members
            .filter((one) => one !== this && shared.pool.memberOf(one.pair.key) !== null)
            .map((one) => one.statusFor(this)),
          isOpenNetwork: world.isOpen === true
        })
      },
      ...this.#checks.takeWindow()
    }
    const { attempt } = (this.store.canary = driver.recordWindow(
      this.store.canary,
      window,
      shared.clock.wallMs()
    ))
    if (attempt !== null)
      this.#update(driver.observeTraffic(attempt, window, analysisSettings(policy)))
  }

  /** Asks the others as the first node of a rollout does. */
  async leavesFirstPlace(): Promise<boolean> {
    while (await this.#checks.checksTip(newRelease, oldRelease)) await this.#fleet.run(windowMs)
    return this.#checks.yieldedRelease !== null
  }

  overrule(): void {
    const { attempt } = this.store.canary
    if (attempt && awaitsOldVersion(attempt.analysis))
      this.#update({ ...attempt, analysis: retryAtOnce(attempt.analysis) })
  }

  leaveHaltedRelease(): void {
    if (this.isNew) this.uptimeMs = 0
    this.isNew = false
    this.#update(null)
  }

  /** Upgrades, rolls back or retries, once its turn has come. */
  async act(): Promise<void> {
    const { world, policy, members } = this.#fleet
    const state = this.analysis?.state ?? 'retrying'
    this.enrolledMs ??= this.#fleet.shared.clock.wallMs()
    if (state === 'regressed' && world.canRollBack !== false) this.findings.push(this.text)
    else if (
      state !== 'retrying' ||
      (await this.#checks.delaysUpgrade(newRelease, oldRelease, this.upgrades))
    )
      return
    else this.upgrades++
    this.#window = noReadings
    this.isNew = !this.isNew
    this.uptimeMs = 0
    const upgrade = { release: newRelease, previous: oldRelease, id: this.upgrades }
    const isFirstStage = !members.some((one) => one.vouches && one.analysis?.state === 'passed')
    const isFirstNode = members
      .slice(0, this.index)
      .every((one) => one.hasSucceeded && !one.vouches)
    const installation = {
      running: this.#running,
      upgrade: this.isNew ? { ...upgrade, settings: analysisSettings(policy) } : null,
      declaration: await this.#checks.declaration(upgrade),
      precedent: () => ({ isFirstStage, isFirstNode }),
      context: () => defaultContext
    }
    this.#update(driver.followInstallation(this.store.canary, installation))
  }

  #update(attempt: driver.Attempt | null): void {
    this.store.canary = { ...this.store.canary, attempt }
    this.hasPassed ||= attempt?.analysis.state === 'passed'
    const { policy, ms } = this.#fleet
    const name = (attempt && stepOf(attempt.analysis, analysisSettings(policy), true)) ?? ''
    if (name !== this.#step.name) this.#step = { name, sinceMs: ms }
    this.#checks.follow(attempt)
  }
}

export class PeerFleet {
  readonly world: World
  readonly random: SeededRandom
  readonly policy: Policy
  readonly members: readonly Member[]
  readonly shared: Pick<Deps, 'clock' | 'log' | 'onChange' | 'pool' | 'authority'>
  readonly routes = new Map<string, (answer: PeerAnswer) => void>()
  readonly requests: PeerRequest[] = []
  /** The time since the rollout began. */
  ms = -historyMs
  isCompleted = false
  widenedMs = -Infinity
  readonly #clock = new DrivenClock()
  #admitted = 0

  constructor(world: World, seed = 1) {
    const { members: nodes = 4, isOpen = false, lateFollowers = 0 } = world
    const late = Array.from({ length: lateFollowers }, (_, index) => nodes + index)
    const followers = [...(world.followers ?? []), ...late]
    this.world = world
    this.random = new SeededRandom(seed)
    this.policy = readPolicyFile(world.plan ?? {}, { nodes }).policy
    const releases = ids.map((id, seq) => ({
      id,
      body: { channel: 'stable', epoch: 1, seq, policy: this.policy }
    }))
    const pool = {
      isOpen,
      memberOf: (key: Uint8Array) =>
        followers.some((index) => equal(this.members[index]!.pair.key, key)) ? null : openMember,
      census: () => ({ nodes }),
      aggregate: () => ({ measured: 0 }),
      reporters: () =>
        this.members.flatMap(({ pair: { key }, enrolledMs: receivedMs }) =>
          receivedMs === null ? [] : { key, receivedMs, arm: 'canary', result: enrolment }
        )
    }
    const known = { pool, authority: { trustState: { releases } } } as unknown as Deps
    this.shared = { ...known, clock: this.#clock, log: noop, onChange: noop }
    this.members = Array.from(
      { length: nodes + lateFollowers },
      (_, index) => new Member(this, index)
    )
  }

  get canary(): Member {
    return this.members[0]!
  }

  get upgraded(): number {
    return this.members.filter(({ upgrades }) => upgrades > 0).length
  }

  get rollbacks(): number {
    return this.members.reduce((sum, { rollbacks }) => sum + rollbacks, 0)
  }

  send(request: PeerRequest, receive: (answer: PeerAnswer) => void): void {
    this.requests.push(request)
    this.routes.set(toHex(request.id), receive)
    for (const member of this.members) {
      const isAsked = request.to === null || equal(request.to.node, member.pair.key)
      if (isAsked && this.world.isCutOff?.(member) !== true) member.handle(request)
    }
  }

  async run(forMs: number): Promise<void> {
    for (const endMs = this.ms + forMs; this.ms < endMs; this.ms += windowMs) {
      for (const member of this.members) member.measure()
      for (const member of this.members.slice(0, this.#admitted)) await member.act()
      // Lets the answers arrive before any wait for them ends.
      if (this.#admitted > 0) this.#clock.after(0, noop)
      await this.#clock.drive(windowMs)
    }
  }

  widen(): void {
    this.widenedMs = this.ms
    for (const member of this.members) member.overrule()
  }

  /** Every node returns to the old version. */
  halt(): void {
    this.#admitted = 0
    for (const member of this.members) member.leaveHaltedRelease()
  }

  /**
   * Admits a node whenever a place is free, as the queue of a small plan does, and none while a node
   * blocks the rollout. It can be called again after `untilMs`.
   */
  async rollOutInQueue(untilMs = 6 * HOUR): Promise<'completed' | 'halted' | 'stuck'> {
    const { members, policy } = this
    await this.run(-this.ms)
    for (; this.ms < untilMs; await this.run(windowMs)) {
      if (members.some(({ analysis }) => analysis?.state === 'failed')) return 'halted'
      const good = members.filter(({ hasSucceeded }) => hasSucceeded)
      this.isCompleted = good.length === members.length
      if (this.isCompleted) return 'completed'
      if (members.some((one) => !one.hasSucceeded && one.analysis?.declared?.standstill)) continue
      const vouching = good.filter(({ vouches }) => vouches)
      const measured = vouching.filter(({ analysis }) => analysis?.state === 'passed').length
      const width = smallWidth(policy, { good: vouching.length, measured })
      // Nodes take their turns one after another.
      if (this.#admitted < Math.min(members.length, good.length + width)) this.#admitted++
    }
    return 'stuck'
  }

  /** Stops early after `steps` steps of the plan. */
  async rollOut(steps = Infinity): Promise<'completed' | 'halted' | 'stuck'> {
    await this.run(historyMs)
    for (const width of smallSteps(this.policy, { isMeasured: true }).slice(0, steps)) {
      const admitted = this.members.slice(0, (this.#admitted += width))
      while (!admitted.every(({ hasSucceeded }) => hasSucceeded)) {
        if (admitted.some(({ analysis }) => analysis?.state === 'failed')) return 'halted'
        if (this.ms > 6 * HOUR) return 'stuck'
        await this.run(windowMs)
      }
    }
    this.isCompleted = steps === Infinity
    if (this.isCompleted) this.#admitted = this.members.length
    return 'completed'
  }
}
