import { folderOwner } from '../../host/system/folder-owner.ts'
import { createIo } from './components.ts'
import { openSubscription } from './open-subscription.ts'
import type { SubscribeOptions, Subscription } from './subscribe-types.ts'

/**
 * Subscribes to a network's releases. Opening starts immediately; errors surface through `ready()`
 * and the first iteration. Throws `USAGE` for an invalid join string.
 */
export function subscribe(options: SubscribeOptions): Subscription {
  return openSubscription(createIo(options), options, folderOwner(options.folder, 'trusted'))
}
