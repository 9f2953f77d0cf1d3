/**
 * Builds the status report that a node gossips to its peers, from which `ota-publish` shows the fleet: one
 * state with a reason, and measurements. Also answers the signers' requests for the node's failures,
 * encrypted for them. The operator's policy limits both.
 */

import { hostname } from 'node:os'
import { orNull } from '../../core/base/errors.ts'
import type { Closable } from '../../core/base/resource.ts'
import { hasRecovered, recoveredText } from '../../core/problems/facts.ts'
import type { NodeConfig } from '../../host/config/schema.ts'
import type { Deployer } from '../../host/deploy/deployer.ts'
import type { RunnerStatus } from '../../host/deploy/runners/registry.ts'
import type { GossipNetwork } from '../../net/gossip/gossip-network.ts'
import { withRouteAliases } from '../../net/gossip/status/route-names.ts'
import { decodeMembership } from '../../core/records/authority/membership.ts'
import { busyText, describePlannedSwitch, isBusy } from '../../core/cutover/guard/wait-text.ts'
import { waitingState, type ReportedState } from '../../net/replica/wait-reason.ts'
import { hasMembershipEnded } from '../../core/trust/membership.ts'
import { isBelowCheckpoint } from '../../core/trust/state/derive-state.ts'
import type { Failure } from '../../host/deploy/diagnostics/failure-store.ts'
import {
  reasonBytesMax,
  reportedChangesMax,
  analysisCodes,
  type StatusReport
} from '../../core/records/status-report.ts'
import { reportedRates } from '../../net/replica/metric-history.ts'
import { fromZ32 } from '../../core/trust/z32.ts'
import { isPrivate } from '../../core/records/authority/privacy.ts'
import type { Trust } from '../../core/records/authority/trust.ts'
import { encodeFailureReport, type ReportedFailure } from '../../core/records/failure-report.ts'
import { sealToSigners } from '../../core/trust/private/readers.ts'
import type { Node } from '../node/node.ts'
import type { ProcessCoordinator } from '../processes/process-coordinator.ts'
import type { DaemonContext } from '../context/context.ts'
import { followAbortedAssets } from './aborted-assets.ts'
import { checkFailures } from './broken-checks.ts'
import type { ShownFailure } from './failure-details.ts'
import { countNodesAhead, findOtherCommands, withCommandPhase } from './first-install-order.ts'
import { findInviteCopies } from '../membership/invite-copies.ts'
import type { StatusView, WhyView } from '../node/views/views.ts'
import { checksOf } from '../../core/rollout/analysis/view.ts'
import { isStartingLate } from './node-status.ts'
import { localProcesses } from './deployment.ts'
import { readLastRegressions } from '../node/analysis/last-regression.ts'
import { hasOnlyOneRelease } from '../../core/cutover/only-release.ts'
import { returnedText } from '../../core/cutover/edges/failed-rollback.ts'
import { describeFailureReason } from '../../core/cutover/failure-reasons.ts'
import { fromHex, fromText, toHex } from '../../core/base/bytes.ts'
import { networkRules } from '../../core/evidence/modes.ts'
import { sentences } from '../../core/records/released-sentences.ts'
import {
  statusReason,
  type ReasonFacts,
  type StatusReason
} from '../../core/records/status-reason.ts'
import { ReportedResponsibility } from './reported-responsibility.ts'
import { messageWithErrno } from '../../core/base/format-text.ts'

type StatusSources = Pick<
  Deployer,
  | 'failures'
  | 'traffic'
  | 'folders'
  | 'services'
  | 'mask'
  | 'furtherProcesses'
  | 'responsibility'
  | 'readPause'
>

