/** Elements shared by the panels. Preact renders all strings as text. */
import { h, type ComponentChild } from 'preact'

/** Most urgent first. */
export const tones = ['bad', 'warn', 'busy', 'idle', 'good'] as const
type Tone = (typeof tones)[number]

const statesByTone: Readonly<Record<Tone, readonly string[]>> = {
  bad: ['halted', 'aborted', 'rejected', 'failed', 'failing', 'down', 'unhealthy', 'pending-halt'],
  warn: ['stalled', 'hold', 'held', 'offline', 'rolling-back', 'outage', 'retrying'],
  busy: [
    'filling',
    'baking',
    'shadow',
    'installing',
    'downloading',
    'upgrading',
    'trial',
    'planned'
  ],
  idle: [],
  good: ['completed', 'running', 'in service']
}
const stateNames = new Map([
  ['filling', 'rolling out'],
  ['baking', 'observing'],
  ['hold', 'blocked'],
  ['planned', 'planned switch'],
  ['pending-halt', 'halting'],
  ['rolling-back', 'rolling back']
])

export function toneOf(state: string): Tone {
  return tones.find((tone) => statesByTone[tone].includes(state)) ?? 'idle'
}

export function el(tag: string, classes: string, ...children: ComponentChild[]): ComponentChild {
  return h(tag, { class: classes || undefined }, ...children)
}

export function badge(state: string, tone: Tone = toneOf(state)): ComponentChild {
  return el('span', `badge ${tone}`, stateNames.get(state) ?? state)
}

export function card(
  title: string,
  aside: ComponentChild,
  ...body: ComponentChild[]
): ComponentChild {
  const header = el('header', '', el('h2', '', title), el('div', 'muted', aside))
  return h('section', { class: 'card', 'aria-label': title }, header, ...body)
}

export function placeholder(title: string, ...hint: ComponentChild[]): ComponentChild {
  return el('div', 'placeholder', el('strong', '', title), el('p', '', ...hint))
}

export function table(columns: readonly string[], rows: ComponentChild[]): ComponentChild {
  const head = el('thead', '', el('tr', '', ...columns.map((name) => el('th', '', name))))
  return el('div', 'scroll', el('table', '', head, el('tbody', '', rows)))
}
