/** What the methods of `upswell/publish` work on. `ota-publish` fills it from its flags. */
import type { PublisherContext, Operation } from '../context.ts'
import type { SessionOptions } from '../network/peer-session.ts'
import type { PublisherNetworkOptions } from '../network/publisher-peer.ts'
import { requireAuthority } from '../trust-store.ts'

export interface Home {
  readonly operation: Operation
  readonly publisher: PublisherContext
  /** Resolves the network settings when a method needs them. Null stays offline. */
  readonly network: (() => Promise<PublisherNetworkOptions>) | null
}

export async function sessionOptions(home: Home): Promise<SessionOptions> {
  const { publisher } = home
  return {
    publisher,
    authority: await requireAuthority(publisher),
    network: (await home.network?.()) ?? null
  }
}
