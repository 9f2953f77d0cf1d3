/** Lists what the launcher runs beside the main process, of any release. */
import { SECOND } from '../../core/base/units.ts'
import type { RunningProcess, RunningProcesses } from '../../core/records/process-status.ts'
import { isAlive } from '../../host/deploy/supervisor/process-monitor.ts'
import type { ProcessView } from '../../host/launcher/types.ts'

/** A shorter run is not worth two reports to the whole fleet. */
const reportedAfterMs = 10 * SECOND

export interface InstanceRow {
  readonly release: string
  /** `run`: a scheduled run; `background`: the tasks that one has left. */
  readonly state: 'worker' | 'stopping' | 'run' | 'background'
  readonly pids: readonly number[]
  /** When the scheduled run started; null for a worker. */
  readonly sinceMs: number | null
}

export function instanceRow(view: ProcessView): InstanceRow {
  const { release, status, pid, dueMs, startedMs, backgroundPids = [] } = view
  const usual = dueMs === null ? 'worker' : 'run'
  return {
    release,
    state: status === 'ended' ? 'background' : status === 'ending' ? 'stopping' : usual,
    pids: pid === null ? backgroundPids : [pid],
    sinceMs: dueMs === null ? null : (startedMs ?? dueMs)
  }
}

/** Workers come last, since a full report drops entries from the end. A brief restart changes nothing. */
export function runningProcesses(
  instances: readonly ProcessView[],
  nowMs: number
): RunningProcesses | undefined {
  const groups = new Map<string, RunningProcess>()
  for (const view of instances.filter(isAlive)) {
    const { release, state, sinceMs } = instanceRow(view)
    if (view.isFailing || view.startedMs === null) continue
    if (sinceMs !== null && Math.abs(nowMs - sinceMs) < reportedAfterMs) continue
    const key = `${view.name} ${release} ${state}`
    const group = groups.get(key) ?? {
      name: view.name,
      release: release.slice(0, 8),
      state,
      count: 0,
      sinceMs
    }
    groups.set(key, { ...group, count: group.count + 1 })
  }
  const entries = [...groups.values()].toSorted(
    (a, b) => Number(a.state === 'worker') - Number(b.state === 'worker')
  )
  return entries.length === 0 ? undefined : { entries, omitted: 0 }
}
