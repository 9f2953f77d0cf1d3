/**
 * A finding names what a check of the canary analysis has found to be worse than on the old version. Only
 * this file knows the names under which findings are stored and shown.
 */
import * as json from '../../records/json-format.ts'
import { sentences } from '../../records/released-sentences.ts'

const names = {
  errors: 'errors',
  'new-paths': 'errors on paths that never worked',
  refusals: '4xx or empty responses',
  unanswered: 'unanswered requests',
  output: 'error output',
  idle: 'worker activity',
  verify: 'verify',
  'peer-test': 'peer test',
  'cut-off': 'cut-off'
} as const

export type Finding =
  | { readonly kind: keyof typeof names }
  | { readonly kind: 'latency'; readonly percentile: number }
  | { readonly kind: 'metric'; readonly name: string }

export function findingName(finding: Finding): string {
  if (finding.kind === 'latency') return `p${finding.percentile} latency`
  return finding.kind === 'metric' ? `metric ${finding.name}` : names[finding.kind]
}

/** The name of a later version's finding is read as failed requests. */
function readFinding(stored: string): Finding {
  const [, name, percentile] = /^(?:metric (.*)|p(\d+) latency)$/s.exec(stored) ?? []
  if (name !== undefined) return metricFinding({ name })
  if (percentile !== undefined) return { kind: 'latency', percentile: Number(percentile) }
  const kinds = Object.keys(names) as readonly (keyof typeof names)[]
  return { kind: kinds.find((kind) => names[kind] === stored) ?? 'errors' }
}

export const findingFormat = json.converted(json.string, readFinding, findingName)

export function metricFinding({ name }: { readonly name: string }): Finding {
  return { kind: 'metric', name }
}

export function isSameFinding(a: Finding, b: Finding | null | undefined): boolean {
  return a.kind === b?.kind && findingName(a) === findingName(b)
}

/** `subject` is usually the name of a finding. */
export function describeRegression(subject: string, figures?: string | null): string {
  return `${sentences.regression}${subject}${figures ? ` (${figures})` : ''}`
}
