/** What a home needs to renew its trust in time: a reminder of the expiry, and the last trust that it drafted. */
import { fromText, toText } from '../../core/base/bytes.ts'
import { orNull } from '../../core/base/errors.ts'
import * as json from '../../core/records/json-format.ts'
import { ExpiryReminder } from '../../core/trust/queries/trust-dates.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import type { OperationOptions, PublisherContext } from '../context.ts'

const format = json.struct({ version: json.count, expiresMs: json.number })
type ProposedTrust = json.Infer<typeof format>

const pathOf = ({ paths }: PublisherContext): string => `${paths.home}/proposed-trust.json`

export async function saveProposedTrust(
  publisher: PublisherContext,
  { version, expiresMs }: ProposedTrust
): Promise<void> {
  const text = json.stringify(format, { version, expiresMs })
  await publisher.disk.writeDurable(pathOf(publisher), fromText(text))
}

/** The number of a drafted trust that can still succeed trust `current`, or null. */
export async function openTrustProposal(
  publisher: PublisherContext,
  current: number
): Promise<number | null> {
  const path = pathOf(publisher)
  const bytes = await publisher.disk.read(path)
  const proposed = bytes && orNull(() => json.parse(format, toText(bytes), path))
  if (proposed === null || proposed.expiresMs <= publisher.clock.wallMs()) return null
  return proposed.version > current ? proposed.version : null
}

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
