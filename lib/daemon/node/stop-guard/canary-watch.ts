/**
 * Keeps a canary from passing if it harms its cluster (group). Before the upgrade it notes which other
 * members (nodes) are healthy, and afterwards it watches whether they fail, fall silent or stop doing work.
 */
import { fromHex, toHex } from '../../../core/base/bytes.ts'
import { SECOND } from '../../../core/base/units.ts'
import {
  judgeGroup,
  lastingDowntimes,
  trackDowntimes,
  type CanaryVerdict,
  type Downtimes,
  affectedMembers
} from '../../../core/cutover/guard/group-harm.ts'
import { countMembers, type GroupView } from '../../../core/cutover/guard/group-view.ts'
import { doesNoWork, idleRank } from '../../../core/cutover/guard/progress.ts'
import type { WorkState } from '../../../core/records/frames/group.ts'
import * as json from '../../../core/records/json-format.ts'
import type { NodeFaults } from '../../../core/records/node-faults.ts'
import { awaitedMembersMax } from '../../../core/records/status-report.ts'
import { fromZ32, toShortZ32 } from '../../../core/trust/z32.ts'
import type { Inquiry } from '../../../core/cutover/guard/inquiry.ts'
import { describeStopWait } from '../../../core/cutover/guard/wait-text.ts'
import type { CutoverState } from '../../../core/cutover/state.ts'
import { awaitsCanaryVerdict } from '../../../core/rollout/progress/findings.ts'
import type { RolloutMemory } from '../../../core/rollout/state/memory.ts'
import { channelReleases } from '../../../core/rollout/state/release-facts.ts'
import type { NodeDeps, NodeOptions, NodePorts } from '../dependencies.ts'
import type { EventPublisher } from '../event-publisher.ts'

/** A journal note, so that a restart of the daemon does not let the canary pass. */
const noteKey = 'healthyMembers'
const noteFormat = json.struct({
  release: json.string,
  members: json.array(json.string),
  /** The release is a fix for a group whose members may fail at any moment, so their failures do not count. */
  excusesFailures: json.withDefault(json.boolean, false)
})

/** A member counts as missing this long after its return, since the analysis may still see errors. */
const aftermathMs = 15 * SECOND

interface CanaryWatchDeps {
  readonly ports: Pick<NodePorts, 'clock'>
  readonly services: Pick<NodeDeps, 'authority' | 'deployer' | 'pool'>
  readonly options: Pick<NodeOptions, 'channel'>
  readonly events: Pick<EventPublisher, 'publish'>
  readonly state: () => CutoverState
  readonly watchGroup: () => GroupView | null
  /** The work state of another member, or of this node for null. */
  readonly workOf: (key: string | null) => WorkState | null
  readonly isSettling: () => boolean
  /** Whether this node's own app fails, does no work or has lately crashed. */
  readonly isInTrouble: () => boolean
  readonly hasCrashed: (key: string) => boolean
  readonly isFix: (release: string) => boolean
  readonly nameOf: (key: string) => string
}

export class CanaryWatch {
  readonly #deps: CanaryWatchDeps
  #before: json.Infer<typeof noteFormat> | null
  #downtimes: Downtimes = new Map()
  /** The members that have stopped working on this canary's release, and have yet to resume. */
  #idle: readonly string[] = []
  #verdict: CanaryVerdict | undefined
  #blockedSinceMs: number | null = null
  #missedUntilMs = -Infinity
  /** How many of the members have been shut down in good order. */
  #shutDown = 0

  constructor(deps: CanaryWatchDeps) {
    this.#deps = deps
    const text = deps.services.deployer.notes.get(noteKey)
    this.#before = text === undefined ? null : json.parseOr(noteFormat, text, () => null)
  }

  /** Undefined unless the node is a canary that its group judges. */
  get verdict(): CanaryVerdict | undefined {
    return this.#verdict
  }

  /** Whether one of the members is unavailable, or just was. That can cause errors in any version. */
  get missesMember(): boolean {
    return this.#deps.ports.clock.steadyMs() < this.#missedUntilMs
  }

