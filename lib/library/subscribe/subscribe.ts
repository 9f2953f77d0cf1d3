import { createIo } from './components.ts'
import { openSubscription } from './open-subscription.ts'
import type { FullSubscription, SubscribeOptions, Subscription } from './subscribe-types.ts'

/**
 * Subscribes to a network's releases. Opening starts immediately; errors surface through `ready()`
 * and the first iteration. Throws `USAGE` for an invalid join string.
 */
// oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- Without it, `typeof subscribe` rejects test doubles.
export function subscribe<S extends FullSubscription = FullSubscription>(
  options: SubscribeOptions
): S
/** The signature that a test double of this function must have. */
export function subscribe(options: SubscribeOptions): Subscription
export function subscribe(options: SubscribeOptions): FullSubscription {
  return openSubscription(createIo(options), options)
}
