/** Renders the descriptions of rollouts as lines, for `status`, `watch` and `release --wait`. */
import { escapeText, formatTable, pluralize } from '../../../core/base/format-text.ts'
import { countServers, isOtherChannel } from '../../../core/problems/wording.ts'
import { shownProcessName } from '../../../publisher/dashboard/page/wording.ts'
import { tally } from '../../../publisher/fleet/followers.ts'
import { heldBackLines } from '../../../publisher/fleet/held-back.ts'
import type {
  FleetSnapshot,
  NodeList,
  RolloutRow,
  RolloutSummary,
  Stage,
  Tone
} from '../../../publisher/fleet/types.ts'
import { wrapText } from '../../shared/output.ts'
import {
  isAdvisedBy,
  labelled,
  leadingRows,
  outlookRows,
  problemRows
} from '../../shared/problem-rows.ts'
import { countLine, followerLines } from './nodes.ts'
import { timeLeftText } from './plan.ts'

export type FleetView = NodeList & Pick<FleetSnapshot, 'problems' | 'rollouts'>

/** The text is escaped. A row without a label continues the one before it. A command is never wrapped. */
export type Row = readonly [label: string, text: string, style?: Tone | 'command']

/** Where the lines go. */
export interface Layout {
  /** In columns and lines; infinite where nothing has to fit. */
  readonly width: number
  readonly height: number
  /** Whether the lines are redrawn, so that they can have a progress bar. */
  readonly isLive?: boolean
  readonly paint: (tone: Tone, text: string) => string
  readonly completeHints: (text: string) => string
}

export const plainLayout: Layout = {
  width: Infinity,
  height: Infinity,
  paint: (_, text) => text,
  completeHints: (text) => text
}

/** A fleet with more nodes lists only its canaries and exceptions, and at most this many. */
const listedMax = 12
/** In columns. */
const barWidth = 24

/** The whole view. `detailsOf` gives the rows that only one command has below a rollout. */
export function fleetLines(
  view: FleetView,
  layout: Layout,
  detailsOf: (rollout: RolloutSummary) => readonly Row[],
  last: readonly Row[] = []
): readonly string[] {
  const { problems, rollouts } = view
  const options = rowOptions(view)
  const rows = rollouts.flatMap((rollout): Row[] => [
    ...labelled('channel', rollouts.length > 1 ? [escapeText(rollout.channel)] : []),
    headlineRow(rollout),
    ...progressRows(rollout, layout),
    ...resultRows(view, rollout),
    ...detailsOf(rollout)
  ])
  const lead = [servingRow(view), ...styled(leadingRows(problems, rollouts, options))]
  const lines = formatRows([...lead, ...rows, ...last], layout)
  const height = (layout.height - lines.length) / rollouts.length - 1
  const tables = rollouts.map((rollout) => nodeLines(view, rollout, { ...layout, height }))
  return [...lines, ...tables.flatMap((table) => (table.length === 0 ? [] : ['', ...table]))]
}

/** The summary with which a command ends. The result and the next command come last, where people look. */
export function closingLines(view: FleetView, layout: Layout): readonly string[] {
  const { problems, rollouts } = view
  const options = { ...rowOptions(view), isAdvised: isAdvisedBy.bind(null, rollouts) }
  const rows = [
    servingRow(view),
    ...styled(problemRows(problems, options)),
    ...rollouts.flatMap((rollout) => [headlineRow(rollout), ...resultRows(view, rollout)]),
    ...styled(outlookRows(rollouts, options))
  ]
  const tables = rollouts.flatMap((rollout) => nodeLines(view, rollout, layout))
  const lines = formatRows(rows, layout)
  return lines.toSpliced(formatRows(rows.slice(0, 1), layout, rows).length, 0, ...tables)
}

export function rowOptions(view: FleetView) {
  const { rollouts } = view
  const hasChannels = rollouts.length > 1 || rollouts.some(({ channel }) => isOtherChannel(channel))
  return { hasChannels, fleet: view }
}

const labelStyles: Readonly<Record<string, Row[2]>> = {
  PROBLEM: 'bad',
  problem: 'warn',
  '': 'command'
}

/** Styles the rows of problems and outlooks. */
export function styled(rows: readonly (readonly [string, string])[]): Row[] {
  return rows.map(([label, text]) => {
    const style = labelStyles[label]
    return style === undefined ? [label, text] : [label, text, style]
  })
}

/** Aligns the texts after the longest label of `aligned`, and wraps them. */
export function formatRows(rows: readonly Row[], layout: Layout, aligned = rows): string[] {
  const indent = Math.max(...aligned.map(([label]) => label.length)) + 2
  return rows.flatMap(([label, plain, style]) => {
    const text = layout.completeHints(plain)
    const parts = style === 'command' ? [text] : wrapText(text, layout.width - indent)
    return parts
      .map((part, index) => (index === 0 ? label : '').padEnd(indent) + part)
      .map((line) => (style && style !== 'command' ? layout.paint(style, line) : line))
  })
}

