import { toHex } from '../../../core/base/bytes.ts'
import type { Code } from '../../../core/base/error-codes.ts'
import { MINUTE, PPM, SECOND } from '../../../core/base/units.ts'
import { isTrafficExcused } from '../../../core/cutover/edges/late-failure.ts'
import { isBefore } from '../../../core/cutover/edges/operation.ts'
import { isRejected } from '../../../core/cutover/quarantine.ts'
import { servingRelease, versionHealth } from '../../../core/cutover/version-health.ts'
import { describeRise, type ErrorWatch } from '../../../core/problems/observation.ts'
import { hasVerify, workChecksOf } from '../../../core/records/authority/pace-extension.ts'
import type { Policy } from '../../../core/records/authority/policy.ts'
import type { TrafficPort } from '../../../core/records/measurement.ts'
import {
  asksAboutRegression,
  enter,
  isUndecided,
  usesSplit
} from '../../../core/rollout/analysis/analysis.ts'
import {
  awaitsOldVersion,
  retriesDuringOutage,
  retryAtOnce
} from '../../../core/rollout/analysis/attribution.ts'
import { baselineOf } from '../../../core/rollout/analysis/baseline.ts'
import {
  declaredProblem,
  worseReadingText
} from '../../../core/rollout/analysis/checks/declared/text.ts'
import {
  followInstallation,
  nextWindowMs,
  observeTraffic,
  observeVerification,
  withoutSplit,
  type Attempt,
  type Installation,
  type TrafficWindow
} from '../../../core/rollout/analysis/driver.ts'
import { goesBack, type AnalysisContext } from '../../../core/rollout/analysis/blame.ts'
import { isMeasurable } from '../../../core/rollout/analysis/checks/requests/measuring.ts'
import { maxSplitMs } from '../../../core/rollout/analysis/checks/requests/signals.ts'
import {
  analysisSettings,
  type AnalysisSettings
} from '../../../core/rollout/plan/analysis-settings.ts'
import type { NodeFaults } from '../../../core/records/node-faults.ts'
import type { NodeFigures, NodePace } from '../../../core/records/node-pace.ts'
import type { AnalysisView } from '../../../core/rollout/analysis/types.ts'
import { analysisView, describeQuestion } from '../../../core/rollout/analysis/view.ts'
import type { NodeFacts } from '../../../core/rollout/state/input.ts'
import type { RollbackCheck } from '../../../core/rollout/analysis/checks/requests/failure-scopes.ts'
import { precedentOf } from '../../../core/rollout/progress/pace.ts'
import { findStoredRelease } from '../../../core/trust/state/derive-state.ts'
import { fromZ32 } from '../../../core/trust/z32.ts'
import type { AppFacts, Trial } from '../../../core/variables/trial.ts'
import type { CutoverExecutor } from '../cutover-executor.ts'
import type { NodeDeps, NodeOptions, NodePorts } from '../dependencies.ts'
import type { EventPublisher } from '../event-publisher.ts'
import type { FailStopQueue } from '../fail-stop-queue.ts'
import { PeerChecks } from '../peers/peer-checks.ts'
import type { StopController } from '../stop-guard/stop-controller.ts'
import type { Measured } from '../views/diagnosis.ts'
import {
  analysisContext,
  mayGoBack,
  fleetOf,
  rollbackCheckOf,
  isWidened
} from './analysis-context.ts'
import {
  analysisFacts,
  doubtsOf,
  milestoneOf,
  raisesAlarm,
  quarantineReason,
  rollbackFault,
  rollbackTargets,
  withComparison
} from './analysis-facts.ts'
import { AnalysisStore } from './analysis-store.ts'
import { followContact } from './contact.ts'
import { ImpactCounter, nodePace, recentRates } from './figures.ts'
import { recordFinding } from './finding-record.ts'
import { followBaselines } from './kept-baselines.ts'
import { noTraffic, TrafficSampler } from './traffic-sampler.ts'
import { TrialAnalyser } from './trial-analyser.ts'
import { TurnKeeper } from './turn-keeper.ts'
import { VerifyRunner } from './verify-runner.ts'
import { blockReasonOf } from '../../../core/rollout/analysis/checks/list.ts'

/** How often the baseline is sampled and saved while no analysis runs. */
const idleSampleMs = 30 * SECOND
/** A worker is measured only between two readings without a restart, so it needs more of them. */
const workerSampleMs = 10 * SECOND
const idleSaveMs = 5 * MINUTE

