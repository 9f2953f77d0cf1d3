import { totalmem } from 'node:os'
import { GIB } from '../../core/base/units.ts'

/** Window sizes in bits: 16 MiB is always allowed, 128 MiB is the maximum. */
const defaultBits = 24
const largeBits = 27
/** A large window takes 128 MiB, beside up to two of the format's windows of 128 MiB. */
const largeFrom = 2 * GIB

/**
 * The largest decoder window allowed by the host's memory or cgroup limit. `memoryBytes` is for
 * tests.
 */
export function windowBits(memoryBytes = availableMemory()): 24 | 27 {
  return memoryBytes >= largeFrom ? largeBits : defaultBits
}

export function availableMemory(): number {
  const limit = process.constrainedMemory()
  // Without a limit the value is 0 or larger than physical memory.
  return limit > 0 ? Math.min(limit, totalmem()) : totalmem()
}