/** Gossips the node's status and serves its failures, as far as its policy allows. */
export function publishStatus(
  context: DaemonContext & { readonly processes?: Pick<ProcessCoordinator, 'shared' | 'running'> },
  node: Node,
  gossip: GossipNetwork,
  deployer: StatusSources
): Closable {
  const { failures, services } = deployer
  const { command } = deployer.folders
  const { config, identity, pool } = context
  shareFailures(context, gossip, deployer, () => checkFailures(deployer, node.runs()))
  const responsibility = new ReportedResponsibility(
    context.clock,
    () => deployer.responsibility,
    () => gossip.status.refresh()
  )
  const read = async () => {
    const [status, why] = await Promise.all([node.status(), node.why(null)])
    const name = publicName(config, status.member && networkRules(pool).knowsMembers)
    const { service }: RunnerStatus = services.status()
    const isServiceFailing = service?.health === 'bad'
    const facts = { isServiceFailing, hasOwnArguments: config.app.args.length > 0 }
    const own = buildFleetReport({ status, why, name, failures: failures.all, ...facts })
    const report = withSharedRoutes(context, deployer.mask, own)
    const isIdle = report.state === 'running' || report.state === 'waiting'
    return {
      ...withCommandPhase(report, command.phase),
      processes: context.processes?.shared,
      runningProcesses: context.processes?.running,
      pace: node.pace,
      figures: node.figures,
      pause: await deployer.readPause(),
      checks: checksOf(
        localProcesses(deployer.furtherProcesses),
        status.running?.release,
        status.analysis
      ),
      // In an open network anyone could claim the first place.
      responsibility: networkRules(pool).knowsMembers ? responsibility.value : undefined,
      group: node.group,
      ...(isIdle &&
        hasEnded(context) && {
          reason: statusReason('revoked', 'revoked, or its invite has ended')
        }),
      hasInvite: name === null ? undefined : (await findInviteCopies(context)).length > 0,
      isAlone:
        status.member &&
        networkRules(pool).knowsMembers &&
        gossip.peers().every(({ member }) => member === null),
      sharesFailures: isSharing(context)
    }
  }
  connectReleaseCommand(context, gossip, command)
  const aborted = followAbortedAssets(context, gossip, deployer.folders.assets, () => node.runs())
  const systemMs = (): number => context.clock.systemMs()
  if (config.policy.status !== 'off') gossip.names.report({ pair: identity.pair, read, systemMs })
  const unsubscribe = node.onEvent(() => gossip.status.refresh())
  return {
    close() {
      aborted.close()
      responsibility.close()
      unsubscribe()
    }
  }
}

function isSharing({ authority, config }: DaemonContext): boolean {
  const trust = authority.trustState.trust?.body
  return trust !== undefined && sharesFailures(config.policy, trust)
}

/** Shares the names of failing routes only in a private network whose node also shares its failures. */
function withSharedRoutes(
  context: DaemonContext,
  mask: Deployer['mask'],
  report: StatusReport
): StatusReport {
  const { trust } = context.authority.trustState
  if (trust === null || !isPrivate(trust.body) || !isSharing(context)) return report
  return withRouteAliases(report, context.identity.pair.secret, (route) => mask.hide(route))
}

/** Lets the release command see what the other members are doing. */
function connectReleaseCommand(
  { config, identity, pool }: DaemonContext,
  gossip: GossipNetwork,
  command: Deployer['folders']['command']
): void {
  // In an open network anyone could create nodes that claim to be ahead.
  const members = () =>
    networkRules(pool).knowsMembers
      ? gossip.status.table.list().filter(({ key }) => pool.memberOf(key) !== null)
      : []
  const own = { key: identity.pair.key, channel: config.channel }
  command.connect({
    nodesAhead: () => countNodesAhead(own, members()),
    others(name) {
      const release = fromZ32(name)
      return findOtherCommands({ ...own, release }, members(), pool.reporters(toHex(release)))
    },
    onPhaseChange: () => gossip.status.refresh()
  })
}

function hasEnded({ identity, authority: { trustState } }: DaemonContext): boolean {
  if (identity.membership === null || isBelowCheckpoint(trustState)) return false
  return hasMembershipEnded(trustState, decodeMembership(identity.membership))
}

/** Without an invite the publisher may be a stranger, so the host name is not disclosed. */
export function publicName({ name, policy }: NodeConfig, isEnrolled: boolean): string | null {
  if (policy.status !== 'on') return null
  return name ?? (isEnrolled ? hostname().replace(/\..*/, '') : null)
}

