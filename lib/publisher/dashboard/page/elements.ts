/** Elements and number formats that the cards share. Preact renders all strings as text. */
import { h, type ComponentChild } from 'preact'
import type { Tone } from '../../fleet/types.ts'

/** Most urgent first. */
export const tones: readonly Tone[] = ['bad', 'warn', 'busy', 'muted', 'good']

/** The class that gives an element the variable `--tone`. */
export const toneClass = (tone: Tone): string => `tone-${tone}`

export function el(tag: string, classes: string, ...children: ComponentChild[]): ComponentChild {
  return h(tag, { class: classes || undefined }, ...children)
}

export function badge(text: string, tone: Tone): ComponentChild {
  return el('span', `badge ${toneClass(tone)}`, text)
}

/** A command to copy. Tab reaches it, and selects it. */
export function command(text: string): ComponentChild {
  return h('code', { tabIndex: 0, onFocus: selectText }, text)
}

function selectText({ currentTarget }: Event): void {
  getSelection()?.selectAllChildren(currentTarget as Node)
}

/** A named part of the page. It gets the focus if a focused element inside it disappears. */
export function region(name: string, classes: string, ...body: ComponentChild[]): ComponentChild {
  const attributes = { key: name, class: `card ${classes}`, 'aria-label': name, tabIndex: -1 }
  return h('section', attributes, ...body)
}

export function card(
  title: string,
  aside: ComponentChild,
  ...body: ComponentChild[]
): ComponentChild {
  const header = el('header', '', el('h2', '', title), el('div', 'muted', aside))
  return region(title, '', header, ...body)
}

export function placeholder(title: string, ...hint: ComponentChild[]): ComponentChild {
  return el('div', 'placeholder', el('strong', '', title), el('p', '', ...hint))
}

/** On a narrow screen, each row becomes a block without the column heads. */
export function table(columns: readonly string[], rows: ComponentChild[]): ComponentChild {
  const head = el('thead', '', el('tr', '', ...columns.map((name) => el('th', '', name))))
  return el('table', '', head, el('tbody', '', rows))
}

export function definitions(
  entries: readonly (readonly [term: ComponentChild, meaning: ComponentChild])[],
  name?: string
): ComponentChild {
  const items = entries.map(([term, meaning]) => [el('dt', '', term), el('dd', '', meaning)])
  return h('dl', { class: 'facts', 'aria-label': name }, items)
}

const units = [
  [86_400, 'days'],
  [3_600, 'h'],
  [60, 'min']
] as const
const dateTime = new Intl.DateTimeFormat(undefined, { dateStyle: 'medium', timeStyle: 'short' })

export function formatSpan(ms: number): string {
  const seconds = Math.max(0, ms / 1_000)
  const [size, name] = units.find(([unit]) => seconds >= 2 * unit) ?? [1, 's']
  return `${Math.round(seconds / size)} ${name}`
}

export function formatAge(ms: number): string {
  return ms < 2_000 ? 'just now' : `${formatSpan(ms)} ago`
}

export function formatDate(ms: number): string {
  return Number.isNaN(new Date(ms).getTime()) ? 'unknown' : dateTime.format(ms)
}

export function formatCount(count: number, noun: string): string {
  return `${count.toLocaleString()} ${noun}${count === 1 ? '' : 's'}`
}
