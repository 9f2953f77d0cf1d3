import { h, type ComponentChild } from 'preact'
import type { RolloutSummary, Stage } from '../../fleet/types.ts'
import { badge, el, toneOf } from './elements.ts'
import { formatSpan } from './format.ts'

/** The verdict, key figures and stages of a channel's current release. */
export function rolloutCard(rollout: RolloutSummary): ComponentChild {
  const { channel, release, label, state, summary, stages } = rollout
  const isKnown = state !== 'unknown'
  const abort = el('code', '', `ota-publish abort ${release.slice(0, 8)}`)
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
    h('p', { class: 'verdict', role: 'status' }, summary),
    ['halted', 'stalled', 'failing'].includes(state) &&
      el('p', 'muted', 'Publish a fix, or end this rollout with ', abort),
    isKnown && stages.length > 0 && el('ol', 'stages', stages.map(stageItem))
  )
}

function figures(rollout: RolloutSummary): ComponentChild {
  const { running, nodes, failures, stages, leftMs, idleLeftMs, inService } = rollout
  const idle = formatSpan(idleLeftMs ?? leftMs ?? 0)
  const stage = stages.filter(({ state }) => state !== 'pending').length
  return el(
    'dl',
    'figures',
    inService && figure('In service', inService.label),
    figure('On this release', `${running.toLocaleString()} of ${nodes.toLocaleString()}`),
    figure('Failed', failures.toLocaleString()),
    stages.length > 0 && figure('Stage', `${stage} of ${stages.length}`),
    leftMs !== null && figure('Time left', leftMs < 1_000 ? 'due' : `~${formatSpan(leftMs)}`),
    leftMs !== null && idle !== formatSpan(leftMs) && figure('Without traffic', `~${idle}`)
  )
}

function figure(name: string, value: string): ComponentChild {
  return el('div', '', el('dt', '', name), el('dd', '', value))
}

function stageItem({ reach, durationMs, state }: Stage): ComponentChild {
  const attributes = { class: state, 'aria-current': state === 'current' }
  return h('li', attributes, el('strong', '', reach), el('span', 'muted', formatSpan(durationMs)))
}
