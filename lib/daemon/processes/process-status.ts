/** What `status` shows about a release's workers and scheduled jobs, and what is wrong with them. */
import { MINUTE, SECOND } from '../../core/base/units.ts'
import type { ProcessTrouble } from '../../core/processes/process-judge.ts'
import type { NodeFaults } from '../../core/records/node-faults.ts'
import { mainProcess } from '../../core/records/ota-json/process-names.ts'
import type {
  RunningProcess,
  RunningProcesses,
  RunRecord
} from '../../core/records/process-status.ts'
import {
  isSelected,
  selectedProcesses,
  unknownProcesses
} from '../../host/deploy/spec/processes.ts'
import type { ProcessSpec, RunSpec } from '../../host/deploy/spec/runspec-format.ts'
import { describeExit, isAlive, isRunning } from '../../host/deploy/supervisor/process-monitor.ts'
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

function instanceRow(view: ProcessView): InstanceRow {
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

/** Longer than a change of server takes. */
const unassignedMs = 4 * MINUTE

interface OneProcess {
  readonly spec: ProcessSpec
  /** Whether it is this server's to run. */
  readonly isHolder: boolean
  /** For how long no server has been known to run it; null if one is. */
  readonly vacantForMs: number | null
  readonly record: RunRecord | null
  readonly nextMs: () => number | null
}

export interface ProcessFacts {
  readonly spec: RunSpec | null
  readonly instances: readonly ProcessView[]
  /** Worst first. */
  readonly troubles: readonly ProcessTrouble[]
  readonly processes: readonly OneProcess[]
}

/** A worker or scheduled job, in `machine.processes` of the status. */
export interface ProcessRow {
  readonly name: string
  /** `elsewhere`: another server runs it; `off`: `[app] processes` leaves it out; `removed`: only an earlier release has it. */
  readonly state: 'running' | 'starting' | 'failing' | 'scheduled' | 'elsewhere' | 'off' | 'removed'
  readonly count: number
  readonly pids: readonly number[]
  /** Those of replaced versions, which are finishing their jobs. */
  readonly stoppingPids: readonly number[]
  /** Its unplanned exits since this version started. */
  readonly crashes: number
  /** The time of its next run, if it has a schedule. */
  readonly nextMs: number | null
  /** All that runs under this name, of any release. Older daemons omit it. */
  readonly instances?: readonly InstanceRow[]
}

type ProcessFault = NonNullable<NodeFaults['processes']>[number]

export function processRows(facts: ProcessFacts): readonly ProcessRow[] {
  const { spec, processes, instances, troubles } = facts
  const alive = instances.filter(isAlive)
  const names = new Set([...processes.map((one) => one.spec), ...alive].map(({ name }) => name))
  return [...names].map((name) => {
    const one = processes.find((other) => other.spec.name === name)
    const all = instances.filter((view) => view.name === name && isRunning(view))
    const current = all.filter(({ slot, status }) => slot !== null && status !== 'ending')
    return {
      name,
      state:
        one === undefined
          ? 'removed'
          : isSelected(spec ?? {}, name)
            ? stateOf(one, current, troubles)
            : 'off',
      count: one?.spec.count ?? 0,
      pids: current.flatMap(({ pid }) => pid ?? []),
      stoppingPids: all.filter((view) => !current.includes(view)).flatMap(({ pid }) => pid ?? []),
      crashes: current.reduce((sum, { crashes }) => sum + crashes, 0),
      nextMs: one?.nextMs() ?? null,
      instances: alive.filter((view) => view.name === name).map(instanceRow)
    }
  })
}

function stateOf(
  one: OneProcess,
  current: readonly ProcessView[],
  troubles: readonly ProcessTrouble[]
): ProcessRow['state'] {
  if (troubles.some(({ name, state }) => name === one.spec.name && state !== 'unstable'))
    return 'failing'
  if (current.some(({ isFailing }) => isFailing)) return 'failing'
  if (current.some(({ status }) => status === 'up')) return 'running'
  if (!one.isHolder) return one.vacantForMs === null ? 'elsewhere' : 'starting'
  return one.spec.schedule === null ? 'starting' : 'scheduled'
}

/** Names what a restart has replaced; null for an app that is only one process. */
export function describeRestart(spec: RunSpec | null): string | null {
  if (spec?.processes === undefined) return null
  const names = selectedProcesses(spec).flatMap(({ name, schedule }) => (schedule ? [] : [name]))
  const all = isSelected(spec, mainProcess) ? [mainProcess, ...names] : names
  return `${spec.name} has fresh processes: ${all.join(', ') || 'none'}`
}

export function processFaults(facts: ProcessFacts): Pick<NodeFaults, 'processes'> {
  const { spec, processes, instances } = facts
  const unknown = spec === null ? [] : unknownProcesses(spec)
  const faults = [
    ...troubleOf(mainProcess, facts),
    ...processes.flatMap((one) => faultOf(one, instances) ?? troubleOf(one.spec.name, facts)),
    ...unknown.map((name) => ({ name, state: 'unknown', dueMs: null, exit: '' }))
  ]
  return faults.length === 0 ? {} : { processes: faults }
}

function faultOf(one: OneProcess, instances: readonly ProcessView[]): ProcessFault | null {
  const { spec, isHolder, vacantForMs, record } = one
  const { name } = spec
  const own = instances.filter((view) => view.name === name)
  const failing = own.find(({ slot, isFailing }) => slot !== null && isFailing)
  if (failing !== undefined) return { name, state: 'crashing', dueMs: null, exit: exitOf(failing) }
  if ((vacantForMs ?? 0) >= unassignedMs)
    return { name, state: 'unassigned', dueMs: null, exit: '' }
  if (!isHolder || record === null || record.fault === 'none') {
    // The record of a run is closed when its command exits, before its background tasks end.
    const cut = own.findLast(({ failure }) => failure?.isBackground)
    return cut && isHolder ? { name, state: 'failed', dueMs: cut.dueMs, exit: exitOf(cut) } : null
  }
  const dueMs = record.faultAt * MINUTE
  return {
    name,
    state: record.fault,
    dueMs,
    exit: exitOf(own.find((view) => view.dueMs === dueMs))
  }
}

function troubleOf(name: string, { troubles, instances }: ProcessFacts): readonly ProcessFault[] {
  const trouble = troubles.find((one) => one.name === name)
  if (trouble === undefined) return []
  const crashed = instances.find((one) => one.name === name && one.slot !== null && one.failure)
  return [{ ...trouble, dueMs: null, exit: trouble.state === 'unhealthy' ? '' : exitOf(crashed) }]
}

function exitOf(view: ProcessView | undefined): string {
  return view?.failure ? describeExit(view.failure) : ''
}
