/**
 * Builds the table of a rollout, with one row for each node: its state, such as `measuring` or `rolled back`,
 * and its errors and latency. Also sums up the release's impact on requests across the nodes.
 */
import { pluralize } from '../../core/base/format-text.ts'
import { formatAge } from '../../core/base/quantities.ts'
import { HOUR } from '../../core/base/units.ts'
import type { NodeImpact } from '../../core/records/node-pace.ts'
import { describeMeasuredPause, measuredPause } from '../estimate/pauses.ts'
import { describeAwaited } from './awaited-evidence.ts'
import { absenceOf } from './node-rows.ts'
import { isAppDown, type ObservedRollout } from './rollout-state.ts'
import type { Impact, NodeRow, Rates, RolloutRow, RowState, Tone } from './types.ts'

type Rollout = Pick<ObservedRollout, 'release' | 'nodes' | 'pending' | 'problems' | 'outcome'> & {
  readonly label?: string
}

/** The worst first, which is also the order of the rows. */
const tones: Readonly<Record<RowState, Tone>> = {
  down: 'bad',
  failing: 'bad',
  'rolling back': 'warn',
  'rolled back': 'warn',
  'not upgraded': 'warn',
  offline: 'warn',
  'no app': 'warn',
  measuring: 'busy',
  upgrading: 'busy',
  testing: 'busy',
  held: 'muted',
  'shut down': 'muted',
  unknown: 'muted',
  downloading: 'good',
  running: 'good'
}
const order = Object.keys(tones)

export function rolloutRows(rollout: Rollout): readonly RolloutRow[] {
  const { nodes, release, outcome, problems = [] } = rollout
  const namesakes = Map.groupBy(nodes, ({ name }) => name)
  const byNode = Map.groupBy(problems, ({ node }) => node?.key)
  const rows = nodes.map((node): RolloutRow => {
    const { key, name, version } = node
    const own = byNode.get(key) ?? []
    const isFailing = own.some(({ severity }) => severity === 'critical')
    const state = stateOf(rollout, node, isFailing)
    const isLeftOnIt = node.release === release && outcome !== null && outcome !== 'completed'
    return {
      key,
      name: namesakes.get(name)?.length === 1 ? name : `${name} (${key.slice(0, 8)})`,
      version,
      state,
      tone: tones[state],
      isNotable: tones[state] !== 'good' || own.length > 0 || isLeftOnIt,
      figures: figuresOf(node, release, state),
      note: noteOf(rollout, node, state)
    }
  })
  return rows.toSorted((a, b) => rank(a) - rank(b))
}

function rank({ state, isNotable }: RolloutRow): number {
  return isNotable ? order.indexOf(state) : order.length
}

/** For a node that takes part in no rollout, such as a revoked one. */
export function stateWithoutRollout(node: NodeRow): Pick<RolloutRow, 'state' | 'tone'> {
  const state = stateOf({ release: node.target ?? '', outcome: null, nodes: [] }, node, false)
  return { state, tone: tones[state] }
}

function stateOf(rollout: Rollout, node: NodeRow, isFailing: boolean): RowState {
  const { release, outcome, pending } = rollout
  const { state, target, pace } = node
  const absence = absenceOf(node)
  if (absence === 'stopped') return 'shut down'
  if (absence === 'offline' || absence === 'unknown') return absence
  if (state === 'rolling-back') return 'rolling back'
  if (state === 'upgrading') return pace?.awaits?.kind === 'shadow' ? 'testing' : state
  if (node.release === null) return 'no app'
  if (absence === 'down') return state === 'trial' && !isAppDown(node) ? 'upgrading' : absence
  if (isFailing) return 'failing'
  if (node.release === release)
    return outcome === null && pending?.has(node.key) === true ? 'measuring' : 'running'
  if (hasRun(node, release)) return 'rolled back'
  if (state === 'failed' && target === release) return 'not upgraded'
  return state === 'held' || state === 'downloading' ? state : 'running'
}

/** Whether the node serves the release, or its report shows that it has done so. */
function hasRun(node: NodeRow, release: string): boolean {
  const isReturn = node.reason?.kind === 'rolled-back' || node.reason?.code === 'operator'
  const isMeasured = node.rates?.release === release || countedImpact(node, release) !== null
  return node.release === release || isMeasured || (isReturn && node.target === release)
}

