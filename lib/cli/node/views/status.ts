import { escapeText, formatTable, pluralize } from '../../../core/base/format-text.ts'
import { shellQuote } from '../../../core/base/shell.ts'
import { describeChecks } from '../../../core/records/process-checks.ts'
import { checksOf } from '../../../core/rollout/analysis/view.ts'
import { busyText, describePlannedSwitch, isBusy } from '../../../core/cutover/guard/wait-text.ts'
import { DAY } from '../../../core/base/units.ts'
import type { ApprovalsView } from '../../../core/rollout/approval/summary.ts'
import type {
  ReleaseView,
  StatusView,
  RollbackView,
  EraView
} from '../../../daemon/node/views/views.ts'
import { formatTime } from '../../../host/system/date-time.ts'
import { formatDuration, formatAge, formatShare } from '../../../core/base/quantities.ts'
import { awaitsPlannedSwitch, type NodeStatus } from '../../../daemon/status/node-status.ts'
import type { SlotView } from '../../../daemon/status/invite-slot.ts'
import { expiryWarning } from '../../../core/trust/queries/trust-dates.ts'
import type { BehindView } from '../../../daemon/status/newer-release.ts'
import type { SelfUpdateView } from '../../../daemon/status/self-update-view.ts'
import { probeFault, unreachableText } from '../../../core/records/node-faults.ts'
import { labelled, leadingRows, type Row } from '../../shared/problem-rows.ts'
import { failureRows, formatQueuedRelease } from './why.ts'
import { formatDownloadProgress } from './download-progress.ts'
import { describeAlarm } from './alarms.ts'
import { deploymentRows } from './deployment.ts'
import { describeFailureReason } from '../../../core/cutover/failure-reasons.ts'
import { describeApprovalNeed } from '../../../core/rollout/eligibility/version-step.ts'
import { describeVariables } from '../../../core/problems/wording.ts'
import { describeTrial } from '../../../core/problems/variables.ts'
import type { Failure } from '../../../host/deploy/diagnostics/failure-store.ts'

/** Formats the output of `ota-node status --long`, one fact per line. */
export function formatStatus(view: NodeStatus, nowMs: number): readonly string[] {
  return formatTable(statusRows(view, nowMs))
}