interface FleetReportInput {
  readonly status: StatusView
  readonly why: Pick<WhyView, 'release' | 'conditions'>
  readonly failures: readonly Pick<Failure, 'release' | 'exitCode' | 'signal'>[]
  /** A service that has its own manager, and so is not `status.app`, fails its probe. */
  readonly isServiceFailing?: boolean
  /** The operator has set `[app] args`. */
  readonly hasOwnArguments?: boolean
  /** Null withholds the labels too. */
  readonly name: string | null
}

const upgradeStates = new Set(['snapshot', 'migrated', 'shadow', 'checked', 'cutover'])

/** Reduces a node's status to what may be gossiped. App output and probe responses stay local. */
export function buildFleetReport(input: FleetReportInput): StatusReport {
  const { status, why } = input
  const { rollout, analysis = null } = status
  const target = why.release ?? rollout?.release ?? null
  const labels = input.name === null ? [] : Object.entries(status.labels)
  const { state, reason } =
    busyState(status) ??
    activeState(status) ??
    faultState(input, target) ??
    idleState(input, target)
  const shown = retryNote(status, reason) ?? reason ?? analysisNote(status, state)
  const isAppFailure = shown !== null && ['failed', 'down', 'unhealthy'].includes(state)
  return {
    name: input.name ?? '',
    labels: labels.map(([name, value]) => ({ name, value })),
    kind: 'daemon',
    version: status.daemon,
    channel: status.channel,
    running: status.running && fromZ32(status.running.release),
    target: target === null ? null : fromZ32(target),
    state,
    reason: isAppFailure && input.hasOwnArguments === true ? withArgumentsNote(shown) : shown,
    rollout: rollout && { release: fromZ32(rollout.release), phase: rollout.phase },
    // A queued release is the target, while the rollout before it is still being measured.
    rates:
      reportedRates(analysis, target) ??
      reportedRates(analysis, state === 'failed' ? null : (rollout?.release ?? null)),
    ...(status.variables && {
      variables: {
        state: status.variables.state,
        changes: status.variables.changes
          .slice(-reportedChangesMax)
          .map((ref) => fromHex(ref.slice(0, 16)))
      }
    }),
    ...(status.observation && { observation: status.observation }),
    ...faultsField(status)
  }
}

function faultsField({ faults, analysis, running }: StatusView): Pick<StatusReport, 'faults'> {
  const isUntested = analysis?.peerTest === 'untested' && analysis.release === running?.release
  const all = { ...(isUntested && { peerTest: { state: 'untested' } }), ...faults }
  return Object.keys(all).length === 0 ? {} : { faults: all }
}

/** The arguments may be the cause. Their values can be secrets, so they stay on the node. */
const argumentsNote = "; it runs with its operator's own arguments"

/** Shortens the text if necessary, so that a report has room for the note. */
function withArgumentsNote(reason: StatusReason): StatusReason {
  // The cause is elsewhere, and released publishers recognise the whole text.
  if (reason.kind === 'excused') return reason
  const characters = Array.from(reason.text)
  const noted = (): string => characters.join('') + argumentsNote
  while (fromText(noted()).byteLength > reasonBytesMax) characters.pop()
  return { ...reason, text: noted() }
}

function busyState({ faults, undo }: StatusView): ReportedState | null {
  if (!isBusy(faults?.waiting)) return null
  const text = faults?.plannedSwitch ? describePlannedSwitch(faults.plannedSwitch) : busyText
  return { state: undo ? 'rolling-back' : 'waiting', reason: statusReason('busy', text) }
}

