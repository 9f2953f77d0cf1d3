import { DAY } from '../../base/units.ts'
import type { AssentView, ReleaseView, StatusView } from '../../node/views.ts'
import { amount, escapeText, table } from '../frame/text.ts'
import { formatTime } from '../../host/date-time.ts'
import { formatDuration } from '../frame/units.ts'
import { failureRows } from './words/failures.ts'
import { fetchText } from './words/fetch.ts'
import { queuedText } from './words/queued.ts'
import { sentenceOf } from './words/alarms.ts'
import { eraLine } from './eras/line.ts'
import { behindLine } from './words/behind.ts'
import { machineRows } from './words/machine.ts'
import { ownRows } from './words/self-update.ts'
import type { NodeStatus } from './node-status.ts'
import type { SlotView } from './slot.ts'
import { reasonText } from './words/reasons.ts'

/** `ota-node status` for a person: one fact a line. */
export function statusLines(view: NodeStatus, nowMs: number): readonly string[] {
  const rows: (readonly [string, string])[] = [
    [
      'network',
      `${view.name === null ? 'not known yet' : escapeText(view.name)}  ${short(view.network)}`
    ],
    ['running', release(view.running)],
    ['state', view.hold === null ? view.state : `${view.state}, ${holdText(view.hold)}`]
  ]
  if (view.next !== null) rows.push(['next', release(view.next)])
  if (view.fetch) rows.push(['fetching', fetchText(view.fetch)])
  if (view.previous !== null) rows.push(['way back', wayBack(view.previous, view.wayBack)])
  else if (view.running !== null) rows.push(['way back', 'none: no version before it is kept'])
  if (view.gen !== null) {
    const made = view.stateDigest === null ? '' : `, made as ${view.stateDigest.slice(0, 16)}`
    rows.push(['generation', `${escapeText(view.gen)}${made}`])
  }
  if (view.rehearsal !== null) {
    const { shadow, phoneHome } = view.rehearsal
    // The verdict is `unavailable` in both cases; only the report tells them apart.
    const inconclusive = view.machine?.shadow[0]?.startsWith('shadow inconclusive') === true
    const outcome = shadow !== 'unavailable' ? shadow : inconclusive ? 'inconclusive' : 'skipped'
    rows.push(['rehearsal', `shadow ${outcome}, phone-home ${phoneHome}`])
  }
  if (view.app !== null) {
    rows.push(['app', appText(view.app)])
    if (view.app.says) rows.push(['', `says: ${escapeText(view.app.says)}`])
  }
  if (view.machine !== undefined) rows.push(...machineRows(view.machine))
  if (view.self) rows.push(...ownRows(view.self))
  if (view.rollout !== null) {
    const { label, phase, treated, good, failed, controls, reasons } = view.rollout
    const counts = `${treated} treated, ${good} good, ${failed} failed, ${controls} controls`
    rows.push(['rollout', `${escapeText(label)} ${phase}: ${counts}`])
    for (const reason of reasons) rows.push(['', escapeText(reason)])
    rows.push(...assentRows(view.rollout))
  }
  if (view.queued) rows.push(['queued', queuedText(view.queued)])
  if (view.restarted) rows.push(['restarted', restartedText(view.restarted)])
  if (view.pinned !== null) rows.push(['pinned', `${short(view.pinned)}: no other is taken`])
  if (view.skipped.length > 0) rows.push(['skipped', view.skipped.map(short).join(', ')])
  const labels = Object.entries(view.labels).map(([name, value]) => `${name}=${value}`)
  if (labels.length > 0) rows.push(['labels', labels.join(' ')])
  for (const one of view.quarantine) rows.push(['quarantine', quarantineText(one, nowMs)])
  for (const [at, era] of view.eras.entries()) {
    rows.push([at === 0 ? 'eras' : '', eraLine(era, nowMs)])
  }
  rows.push(['trust', trustLine(view, nowMs)])
  if (view.trust !== null) rows.push(['freshness', freshnessLine(view)])
  rows.push(['peers', String(view.peers)])
  if (view.behind) rows.push(['behind', behindLine(view.behind)])
  if (view.slot !== null) rows.push(['slot', slotLine(view.slot)])
  if (view.address !== null) rows.push(['address', view.address])
  for (const { url, dropped } of view.mirrors ?? []) {
    const state = dropped === null ? '' : `, not asked now: ${escapeText(dropped.text)}`
    rows.push(['mirror', `${escapeText(url)}${state}`])
  }
  const codes = new Set([...view.alarms, ...(view.worst === null ? [] : [view.worst])])
  for (const code of codes) rows.push(['alarm', `${code}: ${sentenceOf(code)}`])
  return table([...rows, ...failureRows(view.failures)])
}

