import { unknownInPolicy } from '../records/authority/body.ts'
import type { Policy } from '../records/authority/policy.ts'
import { strataOf } from '../records/authority/strata.ts'
import { metricsOf, stopsOf } from '../rollout/plan/extras.ts'

const unread = 'a list that cannot be read: every node holds'

/**
 * A policy with what its extensions say in place of their bytes, so that who signs it can read it.
 * Votes and an endorser have lines of their own.
 */
export function spelled(policy: Policy): object {
  const strata = strataOf(policy.ext)
  return {
    ...policy,
    metrics: metricsOf(policy) ?? unread,
    extraStop: stopsOf(policy) ?? unread,
    strata: strata === 'none' ? [] : strata === 'unreadable' ? unread : strata.join('; '),
    ext: unknownInPolicy(policy.ext)
  }
}