function activeState(status: StatusView): ReportedState | null {
  const { state, undo, analysis, faults } = status
  if (state === 'stuck') {
    const failure = hasOnlyOneRelease(status)
      ? 'it failed its trial, and has no previous version'
      : 'the rollback failed'
    const text = faults?.hasReturned ? returnedText : failure
    const reason = faults?.staysRolledBack
      ? statusReason('TAKE_BACK_FAILED', sentences.operatorRollback, { kind: 'operator-rollback' })
      : statusReason('TAKE_BACK_FAILED', hasRecovered(status) ? recoveredText : text)
    return { state: 'failed', reason }
  }
  if (faults?.app?.isExcused && state !== 'back' && state !== 'cutover') {
    const reason = statusReason('HEALTH_FAILED', sentences.excused, { kind: 'excused' })
    return { state: 'unhealthy', reason }
  }
  if (undo) {
    const text = describeFailureReason(undo.why)
    return undo.atMs === null
      ? { state: 'failed', reason: statusReason('NOTHING_PERMITTED', `${text}; cannot roll back`) }
      : { state: 'rolling-back', reason: statusReason(undo.why, text) }
  }
  if (state === 'back') return { state: 'rolling-back', reason: null }
  const failsTest = analysis?.verify === 'failed' && analysis.state === 'regressed'
  if (state === 'trial') return failsTest ? null : { state: 'trial', reason: null }
  return upgradeStates.has(state) && !isStartingLate(status)
    ? { state: 'upgrading', reason: null }
    : null
}

const workerFailures = new Set(['crash-loop', 'health', 'start-timeout'])

function faultState(
  { status, failures, isServiceFailing = false }: FleetReportInput,
  target: string | null
): ReportedState | null {
  const reason = (release: string, code: string, text: string, facts?: ReasonFacts) => {
    const failure = failures.findLast((entry) => entry.release === release)
    const { exitCode = null, signal = null } = failure ?? {}
    return statusReason(code, text, { ...facts, exitCode, signal })
  }
  const { running, app, worst } = status
  if (running !== null && app?.health === 'failing') {
    return { state: 'down', reason: reason(running.release, 'CRASH_LOOP', 'the app is crashing') }
  }
  if (running !== null && (worst === 'APP_DOWN' || worst === 'ERA_UNSUPPORTED')) {
    return { state: 'down', reason: reason(running.release, worst, 'the app is not running') }
  }
  if (running !== null && (app?.health === 'unwell' || isServiceFailing)) {
    return { state: 'unhealthy', reason: statusReason('HEALTH_FAILED', 'its probes are failing') }
  }
  const entry = status.quarantine.find(({ release, why }) => release === target && why !== 'fleet')
  if (entry === undefined) return analysisState(status, target)
  const { analysis } = status
  const isRegression = entry.reason === 'regression' && analysis?.release === entry.release
  const finding = isRegression && analysis.finding ? `: ${analysis.finding}` : ''
  const { release: crashed, process } = status.failedWorker ?? {}
  const isWorker = crashed === entry.release && workerFailures.has(entry.reason ?? '')
  const worker = isWorker ? ` in its process "${process}"` : ''
  // A failed test is no measurement, and its finding says how much is known.
  const isTested = analysis?.release === entry.release && analysis.verify === 'failed'
  const text =
    isTested && isRegression
      ? (analysis.finding ?? '')
      : isTested && entry.reason === 'inconclusive'
        ? `both versions keep failing: ${analysis.finding}`
        : describeFailureReason(entry.reason ?? entry.why) + finding + worker
  if (entry.reason === 'operator') return { state: 'held', reason: statusReason('operator', text) }
  const isHostFault = entry.why === 'host'
  const cause = isHostFault && entry.reason !== 'cut-off' ? sentences.hostFault + text : text
  const facts: ReasonFacts = {
    kind: isHostFault ? 'host-fault' : 'general',
    findingKind: isRegression ? analysis.findingKind : undefined
  }
  return { state: 'failed', reason: reason(entry.release, entry.code, cause, facts) }
}

/** The comparison with the old version can outlast the trial, and cannot always roll back. */
function analysisState(
  { analysis, running }: StatusView,
  target: string | null
): ReportedState | null {
  if (analysis?.release !== target || target !== running?.release) return null
  if (analysis.state === 'measuring') return { state: 'trial', reason: null }
  const { finding, findingKind = 'measurement' } = analysis
  const text = finding ?? `${sentences.regression}traffic`
  const reason = statusReason('HEALTH_FAILED', text, { findingKind })
  if (analysis.state === 'regressed') return { state: 'unhealthy', reason }
  return analysis.state === 'failed' ? { state: 'failed', reason } : null
}

