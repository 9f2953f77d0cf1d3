import Hypercore from 'hypercore'
import type { ReleaseStore } from '../../../lib/net/feed/release-store.ts'
import { noop } from '../../../lib/core/base/noop.ts'

/** The part of hypercore's protocol stream used here. */
interface Stream {
  pipe(other: Stream): Stream
  destroy(): void
  on(event: 'error', fn: (error: Error) => void): void
  on(event: 'data', fn: (bytes: Uint8Array) => void): void
  once(event: 'close', fn: () => void): void
  /** The encrypted stream over it. */
  readonly noiseStream: { on(event: 'error', fn: (error: Error) => void): void }
}

export interface Link {
  /** Encrypted bytes received and sent by the node. */
  readonly bytes: { down: number; up: number }
  cut(): Promise<void>
}

/** Connects a node to a publisher over an in-memory Noise stream and counts the traffic. */
export function link(publisher: ReleaseStore, node: ReleaseStore): Link {
  const [remote, local] = [true, false].map(
    (isInitiator) => Hypercore.createProtocolStream(isInitiator) as Stream
  ) as [Stream, Stream]
  const bytes = { down: 0, up: 0 }
  remote.on('data', (part) => {
    bytes.down += part.byteLength
  })
  local.on('data', (part) => {
    bytes.up += part.byteLength
  })
  const closed = [remote, local].map(
    async (stream) =>
      await new Promise<void>((resolve) => {
        stream.on('error', noop)
        stream.noiseStream.on('error', noop)
        stream.once('close', resolve)
      })
  )
  remote.pipe(local).pipe(remote)
  publisher.replicate(remote)
  node.replicate(local)
  const cut = async (): Promise<void> => {
    remote.destroy()
    local.destroy()
    await Promise.all(closed)
  }
  return { bytes, cut }
}
