/** Judges a shadow run in which the app has tried a cache, or other destinations. */
import { skippedShadow } from '../../../lib/host/deploy/shadow/jail-run.ts'
import { evaluateShadow, type ShadowRules } from '../../../lib/host/deploy/shadow/verdict.ts'
import type { Destination } from '../../../lib/host/sandbox/egress/destination.ts'

const cache: readonly Destination[] = [
  { proto: 'dns', host: 'cache.test', port: 0 },
  { proto: 'tcp', host: 'cache.test', port: 6379 }
]

/** The journal's reason for a failure, `asks`, or the answer of the egress check. */
export function egressOutcome(rules: Partial<ShadowRules>, destinations = cache): string {
  const seen = { how: 'full', destinations, more: 0, missed: 0 } as const
  const end = { ...skippedShadow(''), answer: 'pass', readyMs: 1, seen } as const
  const usual = { shadow: 'prefer', egress: 'prefer', expect: [], before: [] } as const
  const { egress, reason } = evaluateShadow(end, { ...usual, ...rules })
  return reason ?? (egress === 'fail' ? 'asks' : egress)
}
