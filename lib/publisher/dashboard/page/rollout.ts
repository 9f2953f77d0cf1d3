/** The cards of a channel's current rollout, the history of releases, and the trust. */
import { h, type ComponentChild } from 'preact'
import type {
  Comparison,
  DashboardData,
  FleetSnapshot,
  Rates,
  ReleaseRow,
  RolloutSummary,
  Stage
} from '../../fleet/types.ts'
import {
  badge,
  card,
  definitions,
  el,
  formatCount,
  formatDate,
  formatSpan,
  placeholder,
  region,
  table,
  toneClass
} from './elements.ts'
import { rolloutMeanings } from './states.ts'
import { shownProcessName } from './wording.ts'

export function rolloutCard(rollout: RolloutSummary, fleet: DashboardData): ComponentChild {
  const { channel, release, label, headline, impact, clauses, stages } = rollout
  const heldBack =
    Object.entries(fleet.heldBack ?? {}).find(([name]) => name === channel)?.[1] ?? []
  const heading = el(
    'div',
    '',
    el('p', 'muted', `Channel ${channel} · release ${release.slice(0, 8)}`),
    el('h2', '', el('span', '', label), badge(headline.state, headline.tone)),
    el('p', 'muted', rolloutMeanings[headline.state])
  )
  const notes = clauses.filter(({ kind }) => kind === 'note')
  return region(
    'Rollout',
    `rollout ${toneClass(headline.tone)}`,
    el('header', '', heading, figures(rollout)),
    h('p', { class: 'verdict', role: 'status' }, `${headline.text}.`),
    impact && el('p', 'sentence', `${impact.text}.`),
    notes.map(({ text }) => el('p', 'muted', `${text}.`)),
    headline.state !== 'unknown' && [
      stages.length > 0 && el('ol', 'stages', stages.map(stageItem)),
      headline.state !== 'halted' && processList(rollout),
      heldBack.map((text) => el('p', 'muted held-back', `Held back: ${text}`)),
      followerList(rollout)
    ]
  )
}

function followerList({ followers }: RolloutSummary): ComponentChild {
  if (followers === undefined) return null
  const hint = followers.hint !== null && el('p', 'muted', followers.hint)
  return h('div', { 'aria-label': 'Followers' }, el('p', 'muted', followers.text), hint)
}

function processList({ processes = [] }: RolloutSummary): ComponentChild {
  const entries = processes.map(
    (one) => [shownProcessName(one, processes), `judged by ${one.text}`] as const
  )
  return entries.length > 0 && definitions(entries, 'Processes')
}

function figures({ stages, leftMs, idleLeftMs, inService }: RolloutSummary): ComponentChild {
  const idle = formatSpan(idleLeftMs ?? leftMs ?? 0)
  const stage = stages.filter(({ state }) => state !== 'pending').length
  return el(
    'dl',
    'figures',
    inService && figure('New nodes install', inService.label),
    stages.length > 0 && figure('Stage', `${stage} of ${stages.length}`),
    leftMs !== null && figure('Time left', leftMs < 1_000 ? 'due' : `~${formatSpan(leftMs)}`),
    leftMs !== null && idle !== formatSpan(leftMs) && figure('Without traffic', `~${idle}`)
  )
}

function figure(name: string, value: string): ComponentChild {
  return el('div', '', el('dt', '', name), el('dd', '', value))
}

function stageItem({ reach, durationMs, state, share = 0 }: Stage): ComponentChild {
  const attributes = {
    class: state,
    'aria-current': state === 'current',
    style: { '--share': `${Math.round(100 * share)}%` }
  }
  return h('li', attributes, el('strong', '', reach), el('span', 'muted', formatSpan(durationMs)))
}

const title = 'Errors and latency'

/** Both versions as measured on the nodes that upgraded. */
export function comparisonCard({ rates, label, headline }: RolloutSummary): ComponentChild {
  if (rates === null) {
    const hint = 'Nodes compare both versions when they upgrade while serving HTTP requests.'
    const heading = headline.tone === 'busy' ? 'No measurement yet' : 'Not measured'
    return card(title, null, placeholder(heading, hint))
  }
  const counts = `Measured only on the nodes that upgraded: ${formatCount(rates.old.requests, 'request')} to the previous version, ${rates.new.requests.toLocaleString()} to ${label}`
  return card(
    title,
    [el('span', 'key old', 'before'), el('span', 'key new', label)],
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
  if (releases.length === 0) {
    return card(
      'Releases',
      null,
      placeholder('No history', 'Releases are listed here with their signers.')
    )
  }
  const rows = releases.map((row) =>
    el(
      'tr',
      '',
      el('td', '', el('strong', '', row.label), ' ', el('span', 'id', row.release.slice(0, 8))),
      el('td', '', row.channel),
      el('td', '', releaseBadge(row, rollouts)),
      el('td', '', row.signers.join(', ')),
      el('td', 'muted nowrap', formatDate(row.issuedMs))
    )
  )
  const columns = ['Version', 'Channel', 'State', 'Signed by', 'Issued']
  return card('Releases', null, el('div', 'history', table(columns, rows)))
}

/** Only a channel's current release has a colour, since the others say nothing about the present. */
function releaseBadge(
  { release, state }: ReleaseRow,
  rollouts: readonly RolloutSummary[]
): ComponentChild {
  const current = rollouts.find((rollout) => rollout.release === release)
  if (current !== undefined) return badge(current.headline.state, current.headline.tone)
  const isInService = rollouts.some(({ inService }) => inService?.release === release)
  return badge(state === 'completed' && !isInService ? 'replaced' : state, 'muted')
}

export function trustCard({ trust, atMs }: FleetSnapshot): ComponentChild {
  if (trust === null) return card('Trust', null, placeholder('Not received', 'Waiting for a peer.'))
  const { version, expiresMs, warning, threshold, signers } = trust
  const left =
    expiresMs > atMs
      ? badge(`${formatSpan(expiresMs - atMs)} left`, warning === null ? 'muted' : 'warn')
      : badge('expired', 'bad')
  const facts = definitions([
    ['Expires', [formatDate(expiresMs), ' ', left]],
    ['Quorum', `${threshold} of ${signers.length}`],
    ['Signers', signers.join(', ')]
  ])
  return card('Trust', `version ${version}`, facts)
}
