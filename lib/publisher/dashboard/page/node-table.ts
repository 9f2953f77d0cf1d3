import { h, type ComponentChild } from 'preact'
import { useState } from 'preact/hooks'
import type { Problem } from '../../../core/problems/types.ts'
import type { RunningProcess } from '../../../core/records/process-status.ts'
import type { FleetSnapshot, NodeRow } from '../../fleet/types.ts'
import { badge, card, el, placeholder, table, toneOf, tones } from './elements.ts'
import { formatAge, formatCount } from './format.ts'
import { toneOfProblem } from './problems.ts'
import { inviteNote, shownDetail, shownNodeState, shownProcessName } from './wording.ts'

const pageSize = 50

interface Props {
  readonly list: FleetSnapshot
  /** Leaves out the nodes of the other tabs; null if there are none. */
  readonly channel: string | null
  /** The age of the list itself. */
  readonly extraAgeMs: number
}

/** Lists problems first. Search covers all nodes, but only one page is rendered. */
export function NodeTable({ list: all, channel, extraAgeMs }: Props): ComponentChild {
  const list = withoutFollowers(all)
  const [filter, setFilter] = useState({ query: '', state: '', page: 0 })
  const { sample, total } = list
  if (list.nodes.length === 0) {
    const command = el('code', '', 'ota-node setup INVITE')
    return card('Nodes', null, placeholder('No node has reported', 'Start one with ', command))
  }
  const otherTabs = list.rollouts.map((one) => one.channel).filter((name) => name !== channel)
  const nodes = list.nodes.filter((node) => !channel || !otherTabs.includes(node.channel ?? ''))
  const worst = new Map(list.problems.toReversed().map((problem) => [problem.node?.key, problem]))
  const urgency = (node: NodeRow): number => tones.indexOf(toneOfNode(node, worst.get(node.key)))
  const sorted = nodes.toSorted((a, b) => urgency(a) - urgency(b))
  const hasState = (state: string) =>
    sorted.filter((node) => state === '' || shownNodeState(node) === state)
  const words = filter.query.toLowerCase().split(/\s+/)
  const found = hasState(filter.state).filter((node) => matches(node, words))
  const page = Math.max(0, Math.min(filter.page, Math.ceil(found.length / pageSize) - 1))
  const layout = layoutOf(list, nodes, extraAgeMs)
  const rows = found
    .slice(page * pageSize, (page + 1) * pageSize)
    .map((node) => row(node, worst.get(node.key), layout))
  const search = h('input', {
    type: 'search',
    placeholder: 'Search name, label, version or reason',
    'aria-label': 'Search nodes',
    value: filter.query,
    onInput: ({ target }: Event) =>
      setFilter({ ...filter, query: (target as HTMLInputElement).value, page: 0 })
  })
  const buttons = [...new Set(['', ...sorted.map(shownNodeState), filter.state])].map((state) =>
    h(
      'button',
      {
        key: state,
        'aria-pressed': state === filter.state,
        onClick: () => setFilter({ ...filter, state, page: 0 })
      },
      `${state || 'all'} `,
      el('span', 'muted', hasState(state).length.toLocaleString())
    )
  )
  const size = formatCount(total, 'node')
  const shown = channel === null ? size : `${formatCount(nodes.length, 'node')} on ${channel}`
  return card(
    'Nodes',
    sample ? `A random sample of ${list.nodes.length.toLocaleString()} of about ${size}` : shown,
    el('div', 'toolbar', search, el('div', 'buttons', buttons)),
    rows.length === 0
      ? placeholder('No node matches', 'Change the search or the state filter.')
      : el('div', 'nodes', table(layout.columns, rows)),
    layout.note !== null && el('p', 'muted', `Note: ${layout.note}.`),
    found.length > pageSize && pager(page, found.length, (to) => setFilter({ ...filter, page: to }))
  )
}