export function statusRows(view: NodeStatus, nowMs: number): Row[] {
  const network = view.name === null ? 'not known yet' : escapeText(view.name)
  const rows: Row[] = [
    ...problemRowsOf(view),
    ['network', `${network}  ${shortId(view.network)}`],
    ['running', formatRelease(view.running)],
    ['state', view.hold === null ? view.state : `${view.state}, ${holdText(view.hold)}`]
  ]
  rows.push(...hookRows(view))
  if (view.undo) rows.push(['', pendingRollbackText(view.undo, nowMs)])
  if (view.next !== null) rows.push(['next', formatRelease(view.next)])
  if (view.fetch) rows.push(['fetching', formatDownloadProgress(view.fetch)])
  if (view.previous !== null) rows.push(['rollback', formatRollback(view.previous, view.wayBack)])
  else if (view.running !== null) rows.push(['rollback', 'none: no previous version is kept'])
  if (view.gen !== null) {
    const digest =
      view.stateDigest === null ? '' : `, initial digest ${view.stateDigest.slice(0, 16)}`
    rows.push(['generation', `${escapeText(view.gen)}${digest}`])
  }
  if (view.rehearsal !== null) {
    const { shadow, phoneHome } = view.rehearsal
    const inconclusive = Boolean(view.machine?.inconclusiveShadow)
    const outcome = shadow !== 'unavailable' ? shadow : inconclusive ? 'inconclusive' : 'skipped'
    rows.push(['rehearsal', `shadow ${outcome}, egress ${phoneHome}`])
  }
  if (view.app !== null) {
    rows.push(['app', appText(view.app, probeFault(view.faults?.parts) === undefined)])
    if (view.app.says) rows.push(['', `says: ${escapeText(view.app.says)}`])
  }
  if (view.variables) rows.push(['variables', escapeText(variablesText(view.variables))])
  if (view.machine !== undefined) rows.push(...deploymentRows(view.machine))
  if (view.self) rows.push(...selfUpdateRows(view.self))
  rows.push(...rolloutRows(view), ...analysisRows(view))
  rows.push(...labelled('judged by', checkTexts(view)))
  if (view.faults?.peerTest?.state === 'unreachable')
    rows.push(['peer tests', `${unreachableText}; that is normal, and the node upgrades untested`])
  if (view.queued) rows.push(['queued', formatQueuedRelease(view.queued)])
  if (view.restarted) rows.push(['restarted', restartedText(view.restarted)])
  rows.push(...levelRows(view))
  if (view.pinned !== null) rows.push(['pinned', `${shortId(view.pinned)}: no other is installed`])
  if (view.skipped.length > 0) rows.push(['skipped', view.skipped.map(shortId).join(', ')])
  const labels = Object.entries(view.labels).map(([name, value]) => `${name}=${value}`)
  if (labels.length > 0) rows.push(['labels', labels.join(' ')])
  for (const entry of view.quarantine)
    rows.push(['quarantine', quarantineText(entry, nowMs) + retryHint(entry, view)])
  const eras = view.eras.map((era) => formatEra(era, nowMs))
  rows.push(...labelled('eras', eras))
  rows.push(['trust', trustLine(view, nowMs)])
  if (view.trust !== null) rows.push(['freshness', freshnessLine(view)])
  rows.push(['peers', peersText(view)])
  if (view.behind) rows.push(['behind', formatNewerRelease(view.behind, view)])
  if (view.slot !== null) rows.push(['slot', slotLine(view.slot)])
  if (view.slot?.exposed === true)
    rows.push(['warning', 'a removed signer can use its invite; see ota-node doctor'])
  if (view.address !== null) rows.push(['address', view.address])
  if (typeof view.tcp === 'string') rows.push(['tcp', view.tcp])
  for (const { address, error } of view.tcpFailures ?? [])
    rows.push(['unreachable', escapeText(`${address.replace(/#.*/, '')}: ${error}`)])
  if (typeof view.relay === 'string') rows.push(['relay', view.relay])
  const expiry = expiryWarning(view.trust, nowMs)
  if (expiry !== null) rows.push(['warning', expiry])
  for (const { url, dropped } of view.mirrors ?? []) {
    const state = dropped === null ? '' : `, suspended: ${escapeText(dropped.text)}`
    rows.push(['mirror', `${escapeText(url)}${state}`])
  }
  const codes = new Set([...view.alarms, ...(view.worst === null ? [] : [view.worst])])
  for (const code of codes) rows.push(['alarm', `${code}: ${describeAlarm(code, view)}`])
  const failures = view.failures?.filter((one) => !isOvercome(view, one))
  return [...rows, ...failureRows(failures, [view.running, view.next, view.previous, view.rollout])]
}

function problemRowsOf({ problems = [], channel, rollout, outlook }: NodeStatus): Row[] {
  return leadingRows(problems, [{ channel, release: rollout?.release, outlook }], {
    hasNames: false
  })
}

function peersText({ peers, whyNoPeers }: NodeStatus): string {
  if (peers > 0) return String(peers)
  const cause = whyNoPeers ? `: ${escapeText(whyNoPeers.text)}` : ''
  return `0, so no peer can tell this node of a release or an abort${cause}`
}

function levelRows(view: NodeStatus): Row[] {
  const level = levelText(view)
  return [
    ...labelled('level', level === null ? [] : [level]),
    ...labelled('approval', view.awaitsApproval ? [approvalText(view.awaitsApproval, view)] : [])
  ]
}

/** Null while every release is installed automatically. */
function levelText({ level, approve }: StatusView): string | null {
  const remedy = 'to upgrade automatically, pass --level auto to run or setup'
  if (level === 'stage') return `stage: each release waits for ota-node apply; ${remedy}`
  if (level === 'notify') return `notify: no release is installed; ${remedy}`
  return approve === 'major' ? 'auto, but a major version waits for ota-node apply' : null
}

function mayApply({ refusedReleases = [] }: NodeStatus, release: string): boolean {
  return !refusedReleases.includes(release)
}

