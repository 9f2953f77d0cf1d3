/** The rows of `npm run bench -- gate` for a failing route, and for the good releases that resemble it. */
import { MINUTE } from '../../../lib/core/base/units.ts'
import { routeFaults, runRouteFaults, type RouteRun } from '../../support/core/slow-starts.ts'

const rates = [2, 5, 10, 20]

export const secondAttemptsHeading = `a route with a tenth of the requests, by requests a second
bad: halted %, median minutes, median failed requests in the first + later attempts; good: passed %
| release | ${rates.join(' | ')} |
| --- |${' ---: |'.repeat(rates.length)}`

function median(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[values.length >> 1] ?? NaN
}

function percent(runs: readonly RouteRun[], state: string): number {
  return Number(((100 * runs.filter((run) => run.state === state).length) / runs.length).toFixed(1))
}

function describeHalts(runs: readonly RouteRun[]): string {
  const minutes = median(runs.map(({ tookMs }) => tookMs)) / MINUTE
  const first = median(runs.map(({ failed }) => failed[0] ?? 0))
  const later = median(runs.map(({ failed }) => failed.slice(1).reduce((a, b) => a + b, 0)))
  return `${percent(runs, 'failed')}, ${minutes.toFixed(1)}, ${first} + ${later}`
}

export function secondAttemptRows(seed: number, count: number): readonly string[] {
  const seeds = Array.from({ length: count }, (_, i) => seed + i)
  return Object.keys(routeFaults).map((kind) => {
    const cells = rates.map((rate) => {
      const runs = runRouteFaults(kind, rate, seeds)
      return kind.startsWith('bad') ? describeHalts(runs) : percent(runs, 'passed')
    })
    return `| ${kind} | ${cells.join(' | ')} |`
  })
}
