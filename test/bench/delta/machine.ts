import { MIB } from '../../../lib/base/units.ts'
import { hash } from '../../../lib/trust/hash.ts'
import { cpuSeconds } from './cpu.ts'

/** MB per core second that the machine hashed on which the speeds of the targets were set. */
const thereSpeed = 900
const sample = new Uint8Array(16 * MIB).fill(7)
const rounds = 4

/**
 * How fast this machine is now, as a share of the one the targets come from: by the hash, which is
 * native code and does the same everywhere. Measured beside each speed: others may be at work.
 */
export function machineNow(): number {
  hash([sample])
  const started = cpuSeconds()
  for (let i = 0; i < rounds; i += 1) hash([sample])
  const seconds = cpuSeconds() - started
  return (rounds * sample.byteLength) / 1e6 / seconds / thereSpeed
}