/** Keeps a first install that is tried again from looking like a server that is just joining. */
function retryNote({ faults }: StatusView, reason: StatusReason | null): StatusReason | null {
  if (faults?.app?.isRetry !== true || (reason !== null && reason.code !== 'ready')) return null
  const text = faults.app.isOtherRelease
    ? 'one release failed, and another is being installed'
    : 'it failed, and is being tried again'
  return statusReason('retry', text)
}

/** Keeps a node that serves without a clean measurement from looking like one that has passed. */
function analysisNote({ analysis, running }: StatusView, state: string): StatusReason | null {
  if (!analysis || analysis.release !== running?.release) return null
  if (state !== 'running' && state !== 'trial') return null
  if (analysis.hold) return statusReason(analysisCodes.hold, analysis.hold)
  if (analysis.verify === 'pending')
    return statusReason(analysisCodes.verifying, 'running verify.run')
  const { unmeasured, gaps } = analysis
  if (!unmeasured && gaps !== undefined) return statusReason(analysisCodes.gaps, gaps)
  return unmeasured ? statusReason(analysisCodes.unmeasured, `not measured: ${unmeasured}`) : null
}

function idleState({ status, why }: FleetReportInput, target: string | null): ReportedState {
  if (status.fetch) return { state: 'downloading', reason: null }
  if (status.held) return waitingState([{ id: 'hold', ok: false, text: '' }], true)
  if (why.release === null || target === status.running?.release) {
    return status.running === null
      ? { state: 'waiting', reason: statusReason('release', 'there is no release to install') }
      : { state: 'running', reason: null }
  }
  return waitingState(why.conditions, status.running !== null)
}

/** Answers the signers' requests for this node's failures. It reads records and runs nothing. */
function shareFailures(
  { authority, config, disk, home, identity: { pair }, random }: DaemonContext,
  gossip: Pick<GossipNetwork, 'failures'>,
  { failures: store, mask }: Pick<Deployer, 'failures' | 'mask'>,
  checks: () => readonly ShownFailure[]
): void {
  gossip.failures.serve({
    pair,
    async read() {
      const trust = authority.trustState.trust?.body
      if (trust === undefined || !sharesFailures(config.policy, trust)) return null
      const regressions = await readLastRegressions(disk, home)
      const failures = [
        ...reportedFailures(store.all.map((failure) => mask.hideInFailure(failure))),
        ...[...regressions, ...reportedFailures(checks())].map((one) => mask.hideInReport(one))
      ]
      const note = config.app.args.length > 0 ? argumentsNote : ''
      const newestFirst = failures
        .map((one) =>
          ['install', 'hook'].includes(one.source) ? one : { ...one, message: one.message + note }
        )
        .toSorted((a, b) => b.atMs - a.atMs)
      const report = encodeFailureReport({ node: pair.key, failures: newestFirst })
      return sealToSigners(trust, report, random)
    }
  })
}

/** A node that withholds its name or status does not share its output by default either. */
export function sharesFailures(
  { shareFailures: setting, status }: Pick<NodeConfig['policy'], 'shareFailures' | 'status'>,
  trust: Trust
): boolean {
  return setting === 'auto' ? isPrivate(trust) && status === 'on' : setting === 'on'
}

/** Leaves out a failure whose release id was damaged on disk. */
export function reportedFailures(failures: readonly ShownFailure[]): readonly ReportedFailure[] {
  return failures.flatMap((failure) => orNull(() => toReported(failure), 'USAGE') ?? [])
}

function toReported(failure: ShownFailure): ReportedFailure {
  const { release, atMs, source, probe, fault = null, output } = failure
  return {
    release: fromZ32(release),
    atMs: Math.max(0, Math.floor(atMs)),
    source,
    message: messageWithErrno(failure),
    probe,
    fault,
    routes: [],
    output
  }
}