function quarantineText(one: StatusView['quarantine'][number], nowMs: number): string {
  const { release: id, why, code, reason, text, retryMs } = one
  const head = `${short(id)} ${why}, ${code}`
  if (text !== undefined) return `${head}: ${escapeText(text)}; it goes on when there is room`
  const again =
    retryMs === null ? '' : `, tried again in ${formatDuration(Math.max(0, retryMs - nowMs))}`
  return `${head}${reason === undefined ? '' : `: ${reasonText(reason)}`}${again}`
}

const healths = {
  starting: ', starting',
  well: ', well',
  unwell: ', unwell: its probes fail, see log/app.log of the home',
  failing: ', ends again and again: see log/app.log of the home',
  down: ''
} as const

function appText({ pid, restarts, lost, health }: NonNullable<StatusView['app']>): string {
  const process = pid === null ? 'not running' : `pid ${pid}`
  const counts = `${amount(restarts, 'restart')}, ${amount(lost, 'request')} cut`
  return `${process}, ${counts}${health === undefined ? '' : healths[health]}`
}

/** What others than the signers say of the release that is rolled out. */
function assentRows({ shadows, votes, endorsement }: Partial<AssentView>) {
  const rows: (readonly [string, string])[] = []
  if (shadows) {
    const { ok, failed, unable } = shadows
    rows.push(['first shadows', `${ok} passed, ${failed} failed, ${unable} could not look`])
  }
  if (votes) rows.push(['votes', escapeText(votes.text)])
  if (endorsement) rows.push(['endorsement', escapeText(endorsement.text)])
  return rows
}

/** So that nobody looks for a crash where a plan asked for a restart. */
function restartedText({ atMs, state }: NonNullable<StatusView['restarted']>): string {
  const ends = {
    running: 'as a control, and well since',
    failed: 'as a control, and it failed',
    kept: 'not: it could not be, and runs on'
  }
  return `${formatTime(atMs)} ${ends[state]}`
}

function wayBack(view: ReleaseView, back: StatusView['wayBack']): string {
  const how = {
    code: '',
    snapshot: ', with the state made back',
    none: ', only with --accept-loss'
  }
  return `${release(view)}${back === null ? '' : how[back]}`
}

function holdText({ untilMs, reason }: NonNullable<StatusView['hold']>): string {
  const until = untilMs === null ? '' : ` until ${formatTime(untilMs)}`
  const why = reason === '' ? '' : `: ${escapeText(reason)}`
  return `held by the operator${until}${why}`
}

function trustLine({ trust }: StatusView, nowMs: number): string {
  if (trust === null) return 'none yet: waiting for a peer'
  const { version, expiresMs, forked } = trust
  const days = Math.floor((expiresMs - nowMs) / DAY)
  const left = expiresMs <= nowMs ? 'expired' : `${amount(days, 'day')} left`
  const fork = forked ? ', forked: no installs' : ''
  return `${version}, expires ${formatTime(expiresMs)}, ${left}${fork}`
}

function freshnessLine({ freshness }: StatusView): string {
  const { state, ageMs, claim } = freshness
  if (state === 'none') return 'none: no beacon is listed, the expiry of the trust alone counts'
  const age = ageMs === null ? 'no beacon heard yet' : formatDuration(ageMs)
  const line = state === 'expired' ? 'expired with the trust' : `${state} ${age}`
  if (claim === null) return line
  const who = claim.by.map(escapeText).join(', ')
  const what = claim.code === 'TRUST_WITHHELD' ? `trust ${claim.trustVersion}` : 'statements'
  const waits = claim.majority ? ': nothing is installed until it is shown' : ''
  return `${line}; ${who} names ${what} that no peer shows${waits}`
}

function slotLine({ slot, invite, state, reason }: SlotView): string {
  const name = `${slot} of invite ${short(invite)}`
  if (state === 'held') return name
  if (state === 'doubled') {
    return `${name}: another node claims it too, so neither is counted; join with another --slot`
  }
  return `${name}: not counted, ${escapeText(reason)}`
}

function release(view: ReleaseView | null): string {
  if (view === null) return 'nothing'
  return `${escapeText(view.label)}  ${short(view.release)}  (epoch ${view.epoch} seq ${view.seq})`
}

function short(id: string): string {
  return id.slice(0, 8)
}
