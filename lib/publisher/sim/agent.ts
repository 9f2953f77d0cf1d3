import { equal, toHex, type Bytes } from '../../core/base/bytes.ts'
import type { RolloutAction, Decision } from '../../core/rollout/state/decision.ts'
import type {
  NodeFacts,
  BaselineRestart,
  ShadowRunResult,
  OwnUpgrade
} from '../../core/rollout/state/input.ts'
import { emptyMemory, type RolloutMemory } from '../../core/rollout/state/memory.ts'
import type { AgentAnalysis } from './agent-analysis.ts'
import {
  earlierFailure,
  noFailure,
  type ScheduledFailure,
  type FailureModel
} from './failure-model.ts'

/**
 * A simulated machine. It carries out rollout decisions and reports the facts a real host would.
 */
export class Agent {
  readonly index: number
  readonly key: Bytes
  memory: RolloutMemory = emptyMemory
  running: Bytes
  /** The tick at which it next runs. Schedule entries at other ticks are stale. */
  nextMs = Infinity
  /** Whether it runs `decide` on every event in its partition. */
  follows = false
  /** Whether it has skipped events and must catch up when it wakes. */
  sleeps = false
  /** How often the new version was started, and how often it failed. */
  starts = 0
  failures = 0
  #previous: Bytes | null = null
  #staged: Bytes | null = null
  #fetching: { readonly release: Bytes; readonly atMs: number } | null = null
  #starting: { readonly release: Bytes; readonly atMs: number } | null = null
  #shadowing: { readonly release: Bytes; readonly atMs: number } | null = null
  #shadowed: ShadowRunResult | null = null
  /** When a control's restart of its current version completes. */
  #restartMs = Infinity
  #restarted: BaselineRestart | null = null
  #upgrade: OwnUpgrade | null = null
  #quarantine: NodeFacts['quarantine'] = []
  #newFailure: ScheduledFailure = noFailure
  #oldFailure: ScheduledFailure = noFailure
  #loopedMs: number | null = null
  #untilMs = Infinity
  #analysis: AgentAnalysis | null = null
  /** The release of the last attempt. */
  #analysed: Bytes | null = null

  constructor(index: number, key: Bytes, running: Bytes) {
    this.index = index
    this.key = key
    this.running = running
  }

