/** The last check that a release may be installed, before it is unpacked and before the handover. */

import type { Code } from '../../core/base/error-codes.ts'
import {
  firstFailedCheck,
  runAuthorityChecks,
  type AuthorityCheckInput,
  type AuthorityCheckOptions
} from '../../core/rollout/approval/authority-checks.ts'
import { releaseAuthorization } from '../../core/rollout/state/release-facts.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'

/** The result of the checks repeated before a release is unpacked and before it is activated. */
export type GuardResult =
  | { readonly tag: 'confirmed' }
  | { readonly tag: 'withhold'; readonly why: string; readonly code: Code }
  | { readonly tag: 'halted'; readonly why: 'halted' | 'aborted' }

/**
 * Checks again that a release may be installed, since the trust may have changed during its
 * download. The checks cover signatures, brakes, attestations, freshness, abort and pause. `decide`,
 * which chooses the release to install, applies the same checks, so it will not choose one that fails here.
 * A node's own return to its previous version skips these checks.
 */
export function evaluateGuards(
  input: AuthorityCheckInput,
  release: KnownRelease,
  context: AuthorityCheckOptions
): GuardResult {
  const status = releaseAuthorization(input.trustState, release)
  if (status.aborted) return { tag: 'halted', why: 'aborted' }
  if (context.halted) return { tag: 'halted', why: 'halted' }
  const blocker = firstFailedCheck(runAuthorityChecks(input, status, context))
  if (blocker === null) return { tag: 'confirmed' }
  const { text, code = 'NOT_ELIGIBLE' } = blocker
  return { tag: 'withhold', why: text, code }
}

/** The result for a release whose statement is no longer known. */
export const unknownReleaseResult: GuardResult = {
  tag: 'withhold',
  why: 'the release is unknown to this node',
  code: 'NOT_ELIGIBLE'
}
