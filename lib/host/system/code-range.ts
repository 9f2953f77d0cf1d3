import { MIB } from '../../core/base/units.ts'
import { readProc, type Pid } from './proc.ts'

/** Less than this is code in use, not a reservation. */
const minRangeBytes = 64 * MIB

/**
 * The address space that a process has reserved for compiled JavaScript; 0 if unknown. Node can map
 * 512 MiB as writable at start, so RLIMIT_DATA counts it although it uses no memory.
 */
export function codeRangeBytes(pid: Pid): number {
  return parseCodeRange(readProc(`${pid}/maps`))
}

/** Sums the anonymous, writable and executable mappings in `/proc/PID/maps`. */
export function parseCodeRange(maps: string): number {
  const total = [...maps.matchAll(/^([\da-f]+)-([\da-f]+) rwxp \S+ 00:00 0\b/gm)]
    .map(([, start, end]) => Number(BigInt(`0x${end}`) - BigInt(`0x${start}`)))
    .reduce((sum, bytes) => sum + bytes, 0)
  return total < minRangeBytes ? 0 : total
}