  get fault(): Pick<NodeFaults, 'canary'> {
    if (this.#blockedSinceMs === null) return {}
    const members = lastingDowntimes(this.#downtimes)
      .slice(0, awaitedMembersMax)
      .map(({ key, state }) => ({ key: toShortZ32(fromHex(key)), state }))
    const forMs = Math.round(this.#deps.ports.clock.steadyMs() - this.#blockedSinceMs)
    return { canary: { forMs, members } }
  }

  /** Call it before the app stops for an upgrade. Must run on the queue. */
  async begin(release: string, permit: Inquiry | null): Promise<void> {
    const { isFix, isInTrouble, hasCrashed } = this.#deps
    const answers = [...(permit?.answers ?? [])].filter(([, { state }]) => state !== 'elsewhere')
    const troubled = answers.filter(
      ([key, { state, work }]) => state === 'down' || idleRank(work) > 0 || hasCrashed(key)
    )
    const members = answers
      .filter(
        (entry) => ['available', 'next'].includes(entry[1].state) && !troubled.includes(entry)
      )
      .map(([key]) => key)
    // The first member with a fix has shown whether it harms the others.
    const isFirst = !answers.some(([key]) => this.runs(key, release))
    const excusesFailures = isFix(release) && (troubled.length > 0 || isInTrouble() || !isFirst)
    this.#before = { release, members, excusesFailures }
    this.#idle = []
    await this.#deps.services.deployer.note(noteKey, json.stringify(noteFormat, this.#before))
  }

  /** Call it at every reconcile. `isRising`: the analysis suspects the release, even after its pass. */
  update(memory: RolloutMemory, { isRising }: { readonly isRising: boolean }): void {
    const { services, options, state, events } = this.#deps
    const before = this.#before
    const releases = channelReleases(services.authority.trustState, options.channel)
    const isInstalled = before !== null && before.release === state().pointer?.release
    const isJudged = isInstalled && awaitsCanaryVerdict(releases, memory, fromZ32(before.release))
    const isWatched = isJudged || (isInstalled && (isRising || this.missesMember))
    const view = isWatched ? this.#watch(before.members, isJudged || isRising) : null
    const said = this.#describe()
    if (isJudged)
      this.#judge(view && before.excusesFailures ? silentMembers(view) : view, before.release)
    else [this.#downtimes, this.#verdict, this.#blockedSinceMs] = [new Map(), undefined, null]
    const text = this.#describe()
    if (text !== said) events.publish('canary-group', { text })
  }

  /** Whether another member runs the release. */
  runs(key: string, release: string): boolean {
    const running = this.#deps.services.pool.presence.get(key)?.running
    return running !== undefined && toHex(fromZ32(release)).startsWith(running)
  }

  /** A member stays idle when the others stop too, since they may do so because of it. */
  #idleMembers(members: readonly string[], release: string): readonly string[] {
    const { workOf } = this.#deps
    const states = [null, ...members].map((key) => workOf(key))
    const isIdle = (key: string): boolean =>
      doesNoWork(workOf(key), null, states) ||
      (this.#idle.includes(key) && idleRank(workOf(key)) > 0)
    return members.filter((key) => this.runs(key, release) && isIdle(key))
  }

  #describe(): string {
    const members = lastingDowntimes(this.#downtimes)
    if (members.length === 0) return 'this canary no longer waits for other members'
    const lost = describeStopWait({ cause: 'unavailable', members }, this.#deps.nameOf)
    return `this canary cannot pass: its group has lost ${lost}`
  }

  /** A member that has been revoked since is no longer in the view. */
  #watch(members: readonly string[], isSuspected: boolean): GroupView | null {
    const all = this.#deps.watchGroup()
    if (all === null) return null
    const { presence } = this.#deps.services.pool
    const known = new Map([...all].filter(([key]) => members.includes(key)))
    const view = affectedMembers(
      known,
      this.#downtimes,
      (key) => presence.get(key)?.state === 'left'
    )
    // A shutdown causes a failover, whose errors are not the canary's either.
    const hasJustLeft = known.size - view.size > this.#shutDown
    this.#shutDown = known.size - view.size
    if (isSuspected && (hasJustLeft || countMembers(view, 'healthy') < view.size))
      this.#missedUntilMs = this.#deps.ports.clock.steadyMs() + aftermathMs
    return view
  }

  #judge(view: GroupView | null, release: string): void {
    const nowMs = this.#deps.ports.clock.steadyMs()
    if (view !== null) this.#downtimes = trackDowntimes(this.#downtimes, view, nowMs)
    if (view !== null) this.#idle = this.#idleMembers([...view.keys()], release)
    // The harm that the canary does may begin only once it has rejoined. An idle member only delays the pass.
    const isTooEarly = this.#deps.isSettling() || this.#idle.length > 0
    this.#verdict = judgeGroup(isTooEarly ? null : view, this.#downtimes)
    this.#blockedSinceMs ??= lastingDowntimes(this.#downtimes)[0]?.firstMs ?? null
  }
}

/** Silence still counts against a fix, which may have cut its own node off. */
function silentMembers(view: GroupView): GroupView {
  return new Map([...view].filter(([, health]) => health === 'silent'))
}
