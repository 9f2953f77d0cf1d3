/** The table of nodes, with its search, its pages and the meaning of each state. */
import { h, type ComponentChild } from 'preact'
import { useState } from 'preact/hooks'
import type { RunningProcess } from '../../../core/records/process-status.ts'
import type { DashboardData, NodeRow, ReleaseRow, RolloutRow } from '../../fleet/types.ts'
import {
  badge,
  card,
  command,
  definitions,
  el,
  formatAge,
  formatCount,
  placeholder,
  table
} from './elements.ts'
import { nodeMeanings } from './states.ts'
import { inviteNote, shownDetail, shownProcessName } from './wording.ts'

const pageSize = 50

/** A node's part in its channel's rollout, with what the node reports. */
type Entry = RolloutRow & { readonly node: NodeRow }

interface Props {
  readonly fleet: DashboardData
  /** Leaves out the nodes of the other tabs, except in a search; null if there are no tabs. */
  readonly channel: string | null
  /** The age of the data itself. */
  readonly extraAgeMs: number
}

/** Lists the exceptions first. Search covers all nodes, but only one page is rendered. */
export function NodeTable({ fleet, channel, extraAgeMs }: Props): ComponentChild {
  const [filter, setFilter] = useState({ query: '', state: '', page: 0 })
  const all = entriesOf(fleet)
  if (all.length === 0) {
    const hint = ['Start one with ', command('ota-node setup INVITE')]
    return card('Nodes', null, placeholder('No node has reported', hint))
  }
  const words = filter.query.toLowerCase().match(/\S+/g) ?? []
  const tab = words.length === 0 ? channel : null
  const otherTabs = fleet.rollouts.map((one) => one.channel).filter((name) => name !== tab)
  const listed = all.filter(({ node }) => tab === null || !otherTabs.includes(node.channel ?? ''))
  const matching = listed.filter((entry) => matches(entry, words))
  const withState = (state: string) => matching.filter((one) => state === '' || one.state === state)
  const found = withState(filter.state)
  const page = Math.max(0, Math.min(filter.page, Math.ceil(found.length / pageSize) - 1))
  const layout = layoutOf(fleet, listed, extraAgeMs)
  const rows = found.slice(page * pageSize, (page + 1) * pageSize).map((one) => row(one, layout))
  const search = h('input', {
    type: 'search',
    placeholder: 'Search name, label, version or state',
    'aria-label': 'Search nodes',
    value: filter.query,
    onInput: ({ target }: Event) =>
      setFilter({ ...filter, query: (target as HTMLInputElement).value, page: 0 })
  })
  const states = new Map(listed.map(({ state, tone }) => [state, tone]))
  const buttons = [...new Set(['', ...states.keys(), filter.state])].map((state) =>
    h(
      'button',
      {
        key: state,
        'aria-pressed': state === filter.state,
        onClick: () => setFilter({ ...filter, state, page: 0 })
      },
      `${state || 'all'} `,
      el('span', 'muted', withState(state).length.toLocaleString())
    )
  )
  // A sample that has room for followers contains every member.
  const size =
    fleet.sample && all.length === fleet.nodes.length
      ? `A random sample of ${all.length.toLocaleString()} of about ${formatCount(fleet.total, 'node')}`
      : formatCount(listed.length, 'node') + (tab === null ? '' : ` on ${tab}`)
  return card(
    'Nodes',
    size,
    el('div', 'toolbar', search, el('div', 'buttons', buttons)),
    rows.length === 0
      ? placeholder('No node matches', 'Change the search or the state filter.')
      : el('div', 'nodes', table(layout.columns, rows)),
    found.length > pageSize &&
      pager(page, found.length, (to) => setFilter({ ...filter, page: to })),
    definitions(
      [...states].map(([state, tone]) => [badge(state, tone), nodeMeanings[state]]),
      'States'
    ),
    layout.note !== null && el('p', 'muted', `Note: ${layout.note}.`)
  )
}

function entriesOf({ rollouts, otherRows, nodes }: DashboardData): readonly Entry[] {
  const reports = new Map(nodes.map((node) => [node.key, node]))
  // A node whose channel is unknown has a row in every rollout.
  const all = [...rollouts.flatMap(({ rows }) => rows), ...otherRows]
  return [...new Map(all.map((one) => [one.key, one])).values()].flatMap((one) => {
    const node = reports.get(one.key)
    return node === undefined ? [] : [{ ...one, node }]
  })
}

interface Layout extends Pick<DashboardData, 'releases' | 'problems'> {
  /** Without those that would be empty. */
  readonly columns: readonly string[]
  readonly note: string | null
  readonly extraAgeMs: number
}

