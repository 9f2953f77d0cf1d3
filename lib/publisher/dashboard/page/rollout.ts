import { h, type ComponentChild } from 'preact'
import type {
  RolloutSummary,
  Stage,
  Comparison,
  Rates,
  DashboardData,
  FleetSnapshot,
  NodeRow
} from '../../fleet/types.ts'
import { badge, el, toneOf, card, placeholder, table } from './elements.ts'
import { formatSpan, formatCount, formatDate } from './format.ts'
import { shownProcessName, stateSentence } from './wording.ts'

/** A release that is in trouble does not look as if it were rolling out normally. */
export function shownState({ state, troubled = 0, delay }: RolloutSummary): string {
  if (delay !== undefined) return delay
  return troubled > 0 && toneOf(state) === 'busy' ? 'failing' : state
}

/** The verdict, key figures and stages of a channel's current release. */
export function rolloutCard(rollout: RolloutSummary, fleet: DashboardData): ComponentChild {
  const { channel, release, label, stages } = rollout
  const heldBack =
    Object.entries(fleet.heldBack ?? {}).find(([name]) => name === channel)?.[1] ?? []
  const state = shownState(rollout)
  const share = stageShare(rollout, fleet.nodes)
  const isKnown = state !== 'unknown'
  const heading = el(
    'div',
    '',
    el('p', 'muted', `Channel ${channel} · release ${release.slice(0, 8)}`),
    el('h2', '', label, badge(state))
  )
  return h(
    'section',
    { class: `card rollout ${toneOf(state)}`, 'aria-label': 'Rollout' },
    el('header', '', heading, isKnown && figures(rollout)),
    h('p', { class: 'verdict', role: 'status' }, stateSentence(rollout)),
    rollout.awaited !== undefined && el('p', 'muted', rollout.awaited),
    isKnown &&
      stages.length > 0 &&
      el(
        'ol',
        'stages',
        stages.map((stage) => stageItem(stage, share))
      ),
    isKnown && state !== 'halted' && processList(rollout),
    isKnown && heldBack.map((text) => el('p', 'muted held-back', `Held back: ${text}`)),
    isKnown && followerList(rollout)
  )
}

function followerList({ followers }: RolloutSummary): ComponentChild {
  if (followers === undefined) return null
  const hint = followers.hint !== null && el('p', 'muted', followers.hint)
  return h('div', { 'aria-label': 'Followers' }, el('p', 'muted', followers.text), hint)
}

function processList({ processes = [] }: RolloutSummary): ComponentChild {
  const items = processes.map((one) => [
    el('dt', '', shownProcessName(one, processes)),
    el('dd', '', `judged by ${one.text}`)
  ])
  return items.length > 0 && h('dl', { class: 'facts', 'aria-label': 'Processes' }, items)
}

function figures(rollout: RolloutSummary): ComponentChild {
  const { running, nodes, failures, troubled = 0, stages, leftMs, idleLeftMs, inService } = rollout
  const { offline = 0, down = 0 } = rollout
  const idle = formatSpan(idleLeftMs ?? leftMs ?? 0)
  const stage = stages.filter(({ state }) => state !== 'pending').length
  return el(
    'dl',
    'figures',
    inService && figure('In service', inService.label),
    figure(
      'On this release',
      `${(running - offline - down).toLocaleString()} of ${nodes.toLocaleString()}`
    ),
    offline > 0 && figure('Offline', offline.toLocaleString()),
    down > 0 && figure('No working app', down.toLocaleString()),
    figure(
      troubled > failures ? 'Failing' : 'Failed',
      Math.max(failures, troubled).toLocaleString()
    ),
    stages.length > 0 && figure('Stage', `${stage} of ${stages.length}`),
    leftMs !== null && figure('Time left', leftMs < 1_000 ? 'due' : `~${formatSpan(leftMs)}`),
    leftMs !== null && idle !== formatSpan(leftMs) && figure('Without traffic', `~${idle}`)
  )
}

function figure(name: string, value: string): ComponentChild {
  return el('div', '', el('dt', '', name), el('dd', '', value))
}

/** An unfinished stage never looks empty or full. */
const shownShare = { min: 0.05, max: 0.95 }

/** How far the current stage is: by the node with the fewest of its requests, or else by time. */
function stageShare(
  { release, stages, leftMs }: RolloutSummary,
  nodes: readonly NodeRow[]
): number {
  const counted = nodes.flatMap((node) => {
    const awaits = node.release === release ? node.pace?.awaits : null
    return awaits?.kind === 'requests' ? awaits.requests / Math.max(1, awaits.needed) : []
  })
  const open = stages.filter(({ state }) => state !== 'done').map(({ durationMs }) => durationMs)
  const spentMs = open.reduce((sum, ms) => sum + ms, 0) - (leftMs ?? Infinity)
  const share = counted.length > 0 ? Math.min(...counted) : spentMs / Math.max(1, open[0] ?? 0)
  return Math.min(shownShare.max, Math.max(shownShare.min, share))
}

