import { ExpiryReminder } from '../../core/trust/queries/expiry.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import type { PublisherContext, OperationOptions } from '../context.ts'

/** One reminder per output, so that an operation with several steps warns once. */
const reminders = new WeakMap<object, ExpiryReminder>()

/** Warns if the trust has expired or is due for renewal. Repeats once a day and at expiry. */
export function warnOfExpiry(
  { out }: Pick<OperationOptions, 'out'>,
  { clock }: PublisherContext,
  trustState: TrustState
): void {
  const reminder = reminders.get(out) ?? new ExpiryReminder()
  reminders.set(out, reminder)
  const warning = reminder.next(trustState, clock.wallMs())
  if (warning !== null) out.warn(warning)
}
