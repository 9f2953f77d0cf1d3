/**
 * Tracks what the health check of a cluster's member (node) does not show: whether its `progress` readings,
 * metrics such as a block height, keep rising, and whether its app crashes together with those of other
 * members. The node includes this work state in each answer to its cluster (group).
 */
import { toHex } from '../../../core/base/bytes.ts'
import { DAY, MINUTE, SECOND } from '../../../core/base/units.ts'
import { followsBoot } from '../../../core/cutover/failure-blame.ts'
import { mainProcessState } from '../../../core/cutover/guard/app-state.ts'
import { runsOutageFix } from '../../../core/cutover/guard/member-failure.ts'
import {
  idleRank,
  judgeWork,
  noPace,
  usualGapMs,
  withScrape,
  type Pace,
  type Work
} from '../../../core/cutover/guard/progress.ts'
import type { CutoverState } from '../../../core/cutover/state.ts'
import { versionHealth } from '../../../core/cutover/version-health.ts'
import type { WorkState } from '../../../core/records/frames/group.ts'
import * as json from '../../../core/records/json-format.ts'
import type { ProgressReading } from '../../../core/records/measurement.ts'
import type { NodeFaults } from '../../../core/records/node-faults.ts'
import { fromZ32 } from '../../../core/trust/z32.ts'
import type { NodeDeps, NodePorts } from '../dependencies.ts'
import type { EventPublisher } from '../event-publisher.ts'
import type { PersistedState } from '../persisted-state.ts'
import type { GroupPort, StopLimit } from './group-port.ts'

const times = {
  /** Between requests to the group. It must be below `progressTimes.risingMs`, or rises of others are missed. */
  askWhileLateMs: 10 * SECOND,
  askWhileCrashedMs: 2 * SECOND,
  /** A crash of another member explains refused connections for this long. */
  sharedCrashMs: 10 * MINUTE,
  /** Crashes count against a release for this long after its upgrade. */
  youngReleaseMs: DAY,
  /** They stay listed for this long, unless the node leaves the release. */
  listedMs: 7 * DAY
}

/** The key of a journal note, so that a restart of the daemon forgets neither a stall nor shared crashes. */
const noteKey = 'work'
const noteFormat = json.struct({
  paces: json.record(json.struct({ pauseMs: json.number, spentMs: json.array(json.number) })),
  lostQuorum: json.nullable(
    json.struct({ release: json.string, members: json.count, atMs: json.number })
  )
})

interface WorkWatchDeps {
  readonly ports: Pick<NodePorts, 'clock'>
  readonly services: Pick<NodeDeps, 'deployer' | 'pool'>
  readonly port: Pick<GroupPort, 'progressOf' | 'onProgress'>
  readonly events: Pick<EventPublisher, 'publish'>
  readonly state: () => CutoverState
  /** Null without `maxUnavailable`. */
  readonly limit: () => StopLimit | null
  readonly healthyForMs: () => number | undefined
  /** Sends one request to the group. */
  readonly survey: (
    limit: StopLimit,
    receive: (key: string, work: WorkState | null) => void
  ) => void
  readonly onChange: () => void
}

export class WorkWatch {
  readonly #deps: WorkWatchDeps
  /** By name, the `progress` readings of `#release`. */
  #paces = new Map<string, Pace>()
  #release: string | undefined
  #lostQuorum: json.Infer<typeof noteFormat>['lostQuorum'] = null
  #othersRoseMs = -Infinity
  #ownCrashMs = -Infinity
  #sharedCrashMs = -Infinity
  #askedMs = -Infinity
  #wasStalled = false
  /** What the note says, without the figures that change at every scrape. */
  #noted: string