  /** Advances the machine to `nowMs` and returns its state. */
  facts(nowMs: number, model: FailureModel): NodeFacts {
    this.#analysis ??= model.createAnalysis(this.index)
    this.#advance(nowMs, model)
    this.#followAnalysis(nowMs)
    if (this.#oldFailure.atMs <= nowMs) {
      // The supervisor restarts the old version.
      if (model.happens(this.#oldFailure)) this.#loopedMs = nowMs
      this.#oldFailure = noFailure
    }
    const [release, state] = [this.#analysed, this.#analysis?.state]
    return {
      running: this.running,
      previous: this.#previous,
      quarantine: this.#quarantine,
      staged: this.#staged,
      needsShadow: this.#needsShadow(model),
      busy: this.#busyWith(),
      upgrade: this.#upgrade,
      shadowed: this.#shadowed,
      restarted: this.#restarted,
      analysis: release && state ? { release, state } : null,
      hasBaseline: () => this.#analysis?.model.hasBaseline(nowMs) ?? false,
      health: { loopedMs: this.#loopedMs, isBad: false },
      metrics: model.measured(this.index, this.#upgrade?.state === 'running')
    }
  }

  /** Carries out a decision and records when the next one is due. */
  applyDecision(decision: Decision, nowMs: number, model: FailureModel): void {
    this.memory = decision.memory
    this.#untilMs = decision.untilMs ?? Infinity
    for (const { body, stage } of decision.evidence) {
      if (body.tag !== 'enrol' || body.enrol.arm !== 'baseline') continue
      this.#oldFailure = earlierFailure(this.#oldFailure, model.oldFails(this.index, stage, nowMs))
    }
    this.#perform(decision.act, nowMs, model)
  }

  /** The time of the next local event or requested decision. */
  get dueMs(): number {
    return Math.min(this.#untilMs, this.#fetching?.atMs ?? Infinity, this.nextEventMs)
  }

  /** The time of the next start or failure. A finished download needs no wake-up. */
  get nextEventMs(): number {
    const atMs = (this.#starting ?? this.#shadowing)?.atMs ?? Infinity
    return Math.min(
      atMs,
      this.#restartMs,
      this.#newFailure.atMs,
      this.#oldFailure.atMs,
      this.#analysis?.nextMs ?? Infinity
    )
  }

  get isAnalysing(): boolean {
    return this.#analysis?.isPending ?? false
  }

  get isBusy(): boolean {
    return this.#busyWith() !== null
  }

  /** Whether the new release has been downloaded or is downloading. */
  get hasBytes(): boolean {
    return this.#fetching !== null || this.#staged !== null || this.starts > 0
  }

  /** When the new version started here, or Infinity. */
  get startedMs(): number {
    return this.#upgrade?.startedMs ?? Infinity
  }

  /** Records a download that began before this agent was instantiated. */
  fetched(release: Bytes, atMs: number): void {
    this.#fetching = { release, atMs }
  }

  /** Restores an agent that already runs the new release and can roll back. */
  upgraded(release: Bytes): void {
    this.#previous = this.running
    this.running = release
    this.starts = 1
  }

  #perform(action: RolloutAction, nowMs: number, model: FailureModel): void {
    switch (action.tag) {
      case 'wait':
        return
      case 'fetch':
        this.#fetching ??= {
          release: action.release,
          atMs: nowMs + model.fetchMs(this.index, this.starts)
        }
        return
      case 'shadow':
        this.#shadowing = { release: action.release, atMs: nowMs + model.shadowMs(this.index) }
        return
      case 'restart':
        this.#restartMs = nowMs + model.startMs(this.index, this.starts)
        return
      case 'upgrade': {
        const isShadowed = action.isShadowed === true || !model.hasShadowInTurn(this.starts)
        const checkedMs = nowMs + (isShadowed ? 0 : model.shadowMs(this.index))
        this.#starting = {
          release: action.release,
          atMs: checkedMs + model.startMs(this.index, this.starts)
        }
        this.#staged = null
        this.starts++
        return
      }
      case 'rollback':
        if (action.atMs > nowMs) return
        this.#analysis?.cancel(nowMs)
        this.#rollBack()
        this.#upgrade = null
        // Decide again immediately, as another action may follow.
        this.#untilMs = nowMs
    }
  }

  #advance(nowMs: number, model: FailureModel): void {
    if (this.#fetching !== null && this.#fetching.atMs <= nowMs) {
      this.#staged = this.#fetching.release
      this.#fetching = null
    }
    if (this.#shadowing !== null && this.#shadowing.atMs <= nowMs) {
      this.#endShadow(this.#shadowing.release, model.shadow(this.index))
    }
    if (this.#restartMs <= nowMs) this.#restart(nowMs, model)
    if (this.#starting !== null && this.#starting.atMs <= nowMs) {
      this.#switch(this.#starting.release, nowMs, model)
    }
    if (this.#newFailure.atMs > nowMs) return
    if (model.happens(this.#newFailure)) this.#fail(nowMs)
    else this.#newFailure = noFailure
  }

  /** A shadow run that is to fail is left to the node's turn, where it has the same result. */
  #needsShadow(model: FailureModel): boolean {
    const isUntried = this.#staged !== null && this.#shadowed === null && this.starts === 0
    return isUntried && model.hasShadowInTurn(0) && model.shadow(this.index) !== 'fail'
  }

  #busyWith(): Bytes | null {
    if (this.#restartMs < Infinity) return this.running
    return (this.#starting ?? this.#shadowing)?.release ?? null
  }

  /** Completes a restart of the old version, which may itself cause a failure. */
  #restart(nowMs: number, model: FailureModel): void {
    this.#restartMs = Infinity
    this.#restarted = { atMs: nowMs, state: 'running', cause: 'none' }
    const stage = this.#baselineStage()
    const failure = model.restartFails(this.index, stage, nowMs)
    const later = { ...failure, atMs: Math.max(failure.atMs, nowMs + 1) }
    this.#oldFailure = earlierFailure(this.#oldFailure, later)
  }

  /** The newest stage in which it is a control. */
  #baselineStage(): number {
    const enrolments = Object.values(this.memory.runs).flatMap((run) => run.enrolments)
    return enrolments.findLast(({ arm }) => arm === 'baseline')?.stage ?? 0
  }

  #switch(release: Bytes, nowMs: number, model: FailureModel): void {
    const current = this.#upgrade
    const tries = current !== null && equal(current.release, release) ? current.tries : 0
    const run = this.memory.runs[toHex(release)]
    const stage = run?.enrolments.findLast(({ arm }) => arm === 'canary')?.stage ?? 0
    this.#starting = null
    this.#previous = this.running
    this.running = release
    this.#oldFailure = noFailure
    this.#upgrade = {
      release,
      resume: run?.resume ?? 0,
      startedMs: nowMs,
      state: 'running',
      cause: 'none',
      tries
    }
    this.#newFailure = model.newFails(this.index, stage, tries, nowMs)
    this.#analysed = release
    this.#analysis?.begin(nowMs)
  }

  /** Rolls back on a regression, which counts as a failure only once it is confirmed. */
  #followAnalysis(nowMs: number): void {
    const analysis = this.#analysis
    const release = this.#analysed
    if (analysis === null || release === null) return
    for (let state = analysis.advance(nowMs); state !== null; state = analysis.advance(nowMs)) {
      if (state === 'regressed') {
        this.#rollBack()
        const upgrade = this.#upgrade
        this.#upgrade = upgrade?.tries ? { ...upgrade, state: 'failed' } : null
      } else if (state === 'inconclusive') {
        this.#quarantine = [...this.#quarantine, { release, why: 'host', retryAtMs: null }]
      } else if (state === 'failed') {
        const resume = this.memory.runs[toHex(release)]?.resume ?? 0
        this.#upgrade = { release, resume, startedMs: nowMs, state, cause: 'health', tries: 2 }
        this.failures++
        this.#addToQuarantine(release)
      }
    }
  }

  /** Records a shadow's result. A failure quarantines the release on this node. */
  #endShadow(release: Bytes, result: ShadowRunResult['result']): void {
    const resume = this.memory.runs[toHex(release)]?.resume ?? 0
    this.#shadowing = null
    this.#shadowed = { release, resume, result, cause: result === 'fail' ? 'crash-loop' : 'none' }
    if (result === 'fail') this.#addToQuarantine(release)
  }

  #addToQuarantine(release: Bytes): void {
    if (this.#quarantine.some((entry) => equal(entry.release, release))) return
    this.#quarantine = [...this.#quarantine, { release, why: 'own', retryAtMs: null }]
  }

  /** A local failure rolls back immediately, regardless of the fleet's verdict. */
  #fail(nowMs: number): void {
    const upgrade = this.#upgrade
    this.#newFailure = noFailure
    if (upgrade === null || upgrade.startedMs > nowMs) return
    const { release, tries } = upgrade
    this.failures++
    this.#analysis?.cancel(nowMs)
    this.#rollBack()
    this.#upgrade = { ...upgrade, state: 'failed', cause: 'crash-loop', tries: tries + 1 }
    this.#addToQuarantine(release)
  }

  #rollBack(): void {
    this.#newFailure = noFailure
    if (this.#previous === null) return
    this.running = this.#previous
    this.#previous = null
  }
}
