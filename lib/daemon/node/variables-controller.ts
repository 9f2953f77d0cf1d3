/**
 * Gives the app its channel's environment variables, which the signers publish as changes. One node tries a
 * change first (the trial) and reports the result (its vote). This file gathers the facts for
 * `decideVariables`, then stores the decision, applies the values and publishes the votes.
 */
import { equal, toHex } from '../../core/base/bytes.ts'
import { memoize } from '../../core/base/memoize.ts'
import { MINUTE, SECOND } from '../../core/base/units.ts'
import { isSettingsHandover } from '../../core/cutover/edges/operation.ts'
import { awaitsNewSettings, mayApplySettings } from '../../core/cutover/edges/new-settings.ts'
import { firstInstallFailure } from '../../core/cutover/quarantine.ts'
import { trialRank } from '../../core/evidence/change-trials.ts'
import { changeRefBytes } from '../../core/records/authority/variables.ts'
import { signEvidence } from '../../core/trust/sign.ts'
import type { KnownChange } from '../../core/trust/state/known-statement.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { changeRef, channelChanges, oldestFirst } from '../../core/trust/state/variable-changes.ts'
import {
  decideVariables,
  type VariablesDecision,
  type VariablesPhase
} from '../../core/variables/decide.ts'
import {
  emptyVariablesState,
  type ChangeFacts,
  type VariablesState,
  type Vote
} from '../../core/variables/state.ts'
import { fromZ32 } from '../../core/trust/z32.ts'
import type { AppFacts, Trial } from '../../core/variables/trial.ts'
import type { AnalysisController } from './analysis/analysis-controller.ts'
import { saveLastRegression } from './analysis/last-regression.ts'
import type { CutoverExecutor } from './cutover-executor.ts'
import type { NodeDeps, NodeOptions, NodePorts, VariablesPort } from './dependencies.ts'
import { isBusy } from '../../core/cutover/guard/wait-text.ts'
import type { StopController } from './stop-guard/stop-controller.ts'
import type { EventPublisher } from './event-publisher.ts'
import type { ReportedFailure } from '../../core/records/failure-report.ts'
import type { NodeFaults } from '../../core/records/node-faults.ts'
import { describeVariables } from '../../core/problems/wording.ts'
import type { SettingsView } from '../../host/deploy/settings-handover.ts'
import {
  awaitsTraffic,
  versionHealth,
  type VersionHealth
} from '../../core/cutover/version-health.ts'
import { isFailureExcused } from '../../core/cutover/failure-blame.ts'

/** Between decisions while a change is under way. */
const busyMs = SECOND
const freshMs = 2 * MINUTE
const noRelease = '0'.repeat(16)

export interface VariablesView {
  readonly state: VariablesPhase
  /** The references of the changes that the app has, oldest first. */
  readonly changes: readonly string[]
  readonly trial?: { readonly names: readonly string[]; readonly isReverting: boolean }
}

interface VariablesControllerDeps {
  readonly ports: NodePorts
  readonly services: Pick<
    NodeDeps,
    'authority' | 'pool' | 'gossip' | 'variables' | 'deployer' | 'traffic'
  >
  readonly options: NodeOptions
  readonly executor: CutoverExecutor
  readonly events: EventPublisher
  readonly stops: Pick<StopController, 'facts' | 'fault'> | null
  readonly analysis: Pick<AnalysisController, 'isJudging' | 'followTrial' | 'trialFinding'>
}

export class VariablesController {
  readonly #deps: VariablesControllerDeps
  readonly #open: (trustState: TrustState) => ReadonlyMap<KnownChange, readonly string[] | null>
  #state: VariablesState
  #decision: VariablesDecision | null = null
  #hadTrial = false
  /** The changes of the last trial, and its start on the steady clock. */
  #tried: { readonly changes: string; readonly sinceMs: number } | null = null

