import { equal, type Bytes } from '../../../lib/core/base/bytes.ts'
import type { NodeDeps } from '../../../lib/daemon/node/dependencies.ts'

type Store = NodeDeps['store']

/** A fake release store in which every fetch succeeds by default. */
export class FakeStore implements Store {
  feeds: readonly Bytes[] = []
  blockListener: Parameters<Store['onBlock']>[0] | null = null
  alarmListener: Parameters<Store['onAlarm']>[0] | null = null

  /** Number of tree fetches. */
  fetched = 0
  /** Runs during each fetch; a rejection fails the fetch. */
  whileFetching: () => Promise<unknown> = () => Promise.resolve()

  async fetchTree(...[, { signal }]: Parameters<Store['fetchTree']>): Promise<void> {
    this.fetched += 1
    const cancelled = new Promise((_, reject) => {
      signal?.addEventListener('abort', () => reject(new Error('cancelled')))
    })
    await Promise.race([this.whileFetching(), cancelled])
  }

  /** Keys of the cores that are complete locally. */
  stored: readonly Bytes[] = []

  hasWhole({ key }: { readonly key: Bytes }): Promise<boolean> {
    return Promise.resolve(this.stored.some((other) => equal(other, key)))
  }

  /** No source ever appears. */
  waitForHolder(_core: unknown, signal: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      if (signal.aborted) resolve()
      signal.addEventListener('abort', () => resolve())
    })
  }

  async fetchCore(): Promise<void> {}

  plainBlocks(): AsyncGenerator<Bytes> {
    throw new Error('no source is fetched here')
  }

  rebuild(): Promise<'whole'> {
    return Promise.resolve('whole')
  }

  async drop(): Promise<void> {}

  openFeeds(keys: readonly Bytes[]): Promise<void> {
    this.feeds = keys
    return Promise.resolve()
  }

  onBlock(fn: Parameters<Store['onBlock']>[0]): () => void {
    this.blockListener = fn
    return () => (this.blockListener = null)
  }

  onAlarm(fn: Parameters<Store['onAlarm']>[0]): () => void {
    this.alarmListener = fn
    return () => (this.alarmListener = null)
  }

  replicate(): void {}
}
