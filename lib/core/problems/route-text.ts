/** Names the route behind a problem, with its old and new figure. */
import { pluralize } from '../base/format-text.ts'
import type { RouteChange } from '../records/diagnosis.ts'
import type { NodeFacts } from './facts.ts'

const failures = new Map([
  ['failed', 'errors'],
  ['unanswered', 'unanswered requests'],
  ['refused', '4xx or empty responses']
])
const quantiles = new Set(['p50', 'p95', 'p99'])

export function isSlowRoute(route: RouteChange | null): boolean {
  return route !== null && quantiles.has(route.measure)
}

/** The route on which the node's analysis has found `release` to be worse. */
export function comparedRoute({ faults }: NodeFacts, release: string): RouteChange | null {
  const { compared } = faults?.diagnosis ?? {}
  return compared?.release === release.slice(0, 8) ? compared.route : null
}

/** Such as `slower on GET /products (p95 5 → 400 ms)`. Empty for a measure that this version does not know. */
export function describeRoute(route: RouteChange | null): string {
  if (route === null) return ''
  const { measure, name = 'one route', others } = route
  const more = others === 0 ? '' : ` and ${pluralize(others, 'other route')}`
  if (isSlowRoute(route)) return `slower on ${name} (${measure} ${change(route, 1_000)} ms)${more}`
  const what = failures.get(measure)
  return what === undefined ? '' : `${what} on ${name} (${change(route, 10_000)} %)${more}`
}

/** Joins the parts of a problem's text that are not empty. */
export function withDetails(text: string, ...details: readonly (string | undefined)[]): string {
  return [text, ...details].filter(Boolean).join('; ')
}

function change({ old, new: next }: RouteChange, unit: number): string {
  const rounded = (value: number): number =>
    Number((value / unit).toPrecision(value < 10 * unit ? 2 : 3))
  return `${old === null ? 'unused' : rounded(old)} → ${rounded(next)}`
}