function layoutOf(
  { releases, problems }: DashboardData,
  entries: readonly Entry[],
  extraAgeMs: number
): Layout {
  const nodes = entries.map(({ node }) => node)
  const columns = [
    'Name',
    'State',
    'Version',
    ...(entries.some(({ figures }) => figures.length > 0) ? ['Measured'] : []),
    ...(nodes.some((node) => labelsOf(node).length > 0) ? ['Labels'] : []),
    ...(nodes.some((node) => node.processes?.entries.length) ? ['Processes'] : []),
    'Last seen',
    'Reason'
  ]
  return { releases, problems, columns, note: inviteNote(nodes), extraAgeMs }
}

const processNotes = new Map([
  ['worker', ''],
  ['run', ' (scheduled run)'],
  ['background', ' (background tasks)']
])

/** A process of another release than the node's has its version. */
function processesOf(node: NodeRow, releases: readonly ReleaseRow[]): readonly string[] {
  const { checks = [], processes: { entries = [], omitted = 0 } = {} } = node
  const isServing = !['offline', 'unknown', 'down'].includes(node.state) && !node.faults?.app
  const main = checks
    .filter(({ name }) => isServing && name === 'web')
    .map((one) => shownProcessName(one, checks))
  const describe = ({ name, count, release, state }: RunningProcess): string => {
    const label = releases.find((one) => one.release.startsWith(release))?.label ?? release
    const version = node.release?.startsWith(release) ? '' : ` of ${label}`
    return `${name}${count > 1 ? ` ×${count}` : ''}${version}${processNotes.get(state) ?? ` (${state})`}`
  }
  return [...main, ...entries.map(describe), ...(omitted > 0 ? [`${omitted} more`] : [])]
}

function labelCell(texts: readonly string[]): ComponentChild {
  return el(
    'td',
    '',
    texts.map((text) => el('span', 'label', text))
  )
}

function labelsOf({ labels, kind, member, revoked, channel }: NodeRow): string[] {
  return [
    ...(member ? [] : [revoked ? 'revoked' : 'no invite']),
    ...(kind === 'library' ? [kind] : []),
    ...(channel === null || channel === 'stable' ? [] : [`channel ${channel}`]),
    ...Object.entries(labels).map(([name, value]) => `${name}=${value}`)
  ]
}

function matches(
  { name, version, state, note, key, node }: Entry,
  words: readonly string[]
): boolean {
  const processes = node.processes?.entries.map((entry) => entry.name) ?? []
  const text = [
    name,
    version,
    node.channel,
    state,
    note,
    node.detail,
    ...processes,
    ...labelsOf(node)
  ]
    .join(' ')
    .toLowerCase()
  // oxlint-disable-next-line messages/no-matching -- It looks for what the user has typed.
  return words.every((word) => text.includes(word) || (word.length >= 6 && key.startsWith(word)))
}

function row(entry: Entry, layout: Layout): ComponentChild {
  const { key, name, state, tone, version, figures, note, node } = entry
  const { columns, releases, problems, extraAgeMs } = layout
  const reason =
    shownDetail(node, layout.note !== null) || problems.find((one) => one.node?.key === key)?.text
  const measured = figures.map((one) => el('span', 'figure', `${one.name} ${one.text}`))
  return h(
    'tr',
    { key },
    h('td', { title: key }, el('strong', '', name)),
    el('td', '', badge(state, tone)),
    el('td', '', version ?? '–'),
    columns.includes('Measured') && el('td', '', measured),
    columns.includes('Labels') && labelCell(labelsOf(node)),
    columns.includes('Processes') && labelCell(processesOf(node, releases)),
    el('td', 'muted nowrap', formatAge(node.ageMs + extraAgeMs)),
    el('td', 'reason', state === 'measuring' ? note : reason)
  )
}

/** A button at the end of the list is not `disabled`, because it would lose the focus. */
function pager(page: number, count: number, go: (page: number) => void): ComponentChild {
  const end = Math.min(count, (page + 1) * pageSize)
  const button = (text: string, to: number, isAtEnd: boolean): ComponentChild =>
    h('button', { 'aria-disabled': isAtEnd, onClick: () => go(isAtEnd ? page : to) }, text)
  return el(
    'footer',
    'buttons',
    el('span', 'muted', `${page * pageSize + 1}–${end} of ${count.toLocaleString()}`),
    button('Previous', page - 1, page === 0),
    button('Next', page + 1, end === count)
  )
}