interface AnalysisControllerDeps {
  readonly ports: NodePorts
  readonly services: Pick<
    NodeDeps,
    | 'authority'
    | 'deployer'
    | 'pool'
    | 'gossip'
    | 'traffic'
    | 'scheduledJobs'
    | 'canMigrateDown'
    | 'verifyCommand'
    | 'peers'
  >
  readonly options: Pick<NodeOptions, 'network' | 'pair' | 'hasMirror'>
  readonly queue: FailStopQueue
  readonly executor: CutoverExecutor
  readonly events: EventPublisher
  readonly stops?: Pick<StopController, 'canary' | 'work'> | null
  readonly isCompleted: (release: string) => boolean
  /** Requests a new rollout decision. */
  readonly onChange: () => void
}

/** Runs and stores the canary analysis (new version against old), and rolls back on a regression. */
export class AnalysisController {
  readonly impact: ImpactCounter
  readonly #deps: AnalysisControllerDeps
  readonly #traffic: TrafficPort
  readonly #store: AnalysisStore
  readonly #sampler: TrafficSampler
  readonly #trials: TrialAnalyser
  readonly #turns: TurnKeeper
  readonly #verifier: VerifyRunner
  readonly #peers: PeerChecks | undefined
  #isOpen = false
  #cancelTimer: () => void = () => undefined

