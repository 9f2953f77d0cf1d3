/**
 * Supplies the canary analysis with evidence from other members (invited nodes), and answers their requests.
 * Testers are members that run the `verify.peer` command against this node. Readings are the app's metrics:
 * their trend is their change since before the upgrade, and their progress the rises of one such as a block
 * height.
 */
import { equal, toHex } from '../../../core/base/bytes.ts'
import { errorMessage } from '../../../core/base/errors.ts'
import { noop } from '../../../core/base/noop.ts'
import { sleep } from '../../../core/base/sleep.ts'
import { MINUTE, SECOND } from '../../../core/base/units.ts'
import { networkRules, planRules } from '../../../core/evidence/modes.ts'
import { hasSucceeded, isWithdrawn } from '../../../core/evidence/reports/reporter.ts'
import { progressOnlyAgeMs, type ProgressReply } from '../../../core/records/frames/peer-test.ts'
import type { Release } from '../../../core/records/authority/release.ts'
import type { TrafficPort } from '../../../core/records/measurement.ts'
import type { NodeFigures, RisePace } from '../../../core/records/node-pace.ts'
import { hasPassed } from '../../../core/rollout/analysis/analysis.ts'
import {
  declarationOf,
  declaredReadings,
  slowestStartMs,
  type CheckFault,
  type Declaration
} from '../../../core/rollout/analysis/checks/declared/checks.ts'
import {
  noMovements,
  risesOf
} from '../../../core/rollout/analysis/checks/declared/usual-progress.ts'
import {
  questionsOf,
  type Questions
} from '../../../core/rollout/analysis/checks/declared/observe.ts'
import type { ProgressAnswer } from '../../../core/rollout/analysis/checks/declared/peer-progress.ts'
import {
  emptyRound,
  type PeerRound
} from '../../../core/rollout/analysis/checks/declared/peer-test.ts'
import {
  isOutOfStep,
  type Enrolments
} from '../../../core/rollout/analysis/checks/declared/progress-facts.ts'
import {
  spanWindows,
  trendsOf,
  type DeclaredReading,
  type Trends
} from '../../../core/rollout/analysis/checks/declared/readings.ts'
import { slowestRises } from '../../../core/rollout/analysis/checks/declared/text.ts'
import {
  observedRelease,
  type Attempt,
  type TrafficWindow,
  type Upgrade
} from '../../../core/rollout/analysis/driver.ts'
import { sampleBetween } from '../../../core/rollout/analysis/sample.ts'
import { analysisSettings } from '../../../core/rollout/plan/analysis-settings.ts'
import { compareOrder } from '../../../core/trust/state/release-order.ts'
import { fromZ32, toZ32 } from '../../../core/trust/z32.ts'
import { evictOldest } from '../../../core/base/collections.ts'
import type { AnalysisStore } from '../analysis/analysis-store.ts'
import type { NodeDeps, NodeOptions, NodePorts } from '../dependencies.ts'
import type { WorkWatch } from '../stop-guard/work-watch.ts'
import { PeerAsker, promptAnswersMs, type Subject, type TrendAnswer } from './peer-asker.ts'
import type { PeerPort } from './peer-port.ts'
import { PeerTestHealth } from './peer-test-health.ts'
import { PeerResponder } from './peer-responder.ts'
import { progressAnswer, progressReply } from './progress-reply.ts'
import { TipCheck } from './tip-check.ts'
import { metricFinding } from '../../../core/rollout/analysis/finding.ts'

/** An upgrade that begins later than this looks for testers again. */
const selectionLastsMs = 5 * MINUTE
const cachedReleasesMax = 4

interface PeerChecksDeps extends Pick<NodePorts, 'clock' | 'log'> {
  readonly port: PeerPort
  readonly pool: Pick<
    NodeDeps['pool'],
    'memberOf' | 'isOpen' | 'census' | 'aggregate' | 'reporters'
  >
  readonly authority: Pick<NodeDeps['authority'], 'trustState'>
  readonly options: Pick<NodeOptions, 'network' | 'pair'>
  readonly traffic: Pick<TrafficPort, 'read'>
  readonly store: Pick<AnalysisStore, 'canary' | 'save'>
  /** The running release; null while it, or a change of its variables, is being judged. */
  readonly settledRelease: () => string | null
  /** Knows the usual time between two rises of a reading from single scrapes. */
  readonly stops?: { readonly work: Pick<WorkWatch, 'usualGapOf'> } | null
  readonly onChange: () => void
}

