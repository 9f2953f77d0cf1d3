/** Compares the shares of failed requests that a canary reports for both versions. */
import { formatShare } from '../base/quantities.ts'
import { PPM } from '../base/units.ts'
import type { NodeFacts } from './facts.ts'
import type { Figure } from './types.ts'

const minShownShare = 0.01

/** The canary's error rate with the release and before it, if it is clearly higher. */
export function errorRates(
  { rates }: NodeFacts,
  release: string
): { figure: Figure | null; text: string } {
  if (rates?.release !== release || rates.new.requests === 0) return { figure: null, text: '' }
  const [before = 0, after = 0] = [rates.old, rates.new].map(errorShare)
  if (after < Math.max(2 * before, minShownShare)) return { figure: null, text: '' }
  const text = `errors ${formatShare(before * PPM)} → ${formatShare(after * PPM)}`
  return { figure: { value: after, unit: 'ratio' }, text }
}

/** Error output cannot be harmless if more requests fail too. */
export function isOnlyOutputWorse({ reason, rates }: NodeFacts): boolean {
  const failsMore = rates !== null && errorShare(rates.new) > errorShare(rates.old)
  return reason?.findingKind === 'output' && !failsMore
}

function errorShare({ errors, requests }: NonNullable<NodeFacts['rates']>['new']): number {
  return errors / Math.max(1, requests)
}
