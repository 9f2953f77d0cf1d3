import type { Log } from '../../base/ports.ts'
import { SECOND } from '../../base/units.ts'
import type { Authority } from '../../authority/authority.ts'
import { sleep } from '../../base/sleep.ts'
import type { PublisherContext } from '../context.ts'
import type { OperationOptions } from '../operation.ts'
import { pluralize } from '../../base/format-text.ts'
import { PublisherPeer, type PublisherNetworkOptions } from './publisher-peer.ts'

interface WithPeerOptions {
  readonly publisher: PublisherContext
  readonly authority: Authority
  /** Null stays offline. */
  readonly network: PublisherNetworkOptions | null
  /** False skips opening the store, which another command may have locked. */
  readonly feeds?: boolean
  /** Limit for trees and patches; unlimited by default. */
  readonly uploadBytesPerSecond?: number
}

/** Runs `work` with an open publisher peer and always closes it. */
export async function withPeer<T>(
  { out }: OperationOptions,
  { publisher, authority, ...options }: WithPeerOptions,
  work: (peer: PublisherPeer) => Promise<T>
): Promise<T> {
  const log: Log = (event, facts) =>
    out.detail(facts === undefined ? event : `${event} ${JSON.stringify(facts)}`)
  const peer = new PublisherPeer(publisher, authority, { ...options, log })
  try {
    await peer.ready()
    return await work(peer)
  } finally {
    await peer.close()
  }
}

/** Waits until `isDone` is true. A timeout is not an error. */
export async function syncUntil(
  { out, signal }: OperationOptions,
  { publisher, peer }: { readonly publisher: PublisherContext; readonly peer: PublisherPeer },
  request: { readonly what: string; readonly withinMs: number; readonly isDone: () => boolean }
): Promise<void> {
  const endMs = publisher.clock.steadyMs() + request.withinMs
  while (!request.isDone() && publisher.clock.steadyMs() < endMs) {
    signal.throwIfAborted()
    out.progress(request.what, pluralize(peer.wire?.peers().length ?? 0, 'peer'))
    await sleep(publisher.clock, SECOND / 4, signal)
  }
}
