/** In-memory fixtures for publisher unit tests. */
import { pathsInHome, type PublisherContext } from '../../../lib/publisher/context.ts'
import type { SigningKey } from '../../../lib/publisher/keys/key-store.ts'
import { SimClock } from '../../../lib/publisher/sim/tick-scheduler.ts'
import { sign } from '../../../lib/core/trust/keys.ts'
import type { MemoryDisk } from '../core/memory-disk.ts'
import { person, testNowMs } from '../core/statements.ts'

/** A publisher context with an in-memory disk and a simulated clock. */
export function memoryContext(disk: MemoryDisk, clock = new SimClock(testNowMs)): PublisherContext {
  const random = { next: () => 0.5, fill: (bytes: Uint8Array) => bytes.fill(7) }
  return { disk, clock, random, paths: pathsInHome('/home') }
}

/** The signing key of test signer `n`. */
export function testSigningKey(n: number): Pick<SigningKey, 'label' | 'key' | 'sign'> {
  const pair = person(n)
  return { label: `p${n}`, key: pair.key, sign: (bytes) => Promise.resolve(sign(bytes, pair)) }
}
