/** Helpers for creating subscriptions and awaiting their events. */
import type { TestContext } from 'brittle'
import { subscribe, type SubscribeOptions, type Subscription } from '../../../lib/index.ts'
import type { LoopbackPublisher } from './loopback-publisher.ts'

/** Allows for real sockets on a busy machine. */
export const socketTimeout = { timeout: 120_000 }
export const platform = 'linux-x64'

/** Subscribes to the publisher's network, and closes at teardown. */
export function subscribeTo(
  t: TestContext,
  publisher: LoopbackPublisher,
  options: Partial<SubscribeOptions> = {}
): Subscription {
  const subscription = subscribe({
    network: publisher.join,
    folder: publisher.folder('follower'),
    platform,
    host: '127.0.0.1',
    peers: [publisher.address],
    bootstrap: [],
    ...options
  })
  t.teardown(() => subscription.close(), { order: 0 })
  return subscription
}

/** Returns the next event with this tag, skipping others. */
export async function nextEvent<Event extends { readonly tag: string }, T extends Event['tag']>(
  events: AsyncIterator<Event>,
  tag: T
): Promise<Extract<Event, { tag: T }>> {
  for (;;) {
    const { value, done } = await events.next()
    if (done === true) throw new Error(`no ${tag} before the end`)
    // The tag identifies the union member.
    if (value.tag === tag) return value as Extract<Event, { tag: T }>
  }
}