interface ReadingsRequest {
  readonly atMs: number
  readonly untilMs: number
  readonly progress: Map<string, ProgressAnswer>
}

/** The trends of nodes on another release, and of those on the same. */
type SortedTrends = Readonly<Record<'old' | 'upgraded', readonly Trends[]>>

/** The questions of one attempt about one version. */
interface Inquiry {
  readonly key: string
  readonly abort: AbortController
  round: PeerRound | 'asked' | null
  trends: (SortedTrends & { readonly untilMs: number }) | null
  isAsking: boolean
  /** The latest requests for readings, newest first, each with the answers about progress so far. */
  requests: readonly ReadingsRequest[]
}

type Declared = Awaited<ReturnType<PeerPort['commands']['declaredBy']>>

export class PeerChecks {
  readonly #responder: PeerResponder
  readonly #declared = new Map<string, Declared>()
  readonly #deps: PeerChecksDeps
  readonly #asker: PeerAsker
  readonly #health: PeerTestHealth
  readonly #tip: TipCheck
  readonly #closing = new AbortController()
  #selection: { readonly key: string; untilMs: number | null } | null = null
  #inquiry: Inquiry | null = null

  constructor(deps: PeerChecksDeps) {
    this.#deps = deps
    this.#asker = new PeerAsker(deps)
    this.#tip = new TipCheck(deps)
    this.#health = new PeerTestHealth({ ...deps, asker: this.#asker })
    this.#responder = new PeerResponder({
      ...deps,
      signal: this.#closing.signal,
      oldRelease: (release) => this.#oldRelease(release),
      measureTrends: async (release, ageMs) => await this.#measureTrends(release, ageMs),
      progress: async (release) => await this.#progress(release)
    })
  }

  /** The release with which another member should go first. */
  get yieldedRelease(): string | null {
    return this.#tip.yieldedRelease
  }

  /** How often the running release's slowest reading rises. */
  risePace(running: string): RisePace | null {
    const readings = declaredReadings(this.#declared.get(running) ?? null)
    return slowestRises(this.#withGaps(readings), this.#deps.store.canary, running)
  }

  /** Where the reading of `risePace` stands. */
  progress(running: string): NodeFigures['progress'] {
    const name = this.risePace(running)?.name
    const reading = declaredReadings(this.#declared.get(running) ?? null).find(
      (one) => one.name === name
    )
    const movement = reading && this.#deps.store.canary.movements?.get(reading.name)
    if (reading === undefined || movement === undefined) return null
    const isGauge = reading.source === 'gauge'
    const { list, pauseMs } = isGauge ? movement.asGauge : movement.asCounter
    const last = list.at(-1)
    // Windows can be minutes apart, and a reading that rose in the last one has shown no pause.
    const isRising = pauseMs === 0 && last && movement.seenMs - last.atMs <= last.gapMs
    const sinceMs = last ? Math.max(0, Math.round(this.#deps.clock.wallMs() - last.atMs)) : null
    const isShared = isGauge && reading.progress === true && movement.value >= 0
    return {
      value: isShared ? Math.min(Number.MAX_SAFE_INTEGER, Math.round(movement.value)) : null,
      sinceRiseMs: isRising ? 0 : sinceMs
    }
  }

  close(): void {
    this.#closing.abort()
    this.#tip.close()
    this.#inquiry?.abort.abort()
  }

  async declaration({ release, previous }: Upgrade): Promise<Declaration | null> {
    if (previous === '' || this.#isRollback(release)) return null
    const [ota, old] = [await this.#declaredBy(release), await this.#declaredBy(previous)]
    const { testers } = this.#deps.store.canary
    const keys = testers?.release === release ? testers.keys : []
    const declaration = ota && declarationOf(ota, old, keys)
    return (
      declaration && {
        ...declaration,
        readings: this.#withGaps(declaration.readings),
        ...this.#enrolments(release),
        faults: this.#faultsOf(previous)
      }
    )
  }

  /**
   * Whether the rollout's first upgrade waits while this node asks if its progress is in step with the
   * others'.
   */
  async checksTip(release: string, running: string): Promise<boolean> {
    const { store, pool } = this.#deps
    const policy = this.#admitted(release)?.policy
    const isFirst = this.#enrolments(release).firstOtherMs === undefined
    if (policy === undefined || !isFirst || store.canary.attempt?.release === release) return false
    const { hasStages, isImmediate } = planRules(policy)
    // Agreement takes two other members.
    if (hasStages || isImmediate || policy.plan.members < 3) return false
    const rising = declaredReadings(await this.#declaredBy(running)).flatMap((reading) => {
      const { name, bad, source, progress } = reading
      const movement = store.canary.movements?.get(name)
      if (movement === undefined || bad === 'up' || source === 'ratio' || progress === false)
        return []
      return risesOf(movement, source === 'gauge', progress === true) ? { reading, movement } : []
    })
    if (rising.length === 0 || pool.memberOf(this.#deps.options.pair.key) === null) return false
    const settings = analysisSettings(policy)
    return this.#tip.delaysUpgrade({
      release,
      yieldMs: settings.periodMs,
      ask: async () =>
        await this.#askProgress({
          release,
          previous: running,
          running,
          signal: this.#closing.signal
        }),
      isAway: (answers) =>
        rising.some(({ reading, movement }) => isOutOfStep(reading, movement, answers, settings))
    })
  }

  async #askProgress(subject: Subject): Promise<readonly ProgressAnswer[]> {
    const answers: ProgressAnswer[] = []
    const onProgress = (_key: string, reply: ProgressReply): void =>
      void answers.push(progressAnswer(reply))
    const asked = this.#asker.trends(subject, { ageMs: progressOnlyAgeMs, forMs: 0, onProgress })
    return await new Promise((resolve) => this.#inBackground(asked, [], () => resolve(answers)))
  }

  /** Whether an upgrade must wait, because members are still testing the running version. */
  async delaysUpgrade(release: string, running: string, attempt: number): Promise<boolean> {
    const { clock, store, onChange } = this.#deps
    const key = [release, running, attempt].join()
    if (this.#selection?.key === key && clock.steadyMs() < (this.#selection.untilMs ?? Infinity)) {
      if (this.#selection.untilMs === null) return true
      await store.save()
      return false
    }
    if (this.#isRollback(release) || this.#health.skipsSelection) return false
    for (const name of [release, running])
      if ((await this.#declaredBy(name))?.peerTest === undefined) return false
    const selection = (this.#selection = { key, untilMs: null as number | null })
    const policy = this.#admitted(release)?.policy
    const isUrgent = policy !== undefined && planRules(policy).isImmediate
    const subject = { release, previous: running, running, signal: this.#closing.signal }
    const select = async (): Promise<readonly string[]> => {
      const round = await this.#asker.findTesters(subject, { isUrgent })
      await this.#health.onSelection(subject, round)
      return round.passed
    }
    this.#inBackground(select(), [], (keys) => {
      if (this.#selection !== selection || subject.signal.aborted) return
      store.canary = { ...store.canary, testers: { release, keys } }
      selection.untilMs = clock.steadyMs() + selectionLastsMs
      onChange()
    })
    return true
  }

  /** Asks what the attempt needs to know, and abandons any other question. */
  follow(attempt: Attempt | null): void {
    const settled = this.#deps.settledRelease()
    if (!this.#closing.signal.aborted) this.#health.recheck(settled, this.#closing.signal)
    // `risePace` cannot wait for a file.
    if (settled !== null && !this.#declared.has(settled))
      this.#inBackground(this.#declaredBy(settled), null, noop)
    const key = attempt?.analysis.declared
      ? [attempt.id, attempt.release, observedRelease(attempt)].join()
      : ''
    if (this.#inquiry?.key !== key) {
      this.#inquiry?.abort.abort()
      this.#inquiry = {
        key,
        abort: new AbortController(),
        round: null,
        trends: null,
        isAsking: false,
        requests: []
      }
    }
    const inquiry = this.#inquiry
    if (attempt === null || this.#closing.signal.aborted) return
    const subject = { ...attempt, running: observedRelease(attempt), signal: inquiry.abort.signal }
    const { testers, trends, progressEveryMs } = questionsOf(attempt.analysis)
    const sinceMs = this.#deps.clock.steadyMs() - (inquiry.requests[0]?.atMs ?? -Infinity)
    const isDue = trends || (progressEveryMs !== null && sinceMs >= progressEveryMs)
    if (isDue && !inquiry.isAsking) this.#askReadings(inquiry, subject, { trends, progressEveryMs })
    if (testers.length === 0 || inquiry.round !== null) return
    inquiry.round = 'asked'
    this.#inBackground(this.#asker.test(subject, testers), emptyRound, (round) => {
      inquiry.round = round
    })
  }

  /**
   * What to add to a window; each round is returned once. A test of another node can make this app
   * print errors or use more resources, so the window then says nothing about those.
   */
  takeWindow(): Pick<TrafficWindow, 'answers' | 'usage'> {
    const { pool, port, clock, options, store } = this.#deps
    const { round = null, trends = null } = this.#inquiry ?? {}
    if (this.#inquiry !== null && round !== 'asked') this.#inquiry.round = null
    const answers = {
      round: round === 'asked' ? null : round,
      trends: trends !== null && clock.steadyMs() < trends.untilMs ? trends.old : null,
      upgradedTrends: trends?.upgraded,
      progress: progressAnswers(this.#inquiry?.requests ?? [], clock.steadyMs()),
      record: { movements: store.canary.movements ?? noMovements, nowMs: clock.wallMs() },
      isFollower: pool.memberOf(options.pair.key) === null,
      unread: port.unread?.(store.canary.attempt?.release ?? '') ?? [],
      areTrusted: networkRules(pool).trustsReports
    }
    return { answers, ...(this.#responder.takeHasTested() && { usage: new Map() }) }
  }

  #askReadings(
    inquiry: Inquiry,
    subject: Subject,
    { trends, progressEveryMs }: Omit<Questions, 'testers'>
  ): void {
    const { clock, store } = this.#deps
    const lastOld = store.canary.history.findLast(({ release }) => release === subject.previous)
    const ageMs = trends
      ? Math.max(0, clock.wallMs() - (lastOld?.fromMs ?? Infinity))
      : progressOnlyAgeMs
    const forMs = this.#trendMs(subject.release)
    inquiry.isAsking = true
    const atMs = clock.steadyMs()
    const untilMs = atMs + (progressEveryMs ?? 0) + 3 * forMs + 2 * promptAnswersMs
    const request: ReadingsRequest = { atMs, untilMs, progress: new Map() }
    inquiry.requests = [request, ...inquiry.requests.slice(0, 1)]
    const onProgress = (key: string, reply: ProgressReply): void =>
      void request.progress.set(key, progressAnswer(reply))
    this.#inBackground(this.#asker.trends(subject, { ageMs, forMs, onProgress }), [], (answers) => {
      const sorted = this.#sortedTrends(subject.release, answers)
      if (trends) inquiry.trends = { ...sorted, untilMs: clock.steadyMs() + 3 * forMs }
      inquiry.isAsking = false
    })
  }

  #sortedTrends(release: string, answers: readonly TrendAnswer[]): SortedTrends {
    const reporters = this.#deps.pool.reporters(toHex(fromZ32(release)))
    const passed = new Set(
      reporters
        .filter((one) => one.arm === 'canary' && hasSucceeded(one))
        .map(({ key }) => toHex(key))
    )
    const where = (isUpgraded: boolean): readonly Trends[] =>
      answers
        .filter((one) => (one.hasPassed || passed.has(one.key)) === isUpgraded)
        .map(({ trends }) => trends)
    return { old: where(false), upgraded: where(true) }
  }

  #withGaps(readings: readonly DeclaredReading[]): readonly DeclaredReading[] {
    return readings.map((one) => ({
      ...one,
      maxGapMs: this.#deps.stops?.work.usualGapOf(one.name) ?? Infinity
    }))
  }

  #enrolments(release: string): Enrolments {
    const { pool, options } = this.#deps
    const canaries = pool
      .reporters(toHex(fromZ32(release)))
      .filter((node) => node.arm === 'canary' && !isWithdrawn(node))
      .toSorted((a, b) => a.receivedMs - b.receivedMs)
    const own = canaries.find(({ key }) => equal(key, options.pair.key))
    const [first] = canaries
    return { ownMs: own?.receivedMs, firstOtherMs: first === own ? undefined : first?.receivedMs }
  }

  /** Why checks could not run on the old version. */
  #faultsOf(previous: string): readonly CheckFault[] {
    const { unread } = this.#deps.port
    const readings = (unread?.(previous) ?? []).map(({ name, cause }) => ({
      check: metricFinding({ name }),
      cause: `on the old version, ${cause}`
    }))
    const cause = this.#health.whyUntested(previous)
    return cause === null ? readings : [...readings, { check: { kind: 'peer-test' }, cause }]
  }

  /** An error on this machine counts as no answer. */
  #inBackground<T>(task: Promise<T>, fallback: T, onResult: (result: T) => void): void {
    task.then(onResult, (error: unknown) => {
      this.#deps.log('peers-not-asked', { error: errorMessage(error) })
      onResult(fallback)
    })
  }

  /** Asked at every reconcile. A release's files never change. */
  async #declaredBy(release: string): Promise<Declared> {
    const declared =
      this.#declared.get(release) ?? (await this.#deps.port.commands.declaredBy(release))
    evictOldest(this.#declared.set(release, declared), cachedReleasesMax)
    return declared
  }

  /** No check may undo the signers' return to files that have been in service. */
  #isRollback(release: string): boolean {
    const policy = this.#admitted(release)?.policy
    return policy !== undefined && planRules(policy).isImmediate && !planRules(policy).isHotfix
  }

  #admitted(release: string | null): Release | undefined {
    return this.#deps.authority.trustState.releases.find(({ id }) => toZ32(id) === release)?.body
  }

  #trendMs(release: string): number {
    const policy = this.#admitted(release)?.policy
    return policy === undefined ? 0 : (spanWindows / 2) * analysisSettings(policy).windowMs
  }

  /** The running release, if it is older than `release`. So tests happen only during a rollout. */
  #oldRelease(release: string): string | null {
    const running = this.#deps.settledRelease()
    const [own, tried] = [this.#admitted(running), this.#admitted(release)]
    return own && tried?.channel === own.channel && compareOrder(own, tried) < 0 ? running : null
  }

  /** A node answers in any state, so that a standstill of all nodes is seen as one. */
  async #progress(release: string): Promise<ProgressReply | null> {
    const { clock, store } = this.#deps
    const { movements = noMovements, attempt } = store.canary
    const running = [...movements.values()].toSorted((a, b) => b.seenMs - a.seenMs)[0]?.release
    const [own, tried] = [this.#admitted(running ?? null), this.#admitted(release)]
    if (running === undefined || own === undefined || own.channel !== tried?.channel) return null
    const declared = declaredReadings(await this.#declaredBy(running))
    const isJudged = attempt?.release === release && hasPassed(attempt.analysis)
    return progressReply(declared, store.canary, {
      isControl: running !== release,
      // A node that has passed reports at least a second, so that one slow start elsewhere is outweighed.
      startMs: isJudged ? Math.max(SECOND, slowestStartMs(attempt.analysis.declared)) : 0,
      nowMs: clock.wallMs()
    })
  }

  /** The last nodes have no old version to compare with, so one that has passed answers too. */
  async #measureTrends(release: string, ageMs: number): Promise<Trends | null> {
    const { clock, store, traffic, settledRelease } = this.#deps
    const { attempt, history } = store.canary
    const isMeasured = attempt?.release === release && attempt.analysis.state === 'passed'
    const running = isMeasured ? settledRelease() : this.#oldRelease(release)
    const metrics = running === null ? undefined : (await this.#declaredBy(running))?.metrics
    if (metrics === undefined) return null
    const read = async () => (await traffic.read()).apps.find((app) => app.release === running)
    const untilMs = Math.max(
      clock.wallMs() - ageMs,
      Math.min(...history.map(({ fromMs }) => fromMs))
    )
    const earlier = history.filter(({ fromMs }) => fromMs <= untilMs).map(({ sample }) => sample)
    const before = await read()
    await sleep(clock, this.#trendMs(release), this.#closing.signal)
    const after = this.#closing.signal.aborted ? undefined : await read()
    if (before === undefined || after?.series !== before.series) return null
    return trendsOf(
      earlier,
      sampleBetween(before, after, 0),
      metrics.read.map(({ name }) => name)
    )
  }
}

/** Each member's latest answer, so that one lost answer changes nothing. Null until members have had time. */
function progressAnswers(
  requests: readonly ReadingsRequest[],
  nowMs: number
): readonly ProgressAnswer[] | null {
  const valid = requests.filter(({ untilMs }) => nowMs < untilMs)
  if (valid.every(({ atMs }) => nowMs - atMs < promptAnswersMs)) return null
  const entries = valid
    .toReversed()
    .flatMap(({ atMs, progress }) =>
      [...progress].map(([key, answer]) => [key, { ...answer, ageMs: nowMs - atMs }] as const)
    )
  return [...new Map(entries).values()]
}
