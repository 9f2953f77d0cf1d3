/** Faults in a node's canary analysis. */
import type { Mutant } from './mutant.ts'

const signals = 'core/rollout/analysis/request-signals.js'
const measuring = 'core/rollout/analysis/measuring.js'

export const analysisMutants: Readonly<Record<string, Mutant>> = {
  'analysis-errors': {
    description: 'the canary analysis ignores failed requests',
    edits: [[signals, 'errorKind(all, margins.errors),', '']],
    search: 'analysis'
  },
  'analysis-4xx': {
    description: 'the canary analysis ignores 4xx responses',
    edits: [[signals, '[refusalKind(working, baseline, margins.errors)]', '[]']],
    search: 'analysis'
  },
  'analysis-hang': {
    description: 'the canary analysis ignores unanswered requests',
    edits: [[signals, '[unansweredKind(working, margins.errors)]', '[]']],
    search: 'analysis'
  },
  'analysis-tail': {
    description: 'the canary analysis compares only the median latency',
    edits: [[signals, '...quantiles.map(', '...quantiles.slice(0, 1).map(']],
    search: 'analysis'
  },
  'analysis-routes': {
    description: 'the canary analysis does not judge single routes',
    edits: [[signals, 'route !== allRequests', 'false']],
    search: 'analysis'
  },
  'analysis-warm-up': {
    description: 'a cold start counts against the release',
    edits: [[measuring, "current.warmedUpMs !== null || signal.duringWarmUp === 'all'", 'true']],
    search: 'analysis'
  },
  'analysis-watch': {
    description: 'a regression after the result is not noticed',
    edits: [[measuring, 'findRegression(late, signals, settings) ?? analysis', 'analysis']],
    search: 'analysis'
  }
}
