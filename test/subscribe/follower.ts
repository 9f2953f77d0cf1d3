import type { TestContext } from 'brittle'
import { isOtaError } from '../../lib/base/errors.ts'
import {
  subscribe,
  type SubscribeOptions,
  type Subscription,
  type SubscriptionEvent
} from '../../lib/index.ts'
import type { World } from './world.ts'

/** Real sockets on a busy machine. */
export const patient = { timeout: 120_000 }
export const platform = 'linux-x64'

/** A program on the network of `world`, gone after the test. */
export function follow(
  t: TestContext,
  world: World,
  options: Partial<SubscribeOptions> = {}
): Subscription {
  const subscription = subscribe({
    network: world.join,
    folder: world.folder('follower'),
    platform,
    host: '127.0.0.1',
    peers: [world.address],
    bootstrap: [],
    ...options
  })
  t.teardown(() => subscription.close(), { order: 0 })
  return subscription
}

/** The next event with this tag; others are let pass. */
export async function next<T extends SubscriptionEvent['tag']>(
  events: AsyncIterator<SubscriptionEvent>,
  tag: T
): Promise<Extract<SubscriptionEvent, { tag: T }>> {
  for (;;) {
    const { value, done } = await events.next()
    if (done === true) throw new Error(`no ${tag} before the end`)
    // Cast: a tag names one member of the union.
    if (value.tag === tag) return value as Extract<SubscriptionEvent, { tag: T }>
  }
}

/** Code of what a promise rejects with; `none` if it does not. */
export async function codeOf(promise: Promise<unknown>): Promise<string> {
  try {
    await promise
    return 'none'
  } catch (error) {
    return isOtaError(error) ? error.code : String(error)
  }
}