function approvalText(need: NonNullable<StatusView['awaitsApproval']>, view: NodeStatus): string {
  const id = shortId(need.release)
  const text = escapeText(`${need.label || id} ${describeApprovalNeed(need)}`)
  return mayApply(view, need.release)
    ? `${text}; to install it, run: ota-node apply ${id}`
    : `${text}; for what else keeps it from starting, run: ota-node why`
}

/** A start that was late is no longer a failure once that release is healthy. */
function isOvercome({ running, app }: StatusView, { release, kind }: Failure): boolean {
  const isHealthy = release === running?.release && app?.health === 'well'
  return isHealthy && kind === 'start-timeout'
}

function hookRows({ faults }: NodeStatus): Row[] {
  if (faults?.plannedSwitch) return [['', describePlannedSwitch(faults.plannedSwitch)]]
  return isBusy(faults?.waiting) ? [['', busyText]] : []
}

function rolloutRows(view: NodeStatus): Row[] {
  const { rollout, peers } = view
  if (rollout === null) return []
  const { label, aborted, treated, failed, controls } = rollout
  const { phase, reasons } = awaitsPlannedSwitch(view)
    ? { phase: 'planned switch', reasons: [] }
    : rollout
  const { good, unmeasured = 0 } = rollout
  const passed = `${good - unmeasured} good${unmeasured === 0 ? '' : `, ${unmeasured} unmeasured`}`
  const counts = `${treated} canary, ${passed}, ${failed} failed, ${controls} baseline`
  const age = peers === 0 ? ['these counts date from the last connection to a peer'] : []
  return [
    ['rollout', `${escapeText(label)} ${aborted ? 'aborted' : phase}: ${counts}`],
    ...[...reasons, ...age].map((text) => ['', escapeText(text)] as const),
    ...approvalRows(rollout)
  ]
}

function pendingRollbackText({ release, why, atMs }: RollbackView, nowMs: number): string {
  const cause = `${shortId(release)} was ${why === 'operator' ? 'rejected by the operator' : why}`
  if (atMs === null) return `${cause}, but cannot be rolled back automatically`
  return `${cause}: rolling back ${atMs > nowMs ? `in ${formatDuration(atMs - nowMs)}` : 'now'}`
}

function quarantineText(entry: StatusView['quarantine'][number], nowMs: number): string {
  const { release: id, why, code, reason, text, retryMs } = entry
  const head = `${shortId(id)} ${why}, ${code}`
  if (text !== undefined) return `${head}: ${escapeText(text)}; resumes when space is available`
  const when = reason === 'baseline-bad' ? 'once that version works, or in' : 'in'
  const retry =
    retryMs === null || retryMs <= nowMs ? '' : `, retry ${when} ${formatDuration(retryMs - nowMs)}`
  return `${head}${reason === undefined ? '' : `: ${describeFailureReason(reason)}`}${retry}`
}

/** For a release that only a failure on this machine keeps out, and that is not retried by itself. */
function retryHint(entry: StatusView['quarantine'][number], view: NodeStatus): string {
  const { release, retryMs, text } = entry
  const isRefused = view.quarantine.some(
    (other) => other.release === release && (other.why === 'fleet' || other.reason === 'operator')
  )
  const isWanted = release === view.rollout?.release && release !== view.running?.release
  if (isRefused || !isWanted || retryMs !== null || text !== undefined) return ''
  if (!mayApply(view, release)) return ''
  return `; it is tried again when the app's settings change, or with: ota-node apply ${shortId(release)}`
}

const healthSuffixes = {
  starting: ', starting',
  well: ', healthy',
  unwell: ', unhealthy: its probes fail, see log/app.log in the home',
  failing: ', crashing repeatedly: see log/app.log in the home',
  down: ''
} as const

function appText(
  { pid, restarts, lost, health }: NonNullable<StatusView['app']>,
  isProbed: boolean
): string {
  const process = pid === null ? 'not running' : `pid ${pid}`
  const counts = `${pluralize(restarts, 'restart')}, ${pluralize(lost, 'request')} cut`
  if (!isProbed && health === 'starting') return `${process}, ${counts}, health unknown`
  return `${process}, ${counts}${health === undefined ? '' : healthSuffixes[health]}`
}

