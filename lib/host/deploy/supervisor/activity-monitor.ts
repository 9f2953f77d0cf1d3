import type { Clock } from '../../../core/base/ports.ts'
import { MIB, MINUTE } from '../../../core/base/units.ts'
import { readInputBytes, readStat, readWrittenBytes, withDescendants } from '../../system/proc.ts'

const periodMs = MINUTE
/** Well above what answering the node's probes takes. */
const busy = { cpuMs: periodMs / 5, bytes: 4 * MIB }

/** Calls `onBusy` after each minute in which a process and its children have worked. Returns a stop. */
export function watchActivity(clock: Clock, pid: number, onBusy: () => void): () => void {
  let last = readUsage(pid)
  const poll = (): void => {
    const now = readUsage(pid)
    const isBusy = now.cpuMs - last.cpuMs >= busy.cpuMs || now.bytes - last.bytes >= busy.bytes
    last = now
    cancel = clock.after(periodMs, poll)
    if (isBusy) onBusy()
  }
  let cancel = clock.after(periodMs, poll)
  return () => cancel()
}

function readUsage(pid: number): typeof busy {
  const usage = { cpuMs: 0, bytes: 0 }
  for (const member of withDescendants(pid)) {
    usage.cpuMs += readStat(member)?.cpuMs ?? 0
    usage.bytes += readInputBytes(member) + readWrittenBytes(member)
  }
  return usage
}