/** The reason of a failure is in the list of problems. */
function noteOf({ release, label }: Rollout, node: NodeRow, state: RowState): string {
  if (node.state === 'offline') return `last seen ${formatAge(node.ageMs)}`
  if (state === 'measuring') return describeAwaited(node)
  const { reason } = node
  const isWaiting = node.state === 'held' || node.state === 'waiting'
  if (isWaiting && reason?.audience === 'operator') return reason.text
  // The row has the version that runs now, and the figures of the one that the node has left.
  const hasLeft = node.release !== release && node.rates?.release === release
  return hasLeft && label && tones[state] === 'warn' ? `measured with ${label}` : ''
}

/** A node that has gone back shows what it has measured with the release, unless it fails now too. */
function figuresOf(node: NodeRow, release: string, state: RowState): RolloutRow['figures'] {
  const { rates, figures, pace, ageMs } = node
  const isCurrent = node.lastState === undefined && node.unconfirmed !== true
  const { recent = null, progress = null } = (isCurrent && figures) || {}
  const now = recent && { ...recent, p95Ms: recent.p95Us && recent.p95Us / 1_000 }
  const compared = rates?.release === release ? rates : null
  const isOnIt = node.release === release
  const versions =
    compared !== null && (isOnIt || state !== 'failing')
      ? [compared.old, (isOnIt && now) || compared.new]
      : [now ?? []].flat()
  const latencies = versions.flatMap(({ p95Ms }) => (p95Ms ? Number(p95Ms.toPrecision(3)) : []))
  const reading = pace?.timing?.rises?.name
  const { value = null, sinceRiseMs = null } = progress ?? {}
  return [
    ...figure('errors', versions.filter(({ requests }) => requests > 0).map(errorPercent), '%'),
    ...figure('p95', latencies, 'ms'),
    ...(reading && value !== null ? [{ name: reading, text: count(value) }] : []),
    ...(sinceRiseMs === null ? [] : [{ name: 'last rise', text: formatAge(sinceRiseMs + ageMs) }])
  ]
}

function figure(name: string, values: readonly (string | number)[], unit: string) {
  return values.length === 0 ? [] : [{ name, text: `${values.join(' → ')} ${unit}` }]
}

function errorPercent({ errors, requests }: Pick<Rates, 'errors' | 'requests'>): string {
  return ((100 * errors) / requests).toFixed(1)
}

const count = (value: number): string => value.toLocaleString('en-US')

/** What the node has counted with the release; null if its counts are about another one. */
function countedImpact({ figures }: NodeRow, release: string): NodeImpact | null {
  return figures?.impact && release.startsWith(figures.impact.release) ? figures.impact : null
}

/** Null until a node has run the release. In a sample, it covers only the listed nodes. */
export function impactOf({ nodes, release }: Rollout): Impact | null {
  const tried = nodes.filter((node) => hasRun(node, release))
  if (tried.length === 0) return null
  const counts = tried.map((node) => {
    // Libraries and older nodes report only the requests of their last attempt.
    const { requests = 0, errors = 0 } = node.rates?.release === release ? node.rates.new : {}
    const own = { requests, failed: errors, unanswered: 0, crashes: 0, hadOutage: false }
    const pausedMs = measuredPause([node], release)?.longestMs ?? 0
    const paused = Math.round((pausedMs * (node.pace?.requestsPerHour ?? 0)) / HOUR)
    return { ...own, ...countedImpact(node, release), paused }
  })
  const sum = (name: 'requests' | 'failed' | 'unanswered' | 'crashes' | 'paused'): number =>
    counts.reduce((total, one) => total + one[name], 0)
  const [requests, failed, unanswered] = [sum('requests'), sum('failed'), sum('unanswered')]
  const [crashes, paused] = [sum('crashes'), sum('paused')]
  const wentBack = tried.filter((node) => node.release !== release).length
  const hadOutage = counts.some((one) => one.hadOutage)
  const pause = measuredPause(nodes, release)
  const text = [
    `it ran on ${tried.length} of ${pluralize(nodes.length, 'node')}`,
    wentBack > 0 && `, and ${wentBack} went back`,
    requests > 0 && `; ${count(failed)} of ${count(requests)} requests failed`,
    failed > 0 && ` (${errorPercent({ errors: failed, requests })} %)`,
    unanswered > 0 && `, and ${count(unanswered)} were delayed or unanswered`,
    crashes > 0 && `; ${pluralize(crashes, 'crash', 'crashes')}`,
    pause !== null && `; ${describeMeasuredPause(pause)}`,
    paused > 0 && `, which affected about ${pluralize(paused, 'request')}`,
    hadOutage && '; the previous version was affected too, as in an outage'
  ]
    .filter(Boolean)
    .join('')
  const delayed = unanswered + paused
  return { nodes: tried.length, wentBack, requests, failed, delayed, crashes, hadOutage, text }
}
