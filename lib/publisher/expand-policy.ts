import { unknownInPolicy } from '../core/records/authority/statement-body.ts'
import type { Policy } from '../core/records/authority/policy.ts'
import { analysisTermsOf } from '../core/records/authority/analysis-extension.ts'
import { strataOf } from '../core/records/authority/strata-extension.ts'
import { metricsOf, stopsOf } from '../core/rollout/plan/gate-extensions.ts'

const unreadable = 'unreadable list: no node will install this release'

/** Decodes a policy's extensions for review. Votes and the endorser are displayed separately. */
export function expandPolicy(policy: Policy): object {
  const strata = strataOf(policy.ext)
  return {
    ...policy,
    metrics: metricsOf(policy) ?? unreadable,
    analysis: analysisTermsOf(policy.ext) ?? unreadable,
    extraStop: stopsOf(policy) ?? unreadable,
    strata: strata === 'none' ? [] : strata === 'unreadable' ? unreadable : strata.join('; '),
    ext: unknownInPolicy(policy.ext)
  }
}
