import { DAY } from '../base/units.ts'
import { expiryWarning } from '../trust/queries/expiry.ts'
import type { TrustState } from '../trust/state/trust-state.ts'
import type { PublisherContext } from './context.ts'
import type { OperationOptions } from './operation.ts'

/** The last warning per output, so that an operation with several steps warns once. */
const reported = new WeakMap<object, string>()

/** Warns if the trust has expired or is due for renewal. Repeats once a day and at expiry. */
export function warnOfExpiry(
  { out }: Pick<OperationOptions, 'out'>,
  { clock }: PublisherContext,
  { trust }: TrustState
): void {
  if (trust === null) return
  const nowMs = clock.wallMs()
  const warning = expiryWarning(trust.body, nowMs)
  const key = `${trust.body.version} ${Math.ceil((trust.body.expiresMs - nowMs) / DAY)}`
  if (warning === null || reported.get(out) === key) return
  reported.set(out, key)
  out.warn(warning)
}
