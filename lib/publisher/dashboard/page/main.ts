/** The dashboard's page. It polls the server, and only renders what the server has derived. */
import { h, render, type ComponentChild } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import type { DashboardData, RolloutSummary } from '../../fleet/types.ts'
import { adoptionCard } from './adoption-chart.ts'
import {
  badge,
  command,
  el,
  formatAge,
  formatCount,
  formatSpan,
  placeholder,
  region,
  toneClass,
  tones
} from './elements.ts'
import { NodeTable } from './node-table.ts'
import { adviceCards, servingCard } from './problems.ts'
import { comparisonCard, releasesCard, rolloutCard, trustCard } from './rollout.ts'
import { distinctProblems } from './wording.ts'

const intervalMs = 1_000
/** The page counts as disconnected if a response takes longer. */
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
  const title = [...alerts(state), fleet?.name, 'Upswell'].filter(Boolean).join(' · ')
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
    h(
      'main',
      { class: lostForMs === null ? undefined : 'stale', tabIndex: -1 },
      warnings(state).map((text) =>
        h('p', { class: `banner ${toneClass('warn')}`, role: 'alert' }, text)
      ),
      fleet && servingCard(fleet),
      fleet && adviceCards(fleet),
      fleet && h(Channels, { fleet, extraAgeMs: lostForMs ?? 0 }),
      fleet && el('div', 'columns', releasesCard(fleet), trustCard(fleet))
    )
  ]
}

/** What is wrong, for the title of a tab in the background. */
function alerts({ fleet, lostForMs }: FleetState): readonly string[] {
  if (lostForMs !== null) return ['Disconnected']
  if (fleet === null) return []
  const count = distinctProblems(fleet.problems).length
  return [
    ...(fleet.peers === 0 ? ['No peers'] : []),
    ...fleet.rollouts.flatMap(({ serving }) =>
      serving.serving < serving.nodes ? serving.text : []
    ),
    ...(count > 0 ? [formatCount(count, 'problem')] : [])
  ]
}

/** It is never green, since it says nothing about the fleet's health. */
function connection({ fleet, lostForMs }: FleetState): ComponentChild {
  if (lostForMs !== null) return badge('Disconnected', 'bad')
  if (fleet === null) return badge('Loading', 'muted')
  if (fleet.peers === 0) return badge('No peers', 'warn')
  const age = fleet.ageMs === null ? '' : ` · last report ${formatAge(fleet.ageMs)}`
  return [el('span', 'muted', formatCount(fleet.peers, 'peer'), age), badge('Live', 'muted')]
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

/** The channel to show unless one is chosen: where something is wrong, or else where work goes on. */
function mostUrgent({ rollouts, problems, releases }: DashboardData): RolloutSummary | undefined {
  const isCritical = ({ channel }: RolloutSummary): boolean =>
    problems.some((problem) => problem.channel === channel && problem.severity === 'critical')
  const ranks: readonly ((rollout: RolloutSummary) => number | boolean)[] = [
    isCritical,
    ({ channel }) => problems.some((problem) => problem.channel === channel),
    ({ serving }) => serving.tone === 'bad',
    ({ headline }) => -Math.min(tones.indexOf(headline.tone), tones.indexOf('muted')),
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
  const nodes = h(NodeTable, { key: 'nodes', fleet, channel: shown, extraAgeMs })
  if (rollout === undefined) {
    const hint = ['Publish the first one with ', command('ota-publish release DIR')]
    return [region('Rollout', '', placeholder('No release yet', hint)), nodes]
  }
  const tabs = rollouts.map(({ channel, headline }) =>
    h(
      'button',
      { key: channel, 'aria-pressed': channel === shown, onClick: () => choose(channel) },
      channel,
      ' ',
      badge(headline.state, headline.tone)
    )
  )
  return [
    tabs.length > 1 && h('nav', { class: 'buttons', 'aria-label': 'Channels' }, tabs),
    rolloutCard(rollout, fleet),
    nodes,
    el('div', 'columns', adoptionCard(fleet, rollout), comparisonCard(rollout))
  ]
}

/** When an update removes the focused element, its card gets the focus, so that Tab goes on from there. */
function keepFocus(): void {
  let path: readonly EventTarget[] = []
  addEventListener('focusin', (event) => {
    path = event.composedPath()
  })
  new MutationObserver(() => {
    const [focused, ...ancestors] = path.filter((target) => target instanceof HTMLElement)
    if (focused?.isConnected !== false || document.activeElement !== document.body) return
    const successor = ancestors.find((one) => one.isConnected && one.hasAttribute('tabindex'))
    successor?.focus({ preventScroll: true })
  }).observe(document.body, { childList: true, subtree: true })
}

keepFocus()
render(h(App, null), document.body)