/** Rows for the shadow results, votes and endorsements of the release being rolled out. */
function approvalRows({ shadows, votes, endorsement }: Partial<ApprovalsView>) {
  const rows: Row[] = []
  if (shadows) {
    const { ok, failed, unable } = shadows
    rows.push(['first shadows', `${ok} passed, ${failed} failed, ${unable} without a result`])
  }
  if (votes) rows.push(['votes', escapeText(votes.text)])
  if (endorsement) rows.push(['endorsement', escapeText(endorsement.text)])
  return rows
}

/** The analysis learns of a rollback only when that has ended. */
function analysisRows({ state, analysis }: NodeStatus): Row[] {
  if (analysis === undefined || (state === 'back' && analysis.state === 'regressed')) return []
  return [['analysis', escapeText(analysis.text)]]
}

/** Explains a restart requested by the rollout plan, so that it is not mistaken for a crash. */
function restartedText({ atMs, state }: NonNullable<StatusView['restarted']>): string {
  const outcomes = {
    running: 'as a control, healthy since',
    failed: 'as a control, and it failed',
    kept: 'skipped: a restart was not possible, the app keeps running'
  }
  return `${formatTime(atMs)} ${outcomes[state]}`
}

function formatRollback(view: ReleaseView, method: StatusView['wayBack']): string {
  const suffixes = {
    code: '',
    snapshot: ', with the state converted back',
    none: ', only with --accept-loss'
  }
  return `${formatRelease(view)}${method === null ? '' : suffixes[method]}`
}

export function holdText({ untilMs, reason }: NonNullable<StatusView['hold']>): string {
  const until = untilMs === null ? '' : ` until ${formatTime(untilMs)}`
  const reasonSuffix = reason === '' ? '' : `: ${escapeText(reason)}`
  return `held by the operator${until}${reasonSuffix}`
}

function trustLine({ trust }: StatusView, nowMs: number): string {
  if (trust === null) return 'none yet: waiting for a peer'
  const { version, expiresMs, forked } = trust
  const days = Math.floor((expiresMs - nowMs) / DAY)
  const left = expiresMs <= nowMs ? 'expired' : `${pluralize(days, 'day')} left`
  const fork = forked ? ', forked: no installs' : ''
  return `${version}, expires ${formatTime(expiresMs)}, ${left}${fork}`
}

function freshnessLine({ freshness }: StatusView): string {
  const { state, ageMs, claim } = freshness
  if (state === 'none') return 'none: no beacon is listed, only the trust expiry applies'
  const age = ageMs === null ? 'no beacon received yet' : formatDuration(ageMs)
  const line = state === 'expired' ? 'expired with the trust' : `${state} ${age}`
  if (claim === null) return line
  const beacons = claim.by.map(escapeText).join(', ')
  const missing = claim.code === 'TRUST_WITHHELD' ? `trust ${claim.trustVersion}` : 'statements'
  const blocked = claim.majority ? ': installs are blocked meanwhile' : ''
  return `${line}; ${beacons} announced ${missing} that no peer provides${blocked}`
}

function slotLine({ slot, invite, state, reason }: SlotView): string {
  const name = `${slot} of invite ${shortId(invite)}`
  if (state === 'held') return name
  if (state === 'doubled') {
    return `${name}: another node claims it too, so neither is counted; see ota-node doctor`
  }
  return `${name}: not counted, ${escapeText(reason)}`
}

function formatRelease(view: ReleaseView | null): string {
  if (view === null) return 'nothing'
  return `${escapeText(view.label)}  ${shortId(view.release)}  (epoch ${view.epoch} seq ${view.seq})`
}

function shortId(id: string): string {
  return id.slice(0, 8)
}

