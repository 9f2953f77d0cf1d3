/** Plain corestores, without the product's code around them. */
import type { TestContext } from 'brittle'
import Corestore from 'corestore'
import Hypercore from 'hypercore'
import { noop } from '../../../../lib/core/base/noop.ts'
import { MIB } from '../../../../lib/core/base/units.ts'

interface PipedStream {
  pipe(other: PipedStream): PipedStream
  destroy(): void
  on(event: 'error', fn: () => void): void
  readonly noiseStream: { on(event: 'error', fn: () => void): void }
}

interface Piped {
  /** The end of `b`. */
  readonly stream: PipedStream
  destroy(): void
}

export async function open(t: TestContext, folder: string): Promise<Corestore> {
  const store = new Corestore(Hypercore.defaultStorage(folder, { writeBufferSize: MIB }))
  await store.ready()
  t.teardown(async () => await store.close(), { order: 2 })
  return store
}

/** Replicates two stores in memory until teardown. */
export function pipe(t: TestContext, a: Corestore, b: Corestore): Piped {
  const initiator = Hypercore.createProtocolStream(true) as PipedStream
  const responder = Hypercore.createProtocolStream(false) as PipedStream
  for (const stream of [initiator, responder]) {
    stream.on('error', noop)
    stream.noiseStream.on('error', noop)
  }
  const destroy = (): void => {
    initiator.destroy()
    responder.destroy()
  }
  t.teardown(destroy, { order: 1 })
  initiator.pipe(responder).pipe(initiator)
  a.replicate(initiator)
  b.replicate(responder)
  return { stream: responder, destroy }
}
