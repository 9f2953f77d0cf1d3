import { join } from 'node:path'
import type { InstanceFacts } from '../../../core/processes/process-judge.ts'
import { listPidFiles } from '../../launcher/process/pid-files.ts'
import type { ProcessView } from '../../launcher/types.ts'
import type { RunnerSet } from '../runner/runner-set.ts'
import type { HomeContext, Installation } from '../spec/installation.ts'
import { specOfProcess } from '../spec/processes.ts'
import type { ProcessSpec } from '../spec/runspec-format.ts'
import { HealthMonitor } from './health-monitor.ts'

export interface ProcessProbesDeps extends HomeContext {
  readonly runners: RunnerSet
}

interface Probing {
  result: InstanceFacts['probe']
  /** Its first start since it last passed, so that restarts do not postpone the start timeout. */
  startedMs: number | null
  pid: number | null
  monitor: HealthMonitor | null
}

/** Runs the probes of workers and scheduled jobs, one for each instance. */
export class ProcessProbes {
  readonly #deps: ProcessProbesDeps
  readonly #byId = new Map<number, Probing>()

  constructor(deps: ProcessProbesDeps) {
    this.#deps = deps
  }

  /** Call it for each view of an instance. A restart keeps the result until there is a new one. */
  follow(app: Installation, view: ProcessView): InstanceFacts['probe'] {
    const own = app.spec.processes?.find(({ name }) => name === view.name)
    if (own?.health === undefined) return 'passed'
    const fresh: Probing = { result: 'pending', startedMs: null, pid: null, monitor: null }
    const probing = this.#byId.getOrInsert(view.id, fresh)
    if (probing.pid !== view.pid) {
      probing.monitor?.stop()
      probing.pid = view.pid
      this.#start(app, own, view, probing)
    }
    return probing.result
  }

  /** The answer to the instance's last probe, if that failed. */
  failureOf(id: number): string | null {
    return this.#byId.get(id)?.monitor?.failure ?? null
  }

  keepOnly(views: readonly ProcessView[]): void {
    for (const [id, { monitor }] of this.#byId) {
      if (views.some((view) => view.id === id)) continue
      monitor?.stop()
      this.#byId.delete(id)
    }
  }

  #start(app: Installation, own: ProcessSpec, view: ProcessView, probing: Probing): void {
    const { clock, home, runners } = this.#deps
    const { pid, slot, instance } = view
    if (pid === null || slot === null || own.health === undefined) return
    const { probe, ...times } = own.health
    const env = { ...own.env, OTA_PROCESS_INSTANCE: String(instance) }
    const spec = specOfProcess(app.spec, { ...own, env })
    // The launcher gives an instance's PID file and its container the same name.
    const container = listPidFiles(join(home.run, 'pids')).find((file) => file.pid === pid)?.name
    const running = { ...app, spec, slot, container, pid, ports: {} }
    const target = {
      addresses: {},
      startedMs: (probing.startedMs ??= clock.steadyMs()),
      run: async (argv: readonly string[], timeMs: number) =>
        await runners.programOf(spec).exec(running, argv, { timeMs })
    }
    const startTimeoutMs = spec.startTimeoutMs + (probe.tag === 'alive' ? probe.aliveMs : 0)
    // No handover waits for this probe, and its command can be as costly as starting the worker.
    const settings = { ...times, probes: [probe], startTimeoutMs, startPollMs: times.intervalMs }
    probing.monitor = new HealthMonitor(clock, settings, target, (change) => {
      probing.result = change === 'healthy' ? 'passed' : 'failed'
      if (change === 'healthy') probing.startedMs = null
    })
    probing.monitor.start()
  }
}
