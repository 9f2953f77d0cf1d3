import type { ComponentChild } from 'preact'
import type { FleetSnapshot } from '../../fleet/types.ts'
import { badge, card, el, placeholder, table } from './elements.ts'
import { formatDate, formatSpan } from './format.ts'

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
