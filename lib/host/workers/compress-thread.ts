/** Entry point of a thread of `CompressPool`. */
import { on } from 'node:events'
import { parentPort } from 'node:worker_threads'
import { compressOnThisThread } from '../../core/artifact/compression.ts'
import { assert } from '../../core/base/assert.ts'
import type { Bytes } from '../../core/base/bytes.ts'

assert(parentPort !== null, 'running in a worker thread')
for await (const [raw] of on(parentPort, 'message') as AsyncIterable<[Bytes]>) {
  const { codec, bytes } = await compressOnThisThread(raw)
  // Copy, because transferring a view would transfer its whole buffer.
  const owned = new Uint8Array(bytes)
  parentPort.postMessage({ codec, bytes: owned }, [owned.buffer])
}
