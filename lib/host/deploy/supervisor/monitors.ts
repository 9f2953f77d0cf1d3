/** Starts and stops the probes of one app process. */
import type { Clock } from '../../../core/base/ports.ts'
import type { CommandResult } from '../../system/run-bounded.ts'
import type { Argv } from '../../../core/records/ota-json/types.ts'
import { HealthMonitor, type HealthChange } from '../health/health-monitor.ts'
import type { ProbeTarget } from '../health/health-probe.ts'
import type { CommandBounds } from '../runner/runner.ts'
import { gateOf, type AppProcess } from './app-process.ts'
import { ResponsibilityProbe } from './responsibility-probe.ts'

const responsibilityBounds: CommandBounds = { timeMs: 10_000, isLiteral: true }

interface MonitorOptions extends Pick<ProbeTarget, 'addresses' | 'isOwn'> {
  /** Runs a command beside the process. */
  readonly exec: (argv: Argv, bounds: CommandBounds) => Promise<CommandResult>
  readonly onChange: (change: HealthChange) => void
}

/** Replaces any earlier monitors of the process. */
export function startMonitors(
  clock: Clock,
  running: AppProcess,
  { addresses, isOwn, exec, onChange }: MonitorOptions
): void {
  stopMonitors(running)
  const { spec } = running
  const target = {
    addresses,
    isOwn,
    startedMs: clock.steadyMs(),
    run: async (argv: Argv, timeMs: number) => await exec(argv, { timeMs }),
    gate: () => gateOf(running)
  }
  running.prober = new HealthMonitor(clock, spec, target, (change) => {
    onChange(change)
    running.wasHealthy ||= change === 'healthy'
    if (change === 'healthy') running.onHealthy?.()
  })
  running.prober.start()
  const { responsibility } = spec
  if (typeof responsibility !== 'object') return
  const query = async (): Promise<CommandResult> => await exec(responsibility, responsibilityBounds)
  const last = running.responsibilityProbe?.value
  running.responsibilityProbe = new ResponsibilityProbe(clock, query, last)
}

export function stopMonitors(running: AppProcess | null): void {
  running?.prober?.stop()
  running?.memoryMonitor?.stop()
  running?.responsibilityProbe?.stop()
}