/** The rollout's card sums them up. A sample that has room for followers contains every member. */
function withoutFollowers(list: FleetSnapshot): FleetSnapshot {
  const nodes = list.nodes.filter(({ follower }) => follower !== true)
  if (nodes.length === 0 || nodes.length === list.nodes.length) return list
  return { ...list, nodes, sample: false, total: nodes.length }
}

interface Layout extends Pick<FleetSnapshot, 'releases'> {
  /** Without those that would be empty. */
  readonly columns: readonly string[]
  readonly note: string | null
  /** Nodes with such a name are shown with their key. */
  readonly sharedNames: ReadonlySet<string>
  readonly extraAgeMs: number
}

function layoutOf(
  { releases }: FleetSnapshot,
  nodes: readonly NodeRow[],
  extraAgeMs: number
): Layout {
  const labels = nodes.some((node) => labelsOf(node).length > 0) ? ['Labels'] : []
  const processes = nodes.some((node) => node.processes?.entries.length) ? ['Processes'] : []
  const columns = ['Name', ...labels, 'Version', 'State', ...processes, 'Last seen', 'Reason']
  const names = nodes.map(({ name }) => name).toSorted()
  const sharedNames = new Set(names.filter((name, index) => name === names[index + 1]))
  return { releases, columns, sharedNames, note: inviteNote(nodes), extraAgeMs }
}

const processNotes = new Map([
  ['worker', ''],
  ['run', ' (scheduled run)'],
  ['background', ' (background tasks)']
])

/** A process of another release than the node's has its version. */
function processesOf(node: NodeRow, { releases }: Layout): readonly string[] {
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

/** The worse of its state and its problem. */
function toneOfNode({ state }: NodeRow, problem: Problem | undefined): (typeof tones)[number] {
  return problem === undefined || toneOf(state) === 'bad' ? toneOf(state) : toneOfProblem(problem)
}

function labelsOf({ labels, kind, member, revoked, channel }: NodeRow): string[] {
  return [
    ...(member ? [] : [revoked ? 'revoked' : 'no invite']),
    ...(kind === 'library' ? [kind] : []),
    ...(channel === null || channel === 'stable' ? [] : [`channel ${channel}`]),
    ...Object.entries(labels).map(([name, value]) => `${name}=${value}`)
  ]
}

function matches(node: NodeRow, words: readonly string[]): boolean {
  const { name, version, channel, state, detail, key } = node
  const processes = node.processes?.entries.map((entry) => entry.name) ?? []
  const text = [name, version, channel, state, detail, ...processes, ...labelsOf(node)]
    .join(' ')
    .toLowerCase()
  // oxlint-disable-next-line messages/no-matching -- It looks for what the user has typed.
  return words.every((word) => text.includes(word) || (word.length >= 6 && key.startsWith(word)))
}

function row(node: NodeRow, problem: Problem | undefined, layout: Layout): ComponentChild {
  const { columns, note, extraAgeMs } = layout
  const tone = toneOfNode(node, problem)
  return h(
    'tr',
    { key: node.key },
    h(
      'td',
      { title: node.key },
      el('strong', '', node.name),
      layout.sharedNames.has(node.name) && [' ', el('span', 'id', node.key.slice(0, 8))]
    ),
    columns.includes('Labels') && labelCell(labelsOf(node)),
    el('td', '', node.version ?? '–'),
    el('td', '', badge(shownNodeState(node), tone)),
    columns.includes('Processes') && labelCell(processesOf(node, layout)),
    el('td', 'muted nowrap', formatAge(node.ageMs + extraAgeMs)),
    el(
      'td',
      problem || tone === 'bad' ? '' : 'muted',
      shownDetail(node, note !== null) || problem?.text
    )
  )
}

function pager(page: number, count: number, go: (page: number) => void): ComponentChild {
  const end = Math.min(count, (page + 1) * pageSize)
  return el(
    'footer',
    'buttons',
    el('span', 'muted', `${page * pageSize + 1}–${end} of ${count.toLocaleString()}`),
    h('button', { disabled: page === 0, onClick: () => go(page - 1) }, 'Previous'),
    h('button', { disabled: end === count, onClick: () => go(page + 1) }, 'Next')
  )
}