function stageItem({ reach, durationMs, state }: Stage, share: number): ComponentChild {
  const attributes = {
    class: state,
    'aria-current': state === 'current',
    style: { '--share': `${Math.round(100 * share)}%` }
  }
  return h('li', attributes, el('strong', '', reach), el('span', 'muted', formatSpan(durationMs)))
}

const title = 'Errors and latency'

/** Both versions as measured on the nodes that upgraded. Errors elsewhere are stated apart. */
export function comparisonCard({ nodes }: FleetSnapshot, rollout: RolloutSummary): ComponentChild {
  const { rates, label, state, channel, release } = rollout
  const elsewhere = nodes.flatMap((node) =>
    node.channel === channel && node.follower !== true && node.release !== release
      ? (node.faults?.errors ?? [])
      : []
  )
  const total = (field: 'count' | 'requests'): number =>
    elsewhere.reduce((sum, errors) => sum + errors[field], 0)
  const share = Number(((100 * total('count')) / Math.max(1, total('requests'))).toPrecision(3))
  const others =
    elsewhere.length > 0 &&
    el(
      'p',
      'banner bad',
      `Now: ${share} % errors on ${formatCount(elsewhere.length, 'node')} without ${label}`
    )
  if (rates === null) {
    const hint = 'Nodes compare both versions when they upgrade while serving HTTP requests.'
    return card(
      title,
      null,
      others,
      placeholder(toneOf(state) === 'busy' ? 'No measurement yet' : 'Not measured', hint)
    )
  }
  const counts = `Measured only on the nodes that upgraded: ${formatCount(rates.old.requests, 'request')} to the previous version, ${rates.new.requests.toLocaleString()} to ${label}`
  return card(
    title,
    [el('span', 'key old', 'before'), el('span', 'key new', label)],
    others,
    barPair('Error rate', '%', rates, ({ errors, requests }) =>
      requests === 0 ? null : (100 * errors) / requests
    ),
    barPair('Median latency', 'ms', rates, ({ p50Ms }) => p50Ms),
    barPair('p95 latency', 'ms', rates, ({ p95Ms }) => p95Ms),
    el('p', 'muted', counts)
  )
}

function barPair(
  name: string,
  unit: string,
  rates: Comparison,
  read: (rates: Rates) => number | null
): ComponentChild {
  const max = Math.max(1, read(rates.old) ?? 0, read(rates.new) ?? 0)
  const bars = (['old', 'new'] as const).map((version) => {
    const value = read(rates[version])
    const style = { width: `${(100 * (value ?? 0)) / max}%` }
    return [
      h(
        'div',
        { class: `bar ${version}`, role: 'img', 'aria-label': version },
        h('div', { style })
      ),
      el('span', 'value', value === null ? '–' : `${Number(value.toPrecision(3))} ${unit}`)
    ]
  })
  return el('div', 'bars', el('span', 'name', name), bars)
}

export function releasesCard({ releases, rollouts }: FleetSnapshot): ComponentChild {
  const inService = new Set(rollouts.map((rollout) => rollout.inService?.release))
  if (releases.length === 0) {
    return card(
      'Releases',
      null,
      placeholder('No history', 'Releases are listed here with their signers.')
    )
  }
  const rows = releases.map(({ release, label, channel, state, signers, issuedMs }) =>
    el(
      'tr',
      '',
      el('td', '', el('strong', '', label), ' ', el('span', 'id', release.slice(0, 8))),
      el('td', '', channel),
      el('td', '', badge(inService.has(release) && state === 'completed' ? 'in service' : state)),
      el('td', '', signers.join(', ')),
      el('td', 'muted nowrap', formatDate(issuedMs))
    )
  )
  const columns = ['Version', 'Channel', 'State', 'Signed by', 'Issued']
  return card('Releases', null, el('div', 'history', table(columns, rows)))
}

export function trustCard({ trust, atMs }: FleetSnapshot): ComponentChild {
  if (trust === null) return card('Trust', null, placeholder('Not received', 'Waiting for a peer.'))
  const { version, expiresMs, warning, threshold, signers } = trust
  const left =
    expiresMs > atMs
      ? el(
          'span',
          `badge ${warning === null ? 'good' : 'warn'}`,
          `${formatSpan(expiresMs - atMs)} left`
        )
      : el('span', 'badge bad', 'expired')
  const facts = [
    ['Expires', [formatDate(expiresMs), ' ', left]],
    ['Quorum', `${threshold} of ${signers.length}`],
    ['Signers', signers.join(', ')]
  ].map(([name, value]) => [el('dt', '', name), el('dd', '', value)])
  return card('Trust', `version ${version}`, el('dl', 'facts', facts))
}