  constructor(deps: WorkWatchDeps) {
    this.#deps = deps
    const note = json.parseOr(
      noteFormat,
      deps.services.deployer.notes.get(noteKey) ?? '',
      () => null
    )
    for (const [name, { pauseMs, spentMs }] of Object.entries(note?.paces ?? {}))
      this.#paces.set(name, { spentMs, value: null, roseMs: this.#nowMs - pauseMs })
    this.#lostQuorum = note?.lostQuorum ?? null
    this.#noted = this.#summary()
    deps.port.onProgress?.((release, readings) => this.#onScrape(release, readings))
  }

  /** What the node tells its group. */
  get state(): WorkState | null {
    return this.#hasCrashed ? 'crashed' : this.#work.state
  }

  get isStandstill(): boolean {
    return this.#work.isStandstill === true
  }

  usualGapOf(name: string): number {
    return usualGapMs(this.#paces.get(name) ?? noPace)
  }

  /** Whether the app has crashed lately, and whether it has done so together with another member's. */
  get crashes(): { readonly own: boolean; readonly shared: boolean } {
    const sinceMs = this.#nowMs - times.sharedCrashMs
    return { own: this.#ownCrashMs > sinceMs, shared: this.#sharedCrashMs > sinceMs }
  }

  get fault(): Pick<NodeFaults, 'stalled' | 'lostQuorum'> {
    const { state, overdue } = this.#work
    const { release = '', members = 0, atMs = -Infinity } = this.#lostQuorum ?? {}
    const isRecent = this.#deps.ports.clock.wallMs() < atMs + times.listedMs
    // Whole minutes, so that the node's status does not change with every reading.
    const stalled = overdue && { ...overdue, forMs: overdue.forMs - (overdue.forMs % MINUTE) }
    return {
      ...(state === 'stalled' && stalled && { stalled }),
      ...(isRecent && release === this.#release && { lostQuorum: { release, members } })
    }
  }

  /** `isSwitchPlanned`: the app is expected to exit, as at a block height. Must run on the queue. */
  async reconcile({ ownUpgrade }: PersistedState, isSwitchPlanned: boolean): Promise<void> {
    const { ports, services, port } = this.#deps
    const state = this.#deps.state()
    const release = state.pointer?.release
    if (release !== undefined && release !== this.#release) {
      const names = (await port.progressOf?.(release)) ?? []
      this.#paces = new Map(names.map((name) => [name, this.#paces.get(name) ?? noPace]))
      this.#release = release
      this.#othersRoseMs = this.#ownCrashMs = this.#sharedCrashMs = -Infinity
    }
    if (this.#hasCrashed && !isSwitchPlanned && !runsOutageFix(state)) {
      const upgradedMs = ownUpgrade?.release === release ? (ownUpgrade?.startedMs ?? 0) : 0
      const isUpgrade = state.pointer?.prev !== null
      this.#askForCrashes(isUpgrade && ports.clock.wallMs() < upgradedMs + times.youngReleaseMs)
    }
    this.#logStall()
    if (this.#summary() === this.#noted) return
    this.#noted = this.#summary()
    const paces = [...this.#paces].map(
      ([name, { roseMs, spentMs }]) =>
        [name, { pauseMs: this.#nowMs - (roseMs ?? this.#nowMs), spentMs }] as const
    )
    const note = { paces: Object.fromEntries(paces), lostQuorum: this.#lostQuorum }
    await services.deployer.note(noteKey, json.stringify(noteFormat, note))
  }

  get #nowMs(): number {
    return this.#deps.ports.clock.steadyMs()
  }

  get #work(): Work {
    return judgeWork(this.#paces, { nowMs: this.#nowMs, othersRoseMs: this.#othersRoseMs })
  }

  /** After a reboot, the app may exit only because the machine's other services are late. */
  get #hasCrashed(): boolean {
    const state = this.#deps.state()
    const hasExited = mainProcessState(state) === 'exited'
    const isCrash = hasExited && versionHealth(state).status === 'crashing'
    return isCrash && !followsBoot(state, this.#deps.ports.clock.wallMs())
  }

  #summary(): string {
    const gapsMs = [...this.#paces.values()].map(usualGapMs).filter(Number.isFinite)
    return JSON.stringify([gapsMs, idleRank(this.#work.state), this.#lostQuorum])
  }

  #onScrape(release: string, readings: readonly ProgressReading[]): void {
    if (release !== this.#release) return
    const [nowMs, healthyForMs = 0] = [this.#nowMs, this.#deps.healthyForMs()]
    for (const { name, value, isGauge } of readings) {
      const pace = this.#paces.get(name)
      if (pace !== undefined && value !== null)
        this.#paces.set(name, withScrape(pace, { value, isGauge, nowMs, healthyForMs }))
    }
    if (this.#summary() !== this.#noted) this.#deps.onChange()
    if (this.#work.overdue === undefined) return
    this.#ask(times.askWhileLateMs, (_, work) => {
      if (work === 'rising') this.#othersRoseMs = Math.max(this.#othersRoseMs, nowMs)
      if (this.#summary() !== this.#noted) this.#deps.onChange()
    })
  }

  #askForCrashes(isYoungRelease: boolean): void {
    const { ports, services, events, onChange } = this.#deps
    const release = this.#release ?? ''
    const crashed = new Set<string>()
    // The first request after a crash goes out at once, since the app may be back within a second.
    if (!this.crashes.own) this.#askedMs = -Infinity
    this.#ownCrashMs = this.#nowMs
    this.#ask(times.askWhileCrashedMs, (key, work) => {
      const running = services.pool.presence.get(key)?.running ?? '-'
      if (work !== 'crashed' || !toHex(fromZ32(release)).startsWith(running)) return
      this.#sharedCrashMs = this.#nowMs
      const members = crashed.add(key).size + 1
      const tolerated = this.fault.lostQuorum?.members ?? this.#deps.limit()?.maxUnavailable
      if (isYoungRelease && members > (tolerated ?? Infinity)) {
        this.#lostQuorum = { release, members, atMs: ports.clock.wallMs() }
        events.publish('group-work', { text: `the app has crashed on ${members} members at once` })
      }
      onChange()
    })
  }

  #ask(everyMs: number, receive: Parameters<WorkWatchDeps['survey']>[1]): void {
    const limit = this.#deps.limit()
    if (limit === null || this.#nowMs < this.#askedMs + everyMs) return
    this.#askedMs = this.#nowMs
    this.#deps.survey(limit, receive)
  }

  #logStall(): void {
    const { stalled } = this.fault
    if (this.#wasStalled === (stalled !== undefined)) return
    this.#wasStalled = stalled !== undefined
    const text = stalled
      ? `the metric ${stalled.name} rises on other members but not here, so this one counts as unavailable`
      : 'this member is no longer behind the others'
    this.#deps.events.publish('group-work', { text })
  }
}
