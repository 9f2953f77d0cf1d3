/** The workers and scheduled jobs in a run spec, the record of how to start a release on this machine. */
import { isDeepStrictEqual } from 'node:util'
import { listenVariables } from '../../../core/records/ota-json/listen-variables.ts'
import { mainProcess } from '../../../core/records/ota-json/process-names.ts'
import type { OtaJson } from '../../../core/records/ota-json/types.ts'
import { stopSignals } from '../../launcher/types.ts'
import { stricter } from '../../sandbox/privileges/limits.ts'
import type { Limits, ProcessSpec, RunSpec } from './runspec-format.ts'

/** Holds the app slot on a server that does not run the main process. */
export const idleArgv = ['sleep', '2147483647']

export function processSpecs(ota: OtaJson, local: Limits): readonly ProcessSpec[] {
  return (ota.processes ?? []).map((declared) => {
    const { name, start, count, servers, schedule, env, stop, limits } = declared
    const own = {
      memory: limits.memory ?? ota.limits.memory,
      pids: limits.pids ?? ota.limits.pids,
      nofile: limits.nofile ?? ota.limits.nofile
    }
    return {
      name,
      argv: start,
      count,
      servers,
      schedule,
      env: Object.fromEntries(env),
      signal: stopSignals.find((known) => known === (stop.signal ?? ota.stop.signal)) ?? 'SIGTERM',
      ...(stop.target && { stopTarget: stop.target }),
      ...(declared.timeoutMs && { timeoutMs: declared.timeoutMs }),
      stopTimeoutMs: stop.timeoutMs ?? ota.stop.timeoutMs,
      ...(declared.health && { health: onLoopback(declared.health) }),
      limits: { ...stricter(own, local), disk: null }
    }
  })
}

function onLoopback(health: NonNullable<ProcessSpec['health']>): typeof health {
  const { probe } = health
  if (!('listen' in probe)) return health
  return { ...health, probe: { ...probe, listen: `127.0.0.1:${probe.listen}` } }
}

/** Without the main process, there is nothing to listen, to probe or to run in a shadow. */
export function withSelection(spec: RunSpec, selected: readonly string[] | undefined): RunSpec {
  if (selected === undefined || selected.length === 0) return spec
  if (selected.includes(mainProcess)) return { ...spec, selected }
  // The server need not have the program of a command that may be skipped here.
  const { verify: _, args: _args, ...rest } = spec
  return {
    ...rest,
    selected,
    argv: idleArgv,
    overridden: false,
    level: 0,
    listen: [],
    proxy: false,
    hold: false,
    passes: false,
    probes: [{ tag: 'alive', aliveMs: 0 }],
    watchdogMs: 0,
    shadow: { ...spec.shadow, policy: 'off' },
    egress: 'off',
    responsibility: 0
  }
}

export function isSelected(
  { selected }: { readonly selected?: RunSpec['selected'] | undefined },
  name: string
): boolean {
  return selected?.includes(name) ?? true
}

/** The selected names that the release does not have. */
export function unknownProcesses({ selected = [], processes = [] }: RunSpec): readonly string[] {
  return selected.filter(
    (name) => name !== mainProcess && !processes.some((one) => one.name === name)
  )
}

/**
 * A selected process whose work this server would stop doing after an upgrade, or null. A release
 * may remove a process, unless the server has no other, or the process seems to have a new name.
 */
export function lostProcess(before: RunSpec, after: RunSpec): string | null {
  const unknown = unknownProcesses(after)
  const { processes: old = [] } = before
  const leftOut = (after.processes ?? []).filter(
    ({ name }) => !isSelected(after, name) && !old.some((one) => one.name === name)
  )
  const isRenamed = ({ argv, runnerSettings }: ProcessSpec): boolean =>
    leftOut.some((one) => isDeepStrictEqual([one.argv, one.runnerSettings], [argv, runnerSettings]))
  const isIdle = unknown.length === after.selected?.length
  return old.find((one) => unknown.includes(one.name) && (isIdle || isRenamed(one)))?.name ?? null
}

/** The workers and scheduled jobs that this server may run. */
export function selectedProcesses(spec: RunSpec): readonly ProcessSpec[] {
  return (spec.processes ?? []).filter(({ name }) => isSelected(spec, name))
}

/** The run spec that one worker or scheduled job would have as an app of its own. */
export function specOfProcess(spec: RunSpec, own: ProcessSpec): RunSpec {
  const { name, argv, runnerSettings, env, signal, limits } = own
  const literalEnv = spec.literalEnv?.filter((key) => !Object.hasOwn(env, key)) ?? []
  return {
    ...spec,
    argv,
    runnerSettings,
    env: { ...spec.env, ...env, ...listenVariables(spec.listen), OTA_PROCESS: name },
    literalEnv,
    signal,
    stopTarget: own.stopTarget ?? 'process',
    limits,
    listen: [],
    proxy: false
  }
}
