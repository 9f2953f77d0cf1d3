import { h, render, type ComponentChild } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import type { DashboardData, RolloutSummary } from '../../fleet/types.ts'
import { adoptionCard } from './adoption-chart.ts'
import { comparisonCard, rolloutCard, shownState, releasesCard, trustCard } from './rollout.ts'
import { badge, el, placeholder, toneOf } from './elements.ts'
import { formatAge, formatCount, formatSpan } from './format.ts'
import { NodeTable } from './node-table.ts'
import { leadingCards } from './problems.ts'
import { distinctProblems } from './wording.ts'

const intervalMs = 1_000
const timeoutMs = 5_000

interface FleetState {
  readonly fleet: DashboardData | null
  /** Time since the last response, or null while the server answers. */
  readonly lostForMs: number | null
}

/** Polls the server. The last data is kept while it is unreachable. */
function useFleet(): FleetState {
  const [state, setState] = useState<FleetState>({ fleet: null, lostForMs: null })
  useEffect(() => {
    let receivedMs = Date.now()
    let timer = 0
    const poll = async (): Promise<void> => {
      try {
        const response = await fetch('api/fleet', { signal: AbortSignal.timeout(timeoutMs) })
        if (!response.ok) throw new Error(response.statusText)
        setState({ fleet: (await response.json()) as DashboardData, lostForMs: null })
        receivedMs = Date.now()
      } catch {
        setState(({ fleet }) => ({ fleet, lostForMs: Date.now() - receivedMs }))
      }
      timer = setTimeout(() => void poll(), intervalMs)
    }
    void poll()
    return () => clearTimeout(timer)
  }, [])
  return state
}

function App(): ComponentChild {
  const state = useFleet()
  const { fleet, lostForMs } = state
  const count = distinctProblems(fleet?.problems ?? []).length
  const title = [count > 0 && formatCount(count, 'problem'), fleet?.name, 'Upswell']
    .filter(Boolean)
    .join(' · ')
  useEffect(() => {
    document.title = title
  }, [title])
  const logo = h('img', { src: 'icon.svg', alt: '', width: 26, height: 26 })
  return [
    el(
      'header',
      'top',
      logo,
      el('strong', '', 'Upswell'),
      el('h1', '', fleet?.name ?? fleet?.network.slice(0, 8)),
      connection(state)
    ),
    el(
      'main',
      lostForMs === null ? '' : 'stale',
      fleet && leadingCards(fleet),
      warnings(state).map((text) => h('p', { class: 'banner warn', role: 'alert' }, text)),
      fleet && [
        h(Channels, { fleet, extraAgeMs: lostForMs ?? 0 }),
        el('div', 'columns', releasesCard(fleet), trustCard(fleet))
      ]
    )
  ]
}

function connection({ fleet, lostForMs }: FleetState): ComponentChild {
  if (lostForMs !== null) return el('span', 'badge bad', 'Disconnected')
  if (fleet === null) return el('span', 'badge idle', 'Loading')
  if (fleet.peers === 0) return el('span', 'badge warn', 'No peers')
  const age = fleet.ageMs === null ? '' : ` · last report ${formatAge(fleet.ageMs)}`
  return [
    el('span', 'muted', formatCount(fleet.peers, 'peer'), age),
    el('span', 'badge good', 'Live')
  ]
}

function warnings({ fleet, lostForMs }: FleetState): string[] {
  const texts = fleet?.trust?.warning ? [`The signers' ${fleet.trust.warning}`] : []
  if (lostForMs !== null) {
    texts.unshift(
      `The dashboard server is not answering. This page is ${formatSpan(lostForMs)} old and will reconnect by itself.`
    )
  } else if (fleet?.peers === 0) {
    const age =
      fleet.ageMs === null
        ? ' If nodes are running, check --peers and --bootstrap.'
        : ` The last report arrived ${formatAge(fleet.ageMs)}.`
    texts.unshift(`No peer is connected, so the state of the fleet is unknown.${age}`)
  }
  return texts
}

const isOpen = ({ state }: RolloutSummary): boolean =>
  toneOf(state) === 'busy' || ['failing', 'hold', 'stalled', 'pending-halt'].includes(state)

/** The channel to show unless one is chosen: where something is wrong, or else where work goes on. */
function mostUrgent({ rollouts, problems, releases }: DashboardData): RolloutSummary | undefined {
  const isCritical = ({ channel }: RolloutSummary): boolean =>
    problems.some((problem) => problem.channel === channel && problem.severity === 'critical')
  const ranks: readonly ((rollout: RolloutSummary) => number | boolean)[] = [
    isCritical,
    ({ channel }) => problems.some((problem) => problem.channel === channel),
    ({ state }) => state === 'halted' || state === 'failing',
    isOpen,
    ({ nodes }) => nodes,
    ({ channel }) => channel === 'stable',
    ({ channel }) => channel === releases[0]?.channel
  ]
  return rollouts.toSorted(
    (a, b) => ranks.map((rank) => Number(rank(b)) - Number(rank(a))).find(Boolean) ?? 0
  )[0]
}

interface ChannelsProps {
  readonly fleet: DashboardData
  /** The age of the data. */
  readonly extraAgeMs: number
}

function Channels({ fleet, extraAgeMs }: ChannelsProps): ComponentChild {
  const [chosen, choose] = useState<string | null>(null)
  const { rollouts } = fleet
  const rollout = rollouts.find(({ channel }) => channel === chosen) ?? mostUrgent(fleet)
  const shown = rollouts.length > 1 ? (rollout?.channel ?? null) : null
  const nodes = h(NodeTable, { key: 'nodes', list: fleet, channel: shown, extraAgeMs })
  if (rollout === undefined) {
    const command = el('code', '', 'ota-publish release DIR')
    const empty = placeholder('No release yet', 'Publish the first one with ', command)
    return [el('section', 'card', empty), nodes]
  }
  const tabs = rollouts.map((tab) =>
    h(
      'button',
      { 'aria-pressed': tab === rollout, onClick: () => choose(tab.channel) },
      tab.channel,
      ' ',
      badge(shownState(tab))
    )
  )
  return [
    tabs.length > 1 && h('nav', { class: 'buttons', 'aria-label': 'Channels' }, tabs),
    rolloutCard(rollout, fleet),
    el('div', 'columns', adoptionCard(fleet, rollout), comparisonCard(fleet, rollout)),
    nodes
  ]
}

render(h(App, null), document.body)
