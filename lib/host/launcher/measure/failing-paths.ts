import { failingPathsMax, type FailingPaths } from '../../../core/records/measurement.ts'
import { outcomes, type RequestOutcome } from './outcomes.ts'
import { hasWord, RouteTable, type Route } from './route-table.ts'

/**
 * Names the paths that have never worked and get server errors, such as a broken new page. They have a
 * table of their own, so that a crawler cannot displace the routes that work.
 */
export class FailingPathCounters {
  readonly #table = new RouteTable()
  readonly #counts = new WeakMap<Route, { failures: number; refusals: number }>()

  /** The paths with the most failures; undefined if there are none. */
  get worst(): FailingPaths | undefined {
    const entries = [...this.#table.routes].flatMap((route) => {
      const counts = this.#counts.get(route)
      return counts && hasWord.test(route.name) ? [[route.name, { ...counts }] as const] : []
    })
    const worst = entries.toSorted(([, a], [, b]) => b.failures - a.failures)
    return worst.length === 0 ? undefined : Object.fromEntries(worst.slice(0, failingPathsMax))
  }

  count(key: string, outcome: RequestOutcome, nowMs: number): void {
    const isFailure = outcome === outcomes.failure
    if (!isFailure && outcome !== outcomes.refusal && outcome !== outcomes.notFound) return
    const route = isFailure ? this.#table.learn(key, nowMs) : this.#table.find(key)
    if (route === null) return
    const counts = this.#counts.get(route) ?? { failures: 0, refusals: 0 }
    counts[isFailure ? 'failures' : 'refusals']++
    this.#counts.set(route, counts)
  }
}
