import { SECOND } from '../../core/base/units.ts'
import { sleep } from '../../core/base/sleep.ts'
import type { PublisherContext } from '../context.ts'
import type { OperationOptions } from '../operation.ts'
import { pluralize } from '../../core/base/format-text.ts'
import type { PublisherPeer } from './publisher-peer.ts'
import { withSession, type SessionOptions } from './peer-session.ts'

interface WithPeerOptions extends SessionOptions {
  /** False leaves the store closed, so that the home's seeder need not pause. */
  readonly feeds?: boolean
}

/** Runs `work` with an open publisher peer and always closes it. */
export async function withPeer<T>(
  operation: OperationOptions,
  { feeds = true, ...options }: WithPeerOptions,
  work: (peer: PublisherPeer) => Promise<T>
): Promise<T> {
  return await withSession(operation, options, async (session) => {
    if (feeds) return await session.withStore('online', () => work(session.peer))
    await session.connect(null)
    return await work(session.peer)
  })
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
    out.progress(request.what, pluralize(peer.gossip?.peers().length ?? 0, 'peer'))
    await sleep(publisher.clock, SECOND / 4, signal)
  }
}