/** How many nodes serve now, and what the nodes do. */
function servingRow(view: FleetView): Row {
  const { rollouts, nodes: all } = view
  const rows = rollouts.flatMap((rollout) => rollout.rows)
  if (view.peers === 0) return ['nodes', 'how many serve is unknown', 'warn']
  if (rows.length === 0) return ['nodes', countLine(view, all)]
  const sum = (field: 'serving' | 'nodes'): number =>
    rollouts.reduce((total, { serving }) => total + serving[field], 0)
  const [serving, nodes] = [sum('serving'), sum('nodes')]
  const keys = new Set(rows.map(({ key }) => key))
  const servers = countServers(all.filter(({ key }) => keys.has(key)))
  const isSample = view.sample && rows.length === all.length
  const states = tally(rows.map(({ state }) => state)).map(([state, count]) => `${count} ${state}`)
  const revoked = all.filter((node) => node.revoked === true).length
  // Programs with the library count only while they are online.
  const share = nodes === 0 ? `${pluralize(rows.length, 'node')}, none` : `${serving} of ${nodes}`
  const text = [
    `${isSample ? 'about ' : ''}${share} serving`,
    servers < rows.length ? `, on ${pluralize(servers, 'server')}` : '',
    `${isSample ? `; in a random sample of ${rows.length}` : ''}: ${states.join(', ')}`,
    revoked > 0 ? `; not counted: ${revoked} revoked` : ''
  ].join('')
  return serving === nodes ? ['nodes', text] : ['nodes', text, serving === 0 ? 'bad' : 'warn']
}

function headlineRow({ headline }: RolloutSummary): Row {
  return ['rollout', escapeText(headline.text), headline.tone]
}

/** Such as `stage 1 of 3, about 3 min left`; empty unless the rollout advances as planned. */
export function progressText(rollout: RolloutSummary): string {
  const { stages, headline, delay, state } = rollout
  if (headline.tone !== 'busy' || delay !== undefined) return ''
  const stage = stages.findIndex((one) => one.state === 'current') + 1
  const hasPlace = (state === 'filling' || state === 'baking') && stage > 0 && stages.length > 1
  const parts = [hasPlace && `stage ${stage} of ${stages.length}`, timeLeftText(rollout)]
  return parts.filter(Boolean).join(', ')
}

function progressRows(rollout: RolloutSummary, { isLive, paint }: Layout): Row[] {
  const text = progressText(rollout)
  if (text === '') return []
  return [['', isLive ? `${paint('busy', progressBar(rollout.stages))}  ${text}` : text]]
}

/** Each stage takes the share of the bar that it takes of the planned time. */
function progressBar(stages: readonly Stage[]): string {
  const timeOf = (weight: (stage: Stage) => number): number =>
    stages.reduce((sum, stage) => sum + stage.durationMs * weight(stage), 0)
  const done = timeOf(({ state, share = 0 }) => (state === 'done' ? 1 : share))
  const whole = timeOf(() => 1)
  return '█'.repeat(Math.floor((barWidth * done) / Math.max(1, whole))).padEnd(barWidth, '░')
}

/** What has and has not been checked, and what the release has cost. */
function resultRows(view: FleetView, rollout: RolloutSummary): Row[] {
  const { clauses, impact, state, headline } = rollout
  const isEventless =
    headline.tone === 'busy' &&
    impact !== undefined &&
    !impact.hadOutage &&
    impact.failed + impact.wentBack + impact.crashes === 0
  const notes = clauses.flatMap(({ kind, text }) => (kind === 'note' ? escapeText(text) : []))
  // After a halt, the checks that have passed would only hide the one that failed.
  const processes = state === 'halted' ? [] : (rollout.processes ?? [])
  const checks = processes.map(
    (one) => `${escapeText(shownProcessName(one, processes))}: ${one.text}`
  )
  return [
    ...labelled('', notes),
    ...labelled('judged by', checks),
    ...labelled('held back', heldBackLines(view, rollout).map(escapeText)),
    ...labelled('followers', followerLines(rollout)),
    ...labelled('summary', impact && !isEventless ? [impact.text] : [])
  ]
}

/** The table of nodes, with a column for each figure that any of them has. */
function nodeLines({ rollouts }: FleetView, rollout: RolloutSummary, layout: Layout): string[] {
  const { rows: all, channel } = rollout
  const wanted = all.length > listedMax ? all.filter(({ isNotable }) => isNotable) : all
  const rows = wanted.slice(0, listedMax)
  if (rows.length === 0) return []
  const columns = [...new Set(rows.flatMap(({ figures }) => figures.map(({ name }) => name)))]
  const title = rollouts.length > 1 ? `NODE (${channel})` : 'NODE'
  const header = [title, 'VERSION', 'STATE', ...columns.map((name) => name.toUpperCase()), '']
  const cellsOf = ({ name, version, state, figures }: RolloutRow): string[] => [
    name,
    version ?? '-',
    state,
    ...columns.map((column) => figures.find((one) => one.name === column)?.text ?? '-'),
    ''
  ]
  const [head = '', ...body] = formatTable(
    [header, ...rows.map(cellsOf)].map((cells) => cells.map(escapeText))
  )
  const lines = [layout.paint('muted', head.trimEnd())]
  for (const [index, { tone, note }] of rows.entries()) {
    const [cells = '', text] = [body[index], escapeText(note)]
    const own =
      text === '' || (cells + text).length <= layout.width
        ? [(cells + text).trimEnd()]
        : [cells.trimEnd(), ...wrapText(text, layout.width - 2).map((part) => `  ${part}`)]
    const isCut = index > 0 && lines.length + own.length >= layout.height
    if (isCut) return [...lines, otherNodes(all.length - index)]
    lines.push(...own.map((line) => (tone === 'good' ? line : layout.paint(tone, line))))
  }
  return rows.length === all.length ? lines : [...lines, otherNodes(all.length - rows.length)]
}

function otherNodes(count: number): string {
  return `and ${pluralize(count, 'more node')}`
}