  constructor(deps: AnalysisControllerDeps) {
    const { ports, services } = deps
    this.#deps = deps
    this.#traffic = services.traffic ?? noTraffic
    this.#store = new AnalysisStore(ports, `${services.deployer.home.path}/daemon/analysis`)
    this.#sampler = new TrafficSampler(ports.clock, this.#traffic, this.#store, () =>
      servingRelease(deps.executor.state)
    )
    this.impact = new ImpactCounter(this.#store)
    this.#sampler.onSamples = (samples) => this.impact.addRequests(samples)
    this.#turns = new TurnKeeper(deps)
    this.#verifier = new VerifyRunner(services.verifyCommand, deps.onChange)
    this.#peers =
      services.peers &&
      new PeerChecks({
        ...deps,
        ...ports,
        ...services,
        port: services.peers,
        traffic: this.#traffic,
        store: this.#store,
        settledRelease: () =>
          this.isJudging || !this.#sampler.isRecording ? null : servingRelease(deps.executor.state)
      })
    this.#trials = new TrialAnalyser(
      ports,
      this.#traffic,
      new VerifyRunner(services.verifyCommand, deps.onChange)
    )
  }

  /** Set while the running version fails more requests than usual. */
  get errorRise(): ErrorWatch['rise'] {
    const { rise, windows } = this.#sampler.errors
    return windows.at(-1)?.release === servingRelease(this.#deps.executor.state) ? rise : null
  }

  get measured(): Measured {
    const rise = describeRise(this.#sampler.riseDetails, this.errorRise !== null)
    return withComparison(
      rise,
      this.#store.canary.attempt,
      this.#deps.services.authority.trustState
    )
  }

  get view(): AnalysisView | null {
    const { attempt } = this.#store.canary
    return attempt && analysisView(attempt.release, attempt.analysis, this.#sampler.unmeasured)
  }

  get fault(): Pick<NodeFaults, 'finding' | 'turn'> {
    return { ...this.#findingFault(), ...this.#turns.fault }
  }

  /** The finding for the status: a question to the signers (release or variables), or else a worse metric. */
  #findingFault(): Pick<NodeFaults, 'finding'> {
    const ofVariables = this.#trials.question
    const { attempt } = this.#store.canary
    // A finding names no release, so its readers take it for one about the installed release.
    const isInstalled = attempt?.release === this.#deps.executor.state.pointer?.release
    const question = ofVariables ?? (isInstalled ? attempt?.analysis.question : null)
    if (question?.isGuess !== true) return this.#readingFault()
    return {
      finding: { state: ofVariables ? 'variables' : 'question', text: describeQuestion(question) }
    }
  }

  get pace(): NodePace {
    const { executor, ports, services } = this.#deps
    const now = { trustState: services.authority.trustState, nowMs: ports.clock.wallMs() }
    return nodePace(this.#store.canary, executor, this.#peers, now)
  }

  get figures(): NodeFigures {
    const serving = servingRelease(this.#deps.executor.state)
    const [impact, progress] = [this.impact.value, this.#peers?.progress(serving) ?? null]
    return { recent: recentRates(this.#sampler.errors, serving), progress, impact }
  }

  /** An alarm while the node keeps serving a release that regressed. */
  get codes(): readonly Code[] {
    const { attempt } = this.#store.canary
    const { pointer, op } = this.#deps.executor.state
    if (attempt === null || attempt.release !== pointer?.release || op?.state === 'back') return []
    return raisesAlarm(attempt.analysis) ? ['HEALTH_FAILED'] : []
  }

  get facts(): Pick<NodeFacts, 'analysis' | 'hasBaseline' | 'outOfStepFor'> {
    const { attempt, history } = this.#store.canary
    const running = this.#deps.executor.state.pointer?.release ?? ''
    const yielded = this.#peers?.yieldedRelease
    return {
      outOfStepFor: yielded ? fromZ32(yielded) : undefined,
      analysis: attempt && {
        ...analysisFacts(attempt, this.#deps.services.authority.trustState, this.#rollbackCheck()),
        awaitsOtherAttempt: this.#turns.awaitsOtherAttempt
      },
      hasBaseline: (policy) =>
        isMeasurable(
          baselineOf(history, running),
          analysisSettings(policy),
          this.#verifies(policy) || workChecksOf(policy) === 'active'
        )
    }
  }

  async open(): Promise<void> {
    if (this.#traffic === noTraffic) return
    await this.#store.load()
    this.#sampler.recallErrors()
    await this.#sampler.read()
    this.#isOpen = true
    this.#armTimer()
  }

  async close(): Promise<void> {
    this.#isOpen = false
    this.#cancelTimer()
    this.#verifier.follow(null)
    this.#trials.close()
    this.#turns.close()
    this.#peers?.close()
    await this.#store.save()
  }

  /** Follows upgrades and rollbacks. Must run on the queue, before each rollout decision. */
  async reconcile(): Promise<void> {
    const { executor } = this.#deps
    this.impact.follow(executor, this.#deps.isCompleted)
    if (!this.#isOpen || executor.state.op?.state === 'back') return
    await this.#updateBaseline()
    await followBaselines(this.#store, this.#deps, () => this.#readUnlessJudging())
    await this.#followInstallation()
    const left = this.releaseToRetry
    if (left !== null && isRejected(executor.state, left)) await this.#update(null)
    await this.#followVerification()
    await this.#followTurns()
    const { attempt } = this.#store.canary
    this.#peers?.follow(attempt)
    if (attempt?.analysis.state !== 'regressed') return
    const [{ release }, isCutOff] = [attempt, attempt.analysis.finding?.kind === 'cut-off']
    if (executor.state.pointer?.release !== release) return
    if (goesBack(attempt.analysis, this.#context(attempt, await mayGoBack(this.#deps))))
      await executor.step({ tag: 'analysis', release, action: 'roll-back', isCutOff })
  }

  /** A command ends the wait for the old version; a resume also clears a failure. Must run on the queue. */
  async overrule(release: string, { isResume = false } = {}): Promise<void> {
    await this.reconcile()
    const { attempt } = this.#store.canary
    if (attempt?.release !== release) return
    const { analysis } = attempt
    if (awaitsOldVersion(analysis) || analysis.state === 'retrying') this.#turns.overrule(attempt)
    if (awaitsOldVersion(analysis))
      await this.#update({ ...attempt, analysis: retryAtOnce(analysis) })
    else if (isResume && analysis.state === 'failed') await this.#update(null)
    await this.#followTurns()
  }

  /** Whether the release has served here, and is started again although the old version fails. */
  retriesDuringOutage(release: string): boolean {
    const { attempt } = this.#store.canary
    return attempt?.release === release && retriesDuringOutage(attempt.analysis)
  }

  /** Whether members are still testing the running version, or naming their progress. Must run on the queue. */
  async delaysUpgrade(release: string): Promise<boolean> {
    const { state, persisted } = this.#deps.executor
    if (this.#peers === undefined || state.pointer === null) return false
    if (await this.#peers.checksTip(release, state.pointer.release)) return true
    return await this.#peers.delaysUpgrade(
      release,
      state.pointer.release,
      persisted.attempts[release] ?? 0
    )
  }

  /** What the analysis has found against the values on trial, if anything. */
  get trialFinding(): TrialAnalyser['finding'] {
    return this.#trials.finding
  }

  /** The release that was rolled back after a regression, and may get another attempt. */
  get releaseToRetry(): string | null {
    const { attempt } = this.#store.canary
    if (attempt === null || attempt.previous !== this.#deps.executor.state.pointer?.release)
      return null
    const isOpen = ['regressed', 'verifying', 'outage', 'retrying'].includes(attempt.analysis.state)
    return isOpen ? attempt.release : null
  }

  /** Whether a release is being compared with its predecessor. */
  get isJudging(): boolean {
    const { attempt } = this.#store.canary
    if (attempt === null || attempt.previous === '') return false
    return isUndecided(attempt.analysis) && !asksAboutRegression(attempt.analysis)
  }

  /**
   * Call it before each decision on variables, with the trial that is under way. Meanwhile the
   * traffic says nothing about the release, so its analysis and its baseline leave it out.
   */
  async followTrial(trial: Trial | null, hasValues: boolean): Promise<AppFacts['analysis']> {
    if (!this.#isOpen) return trial?.test ? 'works' : 'passed'
    const isWaiting = !hasValues && this.#sampler.isRecording
    const isRecording = trial === null || trial.previous === null || isWaiting
    if (isRecording !== this.#sampler.isRecording) {
      await this.#sampler.read()
      this.#sampler.isRecording = isRecording
    }
    if (trial?.test) return await this.#trials.followPrevious(trial.release, hasValues)
    const settings = trial && this.#settings(trial.release)
    const isCompared = !isRecording && trial.phase === 'watching' && settings?.policy !== 'off'
    const previous = this.#deps.executor.state.pointer?.prev?.release
    const subject =
      isCompared && hasValues && settings !== null
        ? {
            id: trial.sinceMs,
            wasIdle: trial.wasIdle,
            release: trial.release,
            previous,
            settings,
            verifies: this.#verifiesValues(trial.release)
          }
        : null
    return await this.#trials.follow(subject, this.#store.canary)
  }

  /**
   * Resource use counts from a version's first reading, and an exclusive handover stops the old
   * version, whose counters are lost with it. Every handover stops the old workers.
   */
  async #updateBaseline(): Promise<void> {
    const { state } = this.#deps.executor
    const { op, pointer } = state
    if (this.isJudging) return
    const isServing = pointer !== null && versionHealth(state).isServing
    const isNew = isServing && !this.#sampler.hasSeen(pointer.release)
    const stops = op?.handover === 'exclusive' || this.#sampler.workers !== undefined
    const isEnding = op !== null && stops && isBefore(op.state, 'cutover')
    if (!(isNew || isEnding) || this.#sampler.ageMs < SECOND) return
    await this.#sampler.read()
    if (isNew && this.#sampler.workers !== undefined) this.#armTimer()
  }

  async #readUnlessJudging(): Promise<void> {
    if (!this.isJudging && this.#sampler.ageMs >= SECOND) await this.#sampler.read()
  }

  #context(attempt: Attempt, canRollBack: boolean): AnalysisContext {
    const context = analysisContext(attempt, {
      ...fleetOf(this.#deps.services),
      nowMs: this.#deps.ports.clock.wallMs(),
      canRollBack,
      isCompleted: this.#deps.isCompleted(attempt.release),
      isOutageFix: this.#deps.executor.persisted.fixes.includes(attempt.release)
    })
    return { ...context, members: () => this.#turns.membersFor(attempt.release) }
  }

  async #followTurns(): Promise<void> {
    const { attempt } = this.#store.canary
    const row = this.#turns.follow(attempt, attempt && this.#settings(attempt.release))
    if (attempt === null || row === null) return
    const analysis = row.fault === 'release' ? enter(attempt.analysis, 'failed') : attempt.analysis
    if (row.action !== 'retry')
      await this.#update({ ...attempt, analysis: { ...analysis, decidedBy: row.name } })
  }

  async #followInstallation(): Promise<void> {
    const store = this.#store
    const { upgrade } = this.#installation()
    const declaration = (upgrade && (await this.#peers?.declaration(upgrade))) ?? null
    const follow = (): Attempt | null =>
      followInstallation(store.canary, { ...this.#installation(), declaration })
    if (follow() === store.canary.attempt) return
    // Requests up to the switch belong to the baseline, and must not count against either version.
    await this.#sampler.read()
    const attempt = follow()
    await this.#update(
      attempt && usesSplit(attempt.analysis) ? await this.#split(attempt) : attempt
    )
    this.#armTimer()
  }

  async #followVerification(): Promise<void> {
    const { attempt } = this.#store.canary
    const result = this.#verifier.follow(attempt)
    const settings = attempt && this.#settings(attempt.release)
    if (attempt === null || result === null || settings === null) return
    const context = this.#context(attempt, await mayGoBack(this.#deps))
    await this.#update(observeVerification(attempt, result, settings, context))
  }

  #installation(): Installation {
    const { executor, services } = this.#deps
    const { trustState } = services.authority
    const { ownUpgrade, attempts } = executor.persisted
    const { pointer, op } = executor.state
    const release = pointer?.release ?? null
    const policy = release === null ? null : this.#policy(release)
    const verifies = policy !== null && this.#verifies(policy)
    // A first install has nothing to be compared with, but can be verified.
    const isFirstInstall = verifies && op?.release === release && op.from === null
    const previous = isFirstInstall ? '' : pointer?.prev?.release
    const isCanary = ownUpgrade?.state === 'running' && ownUpgrade.release === release
    const settings = policy && (isCanary || isFirstInstall) ? analysisSettings(policy) : null
    const isUpgrade = release !== null && previous !== undefined && settings !== null
    return {
      ...services.scheduledJobs?.(),
      running: release,
      verifies,
      isWidened: isUpgrade && isWidened(trustState, release, this.#deps.isCompleted(release)),
      returnsTo: isUpgrade ? rollbackTargets(trustState, release) : [],
      upgrade: isUpgrade ? { release, previous, id: attempts[release] ?? 0, settings } : null,
      precedent: (id) => precedentOf(services.pool, toHex(fromZ32(id))),
      // After a rollback, the node keeps no earlier version.
      context: (attempt) => this.#context(attempt, false)
    }
  }

  /** Splits the traffic, or falls back to the baseline if the versions cannot serve together. */
  async #split(attempt: Attempt): Promise<Attempt> {
    const { executor } = this.#deps
    const { op, live, routed } = executor.state
    const { release, analysis } = attempt
    const settings = this.#settings(release)
    const overlaps = op?.state === 'trial' && op.warm && op.handover === 'overlap'
    if (settings === null || (overlaps && routed !== live)) return attempt
    const split = { slot: live, share: settings.splitPpm / PPM, sticky: settings.sticky }
    if (!overlaps || !(await this.#traffic.split(split))) return withoutSplit(attempt, settings)
    // The trial lasts as long as the split, so a longer measurement goes on against the baseline.
    const leftMs = Math.max(0, maxSplitMs(settings) - analysis.elapsedMs)
    const forMs = leftMs + 3 * settings.windowMs
    await executor.step({ tag: 'analysis', release, action: 'keep-warm', forMs })
    return attempt
  }

  async #sample(): Promise<void> {
    await this.reconcile()
    const window = await this.#sampler.read()
    await this.#followContact(window)
    const { attempt } = this.#store.canary
    const settings = attempt && this.#settings(attempt.release)
    const { executor, ports } = this.#deps
    // The rollout waits for the check of the old version, which blames nothing on that version.
    const isJudged = attempt?.release === executor.state.pointer?.release
    const isExcused = isJudged && isTrafficExcused(executor.state, ports.clock.wallMs())
    const isIgnored = executor.state.op?.state === 'back' || isExcused || !this.#sampler.isRecording
    if (attempt === null || settings === null || isIgnored || this.#windowMs() === null) {
      await this.#store.save(idleSaveMs)
    } else {
      const context = this.#context(attempt, await mayGoBack(this.#deps))
      const seen = { ...window, context, ...this.#deps.services.scheduledJobs?.() }
      const lacksSplit = usesSplit(attempt.analysis) && !window.isSplit
      const next = lacksSplit
        ? await this.#split(attempt)
        : observeTraffic(attempt, { ...seen, ...this.#peers?.takeWindow() }, settings)
      // After a regression the rollback ends the split, so that the release gets no more traffic.
      const isLeaving = next.analysis.state === 'regressed' && next.analysis.question === null
      if (window.isSplit && !usesSplit(next.analysis) && !isLeaving) await this.#traffic.split(null)
      await this.#update(next)
      await this.#followTurns()
      this.#peers?.follow(next)
      await this.#store.save(isUndecided(next.analysis) ? 10 * SECOND : idleSaveMs)
    }
    if (this.#rollbackCheck() !== null) this.#deps.onChange()
    this.#armTimer()
  }

  async #followContact(window: TrafficWindow): Promise<void> {
    const { attempt } = this.#store.canary
    const settings = attempt && this.#settings(attempt.release)
    const isSwitching = this.#deps.executor.state.op?.state === 'back'
    if (attempt === null || settings === null || isSwitching || !this.#sampler.isRecording) return
    const context = async () => this.#context(attempt, await mayGoBack(this.#deps))
    await this.#update(await followContact(attempt, { ...window, context }, settings, this.#deps))
  }

  async #update(next: Attempt | null): Promise<void> {
    const { executor, events, onChange, ports, services } = this.#deps
    const before = this.#store.canary.attempt
    const { trustState } = services.authority
    const hasChanged = milestoneOf(before) !== milestoneOf(next)
    const state = next?.analysis.state
    // The journal comes first: after a crash in between, the analysis only repeats its last step.
    if (next !== null && hasChanged && (state === 'failed' || state === 'inconclusive')) {
      const { release } = next
      const reason = quarantineReason(next.analysis)
      const isCompleted = this.#deps.isCompleted(release)
      if (executor.state.pointer?.release !== release)
        await executor.step({ tag: 'analysis', release, action: 'quarantine', reason, isCompleted })
    }
    this.#store.canary = { ...this.#store.canary, attempt: next }
    if (doubtsOf(before, trustState) !== doubtsOf(next, trustState)) onChange()
    if (!hasChanged) return
    await this.#store.save()
    const { view } = this
    if (view === null) return
    const isServing = view.release === executor.state.pointer?.release
    const wasBlocking =
      isServing && before?.release === view.release && !!blockReasonOf(before.analysis)
    const recorder = { ...ports, traffic: this.#traffic, home: services.deployer.home.path }
    if (next !== null) await recordFinding(recorder, next, view, wasBlocking)
    const { release, attempt, text, decidedBy: row } = view
    events.publish('analysis', { release, state: view.state, attempt, text, ...(row && { row }) })
    onChange()
  }

  #readingFault(): Pick<NodeFaults, 'finding'> {
    const { attempt } = this.#store.canary
    const running = this.#deps.executor.state.pointer?.release
    const text = attempt && worseReadingText(attempt.analysis)
    if (text !== null) return { finding: { state: 'worse', text } }
    const isWatched = attempt?.release === running && this.#windowMs() !== null
    const finding = attempt && isWatched && declaredProblem(attempt.analysis)
    const { trustState } = this.#deps.services.authority
    return finding
      ? { finding }
      : rollbackFault(attempt, running, trustState, this.#rollbackCheck())
  }

  #rollbackCheck(): RollbackCheck | null {
    return rollbackCheckOf(this.#store.canary.attempt, this.#sampler.errors, this.#deps)
  }

  #windowMs(): number | null {
    const { attempt } = this.#store.canary
    const settings = attempt && this.#settings(attempt.release)
    return attempt && settings && nextWindowMs(attempt.analysis, settings)
  }

  #armTimer(): void {
    const { queue } = this.#deps
    this.#cancelTimer()
    if (!this.#isOpen) return
    const isIdle = this.#sampler.workers === undefined && this.#rollbackCheck() === null
    const idleMs = isIdle ? idleSampleMs : workerSampleMs
    this.#cancelTimer = this.#sampler.awaitWindow(this.#windowMs() ?? idleMs, () => {
      queue.push(async () => await this.#sample())
    })
  }

  #settings(release: string): AnalysisSettings | null {
    const policy = this.#policy(release)
    return policy && analysisSettings(policy)
  }

  #policy(release: string): Policy | null {
    const { trustState } = this.#deps.services.authority
    return findStoredRelease(trustState, fromZ32(release))?.body.policy ?? null
  }

  /** A command that already fails with the present values says nothing about new ones. */
  #verifiesValues(release: string): boolean {
    const { attempt } = this.#store.canary
    const policy = this.#policy(release)
    const fails = attempt?.release === release && attempt.analysis.verification?.result === 'failed'
    return policy !== null && this.#verifies(policy) && !fails
  }

  #verifies(policy: Policy): boolean {
    return this.#verifier.isAvailable && hasVerify(policy)
  }
}
