import { h, type ComponentChild } from 'preact'
import type { Comparison, Rates, RolloutSummary } from '../../fleet/types.ts'
import { card, el, placeholder, toneOf } from './elements.ts'
import { formatCount } from './format.ts'

const title = 'Errors and latency'

/** The old and the new version as measured on the nodes that upgraded. */
export function comparisonCard({ rates, label, state }: RolloutSummary): ComponentChild {
  if (rates === null) {
    const hint = 'Nodes compare both versions when they upgrade while serving HTTP requests.'
    return card(
      title,
      null,
      placeholder(toneOf(state) === 'busy' ? 'No measurement yet' : 'Not measured', hint)
    )
  }
  const counts = `${formatCount(rates.old.requests, 'request')} to the previous version, ${rates.new.requests.toLocaleString()} to ${label}`
  return card(
    title,
    [el('span', 'key old', 'previous'), el('span', 'key new', label)],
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