  constructor(deps: VariablesControllerDeps) {
    const { keyring, channel } = deps.options
    this.#deps = deps
    this.#state = { ...emptyVariablesState, ...deps.services.variables?.store.memory }
    this.#open = memoize((trustState: TrustState) => {
      const { changes, lapsed } = channelChanges(trustState, channel)
      return new Map(
        [...changes, ...lapsed].map((known) => [
          known,
          keyring?.valuesOf(trustState, known.body) ?? null
        ])
      )
    })
  }

  /** Null if the channel has never had variables. */
  get view(): VariablesView | null {
    if (this.#decision === null) return null
    const { phase } = this.#decision
    // A release that was starting while a change passed gets it by a handover without a trial.
    const isDue = phase === 'applied' && this.#deps.services.variables?.handover() === 'pending'
    const { working, trial } = this.#state
    const view = { state: isDue ? 'waiting' : phase, changes: working.changes } as const
    if (trial === null) return view
    const isReverting = trial.phase === 'reverting'
    return { ...view, trial: { names: this.#namesOnTrial(trial), isReverting } }
  }

  #namesOnTrial({ tried, previous, judged }: Trial): readonly string[] {
    const { services, options } = this.#deps
    const refs = previous ? tried.changes.filter((ref) => !previous.changes.includes(ref)) : judged
    const edits = channelChanges(services.authority.trustState, options.channel)
      .changes.filter((known) => refs.includes(changeRef(known)))
      .flatMap(({ body }) => body.edits)
    return [...new Set(edits.map(({ name }) => name))]
  }

  /** The time since the app got the values on trial or in force; null if this daemon has not seen that. */
  get ageMs(): number | null {
    const { trial, working } = this.#state
    if (this.#tried?.changes !== (trial?.tried ?? working).changes.join()) return null
    return Math.round(this.#deps.ports.clock.steadyMs() - this.#tried.sinceMs)
  }

  get delaysUpgrade(): boolean {
    return this.#decision?.delaysUpgrade ?? false
  }

  /** The time until the next decision, if it cannot wait for an event. */
  get dueInMs(): number | null {
    const phase = this.#decision?.phase
    // The analysis must hear that a trial has ended.
    return phase === 'waiting' || phase === 'trying' || this.#hadTrial ? busyMs : null
  }

  /** Must run on the queue. */
  async reconcile(nowMs: number): Promise<void> {
    const { services, options, events, analysis, executor } = this.#deps
    const { trustState } = services.authority
    const port = services.variables
    const { changes, lapsed, isComplete } = channelChanges(trustState, options.channel)
    if (port === undefined || (changes.length === 0 && isComplete && port.store.newest === null))
      return
    const before = this.#state
    this.#hadTrial = before.trial !== null
    const app = this.#appFacts(port, nowMs)
    const isTestable = app.handover !== 'pending' && !app.hasStandby
    const hasValues = before.trial?.test ? isTestable : app.handover === 'done'
    const outcome = await analysis.followTrial(before.trial, hasValues)
    const kept = lapsed.filter((known) => before.verdicts[changeRef(known)]?.verdict === 'passed')
    const others = this.#otherServers()
    const input = {
      nowMs,
      changes: [...changes, ...kept]
        .toSorted(oldestFirst)
        .map((known) => this.#changeFacts(known, others)),
      isComplete: isComplete && port.store.isCurrent(changes.at(-1)),
      own: port.own,
      app: { ...app, analysis: outcome },
      isServedElsewhere: others.some(({ isServing }) => isServing)
    }
    const decision = decideVariables(input, before)
    const { state, running, phase, votes } = decision
    if (input.changes.some(({ ref }) => before.seenMs[ref] === undefined))
      services.gossip.startSyncRound()
    if (
      phase !== this.#decision?.phase ||
      state.working.changes.join() !== before.working.changes.join()
    )
      events.publish('variables', { state: phase, text: describeVariables(phase) })
    this.#noteTrial(state.trial)
    this.#state = state
    this.#decision = decision
    await port.store.save(state, input.isComplete ? changes.at(-1) : undefined)
    if (before.trial !== null) await this.#recordResult(before.trial, votes)
    port.apply({
      release: input.app.release,
      running: running.variables,
      others: state.approved.variables
    })
    // A busy server stops saying that it tries a change, so that another one takes over.
    const isWaiting = isBusy(this.#deps.stops?.fault.waiting)
    for (const one of votes) if (!isWaiting || one.result !== 'trying') this.#publish(one, changes)
    if (decision.endsStandby === true && app.hasStandby) await executor.step({ tag: 'keep' })
  }

  #noteTrial(trial: Trial | null): void {
    const changes = trial?.tried.changes.join()
    if (changes !== undefined && changes !== this.#state.trial?.tried.changes.join())
      this.#tried = { changes, sinceMs: this.#deps.ports.clock.steadyMs() }
  }

  /** Runs before the previous values return, which discards the output. A pass removes the record. */
  async #recordResult(trial: Trial, votes: readonly Vote[]): Promise<void> {
    const { ports, services } = this.#deps
    if (trial.test !== undefined) return
    const own = votes.find(({ ref, cause }) => trial.judged.includes(ref) && cause !== 'fleet')
    const result = this.#state.trial?.test === undefined ? own?.result : 'failed'
    if (result !== 'passed' && result !== 'failed') return
    const failure = result === 'failed' ? await this.#describeFailure(trial) : null
    const code = await saveLastRegression(
      ports.disk,
      services.deployer.home.path,
      'variables',
      failure
    )
    if (code !== null) ports.log('analysis-not-saved', { code })
  }

  async #describeFailure({ release, sinceMs, phase }: Trial): Promise<ReportedFailure> {
    const { ports, services, analysis } = this.#deps
    const last = await services.variables?.lastFailure?.(release)
    // A first install votes only after it has gone back, so its failure is older than that phase.
    const isEarlier = phase === 'reverting' && analysis.trialFinding === null
    const exit = last !== undefined && (last.atMs >= sinceMs || isEarlier) ? last : null
    const found = exit ?? analysis.trialFinding
    return {
      release: fromZ32(release),
      atMs: Math.floor(ports.clock.wallMs()),
      source: 'variables',
      message: found?.message ?? 'the app failed with the new values',
      probe: exit?.probe ?? null,
      fault: null,
      routes: analysis.trialFinding?.routes ?? [],
      output: found?.output ?? (await services.traffic?.lastOutput?.(release)) ?? ''
    }
  }

  /** The members that run this channel or nothing, as far as they have not left. */
  #otherServers(): readonly { readonly key: Uint8Array; readonly isServing: boolean }[] {
    const { ports, services, options } = this.#deps
    const { pool, authority } = services
    const channels = new Map(
      authority.trustState.releases.map(({ id, body }) => [toHex(id.subarray(0, 8)), body.channel])
    )
    const census = pool.members(ports.clock.wallMs()).filter(({ hex }) => !pool.presence.has(hex))
    const present = [...pool.presence.values()].filter(({ state }) => state !== 'left')
    return [...census, ...present]
      .filter(({ key }) => !equal(key, options.pair.key))
      .filter(({ running }) => running === noRelease || channels.get(running) === options.channel)
      .map(({ key, running }) => ({ key, isServing: running !== noRelease }))
  }

  #changeFacts(
    known: KnownChange,
    others: readonly { key: Uint8Array; isServing: boolean }[]
  ): ChangeFacts {
    const { ports, services, options } = this.#deps
    const { trustState } = services.authority
    const ref = changeRef(known)
    const reports = services.pool.trials.reports(known)
    const isFresh = Math.abs(ports.clock.wallMs() - known.body.head.issuedMs) < freshMs
    const rank = trialRank(known, options.pair.key)
    const { verdicts, lapsed } = channelChanges(trustState, options.channel)
    const isLapsed = lapsed.includes(known)
    const isAhead = ({ key, isServing }: (typeof others)[number]): boolean =>
      isServing &&
      trialRank(known, key) < rank &&
      !reports.some((report) => report.result === 'skipped' && equal(report.key, key))
    return {
      ref,
      edits: known.body.edits,
      values: this.#open(trustState).get(known) ?? null,
      stated: isLapsed ? 'passed' : (verdicts.get(ref) ?? null),
      isLapsed,
      reports,
      ownReport: reports.find(({ key }) => equal(key, options.pair.key)) ?? null,
      isFresh,
      // Computed only for a change that is under way, since it hashes every server's key.
      get position() {
        return others.filter(isAhead).length
      }
    }
  }

  #appFacts(port: VariablesPort, nowMs: number): Omit<AppFacts, 'analysis'> {
    const { executor, analysis } = this.#deps
    const { state } = executor
    const { pointer, op, slots, live, routed } = state
    const slot = slots[routed ?? live]
    const isStuckInstall = op?.state === 'stuck' && op.from === null
    const handover = port.handover()
    return {
      release: pointer === null || isStuckInstall ? null : pointer.release,
      failedInstalls: firstInstallFailure(state)?.tries ?? 0,
      handover,
      hasStandby: op !== null && isSettingsHandover(op),
      isIdle:
        handover !== 'pending' && (mayApplySettings(state, nowMs) || awaitsNewSettings(state)),
      isInRollout:
        state.held ||
        analysis.isJudging ||
        (op !== null && op.from !== null && !isSettingsHandover(op)),
      blocksGroup: this.#deps.stops?.facts.blocksGroup === true,
      ...(isFailureExcused(state)
        ? { health: 'starting' }
        : healthForTrial(versionHealth(state, routed ?? live), awaitsTraffic(state))),
      exitMs: slot?.exits.at(-1) ?? 0
    }
  }

  #publish({ ref, ...trial }: Vote, changes: readonly KnownChange[]): void {
    const { ports, services, options } = this.#deps
    const { network, pair } = options
    const { pool, gossip } = services
    const known = changes.find((change) => changeRef(change) === ref)
    if (
      known === undefined ||
      pool.memberOf(pair.key) === null ||
      !pool.trials.hasRoomFor(known, pair.key)
    )
      return
    const nowMs = Math.floor(ports.clock.wallMs())
    const earlier = pool.trials.reports(known).find(({ key }) => equal(key, pair.key))
    const seq = Math.max(nowMs, (earlier?.seq ?? 0) + 1)
    const subject = known.id.slice(0, changeRefBytes)
    const draft = {
      subject,
      stage: 0,
      interval: 0,
      seq,
      ttlS: 0,
      body: { tag: 'trial', trial }
    } as const
    gossip.publish(signEvidence(network, pair, draft, Math.floor(nowMs / SECOND)).wire)
  }
}

/** A trial counts the exits of the main process itself, since earlier values may have caused them. */
function healthForTrial(
  { status, isServing, process: name }: VersionHealth,
  lacksTraffic: boolean
): Pick<AppFacts, 'health' | 'worker'> {
  if (status === 'working') return { health: lacksTraffic ? 'starting' : 'healthy' }
  const isCrashing = status === 'crashing' && isServing
  const health = status === 'unready' || isCrashing ? 'bad' : 'starting'
  return isServing ? { health, worker: { name, isCrashing } } : { health }
}

/** The fault to show in the node's status if the variables need an operator's attention. */
export function variablesFault(view: VariablesView | null): Pick<NodeFaults, 'variables'> {
  const isFault =
    view !== null &&
    ['failed', 'restart', 'unreadable', 'incomplete', 'lapsed'].includes(view.state)
  return isFault ? { variables: { state: view.state } } : {}
}

export function handoverStateOf({ state }: SettingsView): AppFacts['handover'] {
  if (state === 'trial' || state === 'applied') return 'done'
  return state === 'unknown' ? 'pending' : state
}