/** Formats an era for `status`: its phase, and local and fleet support. */
function formatEra(view: EraView, nowMs: number): string {
  const { name, phase, supported, sharePpm, voices, asOfMs } = view
  const phaseText = formatPhase(view, nowMs)
  if (phase === 'active') {
    const next = 'the next release may drop the old behaviour'
    return `${escapeText(name)} ${phaseText}; ${supported === false ? notSupported : next}`
  }
  if (inactivePhases.has(phase)) return `${escapeText(name)} ${phaseText}`
  const localSupport =
    supported === null ? 'no release is running' : supported ? 'supported' : notSupported
  const age = asOfMs === undefined ? '' : `, as of ${formatAge(nowMs - asOfMs)}`
  const fleet = `${formatShare(sharePpm)} of ${pluralize(voices, 'node')} support it${age}`
  return `${escapeText(name)} ${phaseText}; ${localSupport}; ${fleet}`
}

const notSupported = 'NOT supported by the running release: the app stops when the era begins'
const inactivePhases: ReadonlySet<EraView['phase']> = new Set([
  'cancelled',
  'failed',
  'void',
  'disputed'
])

function formatPhase({ phase, date, begunMs, waitsForClock }: EraView, nowMs: number): string {
  if (waitsForClock) return 'is scheduled, but the local clock is too inaccurate'
  switch (phase) {
    case 'active':
      return `in force since ${formatTime(begunMs ?? nowMs)}`
    case 'void':
      return 'is ignored: its date gives too little notice'
    case 'disputed':
      return 'has two statements with the same number: both are ignored'
    case 'lapsed':
      return 'will not begin: it lost its signers, or a newer statement about it'
    case 'postponed':
      return 'had too few nodes at its date: postponed'
    case 'failed':
      return 'had too few nodes at its date: abandoned'
    case 'signalling':
      return `waits for the fleet to confirm ${formatDate(date, nowMs)}`
    case 'locked-in':
    case 'dated':
      return `begins ${formatDate(date, nowMs)}`
    case 'announced':
    case 'cancelled':
    default:
      return phase
  }
}

function formatDate(date: EraView['date'], nowMs: number): string {
  if (date === null) return 'at a date not yet set'
  if (date.source === 'counter') return `at ${escapeText(date.counter)} ${date.at}`
  return `${formatTime(date.atMs)}, in ${formatDuration(Math.max(0, date.atMs - nowMs))}`
}

/** Describes a newer release that the fleet runs, and how to install it. */
function formatNewerRelease({ release, label, sinceMs, by }: BehindView, view: NodeStatus): string {
  const id = release.slice(0, 8)
  const summary = `${escapeText(label)}  ${id} was released ${formatTime(sinceMs)}`
  const hint = `see ota-node why ${id}${mayApply(view, release) ? `, or install it: ota-node apply ${id}` : ''}`
  return `${summary}, reported by ${pluralize(by, 'peer')}; ${hint}`
}

/** Formats the self-update rows of `status`. */
function selfUpdateRows(view: SelfUpdateView): readonly Row[] {
  const { home, network, running, state, next, quarantine, fault } = view
  if (fault !== null) return [['daemon', `self-update is not working: ${escapeText(fault)}`]]
  const from = network === null ? 'the self-update network' : `network ${escapeText(network)}`
  const version = running === null ? 'as installed' : formatShortRelease(running)
  const stateText = state === 'idle' ? '' : `, ${state}`
  const nextText = next === null ? '' : `, next ${formatShortRelease(next)}`
  const rows: Row[] = [['daemon', `${version}, from ${from}${stateText}${nextText}`]]
  for (const { release, why, code } of quarantine) {
    rows.push(['', `quarantine ${release.slice(0, 8)} ${why}, ${code}`])
  }
  rows.push(['', `more: ota-node status --home ${escapeText(shellQuote(home))}`])
  return rows
}

function formatShortRelease({ label, release }: ReleaseView): string {
  return `${escapeText(label)} ${release.slice(0, 8)}`
}

/** For an app of one process, the analysis says the same. */
function checkTexts({ machine, running, analysis }: NodeStatus): readonly string[] {
  if (machine?.processes === undefined) return []
  const all = checksOf(machine.localProcesses ?? [], running?.release, analysis)
  return all.map((one) => escapeText(`${one.name}: ${describeChecks(one)}`))
}

function variablesText({ state, trial }: NonNullable<NodeStatus['variables']>): string {
  return trial?.names.length ? describeTrial(trial) : describeVariables(state)
}
