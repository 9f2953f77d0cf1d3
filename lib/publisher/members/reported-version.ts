/** Reads from a node's report which version of Upswell it has at least. */
import { builds020 } from '../../core/base/package-version.ts'
import { isAtLeast } from '../../core/base/parse.ts'
import type { StatusReport } from '../../core/records/status-report.ts'
import { findHeldRelease } from '../../core/trust/state/derive-state.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'

const sharesFailuresSince = '0.6.0'

/** Only a later version is certain to include the second build of 0.2.0. */
export function covers(bound: string, version: string): boolean {
  return isAtLeast(bound, version === builds020.second ? '0.3.0' : version)
}

/** Whether a report shows at least `version`. Older nodes reveal theirs only by what they can do. */
export function isNewEnough(
  trustState: TrustState,
  report: StatusReport,
  version: string
): boolean {
  const running = report.running && findHeldRelease(trustState, report.running)
  const bounds = [
    report.version,
    report.sharesFailures === true ? sharesFailuresSince : undefined,
    running?.body.policy.targeting.requires.daemon
  ]
  return bounds.some((bound) => bound !== undefined && covers(bound, version))
}
