/** Opens real stores and connects them in memory. */
import { Transform } from 'node:stream'
import type { TestContext } from 'brittle'
import Hypercore from 'hypercore'
import type { StoreOptions } from '../../../../lib/net/feed/store-session.ts'
import { ReleaseStore } from '../../../../lib/net/feed/release-store.ts'
import type { Facts } from '../../../../lib/core/base/errors.ts'
import type { Clock } from '../../../../lib/core/base/ports.ts'
import { realClock } from '../../../../lib/host/system/clock.ts'
import { realRandom } from '../../../../lib/host/system/random.ts'
import { keyPairFromSeed, type KeyPair } from '../../../../lib/core/trust/keys.ts'
import { noop } from '../../../../lib/core/base/noop.ts'
import { disk } from '../../core/artifact/trees.ts'

/** The machine's clock, with timers that keep the test alive. */
const clock: Clock = {
  ...realClock(),
  after: (delayMs, fn) => {
    const timer = setTimeout(fn, delayMs)
    return () => clearTimeout(timer)
  }
}

interface Logged {
  readonly event: string
  readonly facts: Facts | undefined
}

export interface TestStore {
  readonly store: ReleaseStore
  readonly log: readonly Logged[]
  readonly folder: string
}

/** A real store in a folder of its own, closed at the end of the test. */
export async function openStore(
  t: TestContext,
  folder: string,
  { clock: other, ...options }: Partial<StoreOptions> & { readonly clock?: Clock } = {}
): Promise<TestStore> {
  const log: Logged[] = []
  const note = (event: string, facts?: Facts): void => {
    log.push({ event, facts })
  }
  const store = new ReleaseStore(other ?? clock, realRandom(), note, {
    disk,
    folder,
    ...options
  })
  await store.ready()
  t.teardown(async () => await store.close(), { order: 2 })
  return { store, log, folder }
}

/** The part of hypercore's protocol stream used here. */
interface Stream {
  pipe(other: Stream): Stream
  destroy(): void
  on(event: 'error', fn: (error: Error) => void): void
  on(event: 'data', fn: (bytes: Uint8Array) => void): void
  once(event: 'close', fn: () => void): void
  /** The encrypted stream on top; corestore requires it. */
  readonly noiseStream: { on(event: 'error', fn: (error: Error) => void): void }
}

export interface Link {
  /** Total bytes in both directions. */
  readonly bytes: { value: number }
  isOpen(): boolean
  /** Whether the byte limit has been reached. */
  isFull(): boolean
  cut(): Promise<void>
}

/** An endpoint that can replicate. */
export interface End {
  readonly store: { replicate(stream: object, peer?: { readonly isBehind: boolean }): void }
}

/** Replicates on the encrypted stream, as a swarm does. A refused core is not offered again there. */
export function swarmEnd({ store }: End): End {
  return { store: { replicate: (stream) => store.replicate((stream as Stream).noiseStream) } }
}

/** Lets `bytesMax` bytes through, then none. */
function byteLimiter(bytesMax: number): { readonly stream: Transform; isFull(): boolean } {
  let left = bytesMax
  const stream = new Transform({
    transform(part: Uint8Array, _encoding, done) {
      left -= part.byteLength
      if (left > 0) done(null, part)
    }
  })
  return { stream, isFull: () => left <= 0 }
}

/**
 * Connects two stores over an in-memory Noise stream. At most `bytesMax` bytes flow from `a` to
 * `b`; `isBehind` marks `b` as running an old release.
 */
export function link(
  t: TestContext,
  a: End,
  b: End,
  { bytesMax = Infinity, isBehind = false } = {}
): Link {
  const initiator = Hypercore.createProtocolStream(true) as Stream
  const responder = Hypercore.createProtocolStream(false) as Stream
  const bytes = { value: 0 }
  let open = true
  const closed = [initiator, responder].map(
    async (stream) =>
      await new Promise<void>((resolve) => {
        stream.on('error', noop)
        stream.noiseStream.on('error', noop)
        stream.on('data', (part) => {
          bytes.value += part.byteLength
        })
        stream.once('close', () => {
          open = false
          resolve()
        })
      })
  )
  const bound = byteLimiter(bytesMax)
  if (bytesMax === Infinity) initiator.pipe(responder)
  else initiator.pipe(bound.stream as unknown as Stream).pipe(responder)
  responder.pipe(initiator)
  a.store.replicate(initiator, { isBehind })
  b.store.replicate(responder)
  const cut = async (): Promise<void> => {
    initiator.destroy()
    responder.destroy()
    bound.stream.destroy()
    await Promise.all(closed)
  }
  t.teardown(cut, { order: 1 })
  return { bytes, isOpen: () => open, isFull: () => bound.isFull(), cut }
}

export function signer(number: number): KeyPair {
  return keyPairFromSeed(new Uint8Array(32).fill(number))
}
