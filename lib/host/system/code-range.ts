import { readFileSync } from 'node:fs'
import { MIB } from '../../base/units.ts'

/** Less than this is code in use, not a reservation. */
const minRangeBytes = 64 * MIB

/**
 * The address space that a process has reserved for compiled JavaScript; 0 if unknown. Node 24 maps
 * 512 MiB as writable at start, so RLIMIT_DATA counts it although it uses no memory.
 */
export function codeRangeBytes(pid: number | 'self'): number {
  try {
    return parseCodeRange(readFileSync(`/proc/${pid}/maps`, 'latin1'))
  } catch {
    // The process has exited, or the system has no `/proc`.
    return 0
  }
}

/** Sums the anonymous, writable and executable mappings in `/proc/PID/maps`. */
export function parseCodeRange(maps: string): number {
  const total = [...maps.matchAll(/^([\da-f]+)-([\da-f]+) rwxp \S+ 00:00 0\b/gm)]
    .map(([, start, end]) => Number(BigInt(`0x${end}`) - BigInt(`0x${start}`)))
    .reduce((sum, bytes) => sum + bytes, 0)
  return total < minRangeBytes ? 0 : total
}
