import { join } from 'node:path'
import { runInThread } from '../../../host/workers/run-in-thread.ts'
import type { SimulationOptions } from '../../../publisher/sim/options.ts'
import type { SimulationResult } from '../../../publisher/sim/result.ts'
import { Simulation } from '../../../publisher/sim/simulation.ts'

/** Fleets of this size run in a worker thread. */
const largeNodes = 100_000
/** A larger young generation saves about 10 % in garbage collection. */
const youngMb = 96

export interface SimulationControl {
  readonly signal: AbortSignal
  /** Called each simulated hour with the elapsed time. */
  readonly onProgress: (forMs: number) => void
  /** Overrides the worker threshold. */
  readonly largeNodes?: number
}

/** Runs one simulation, yielding each simulated hour. Returns null if aborted. */
export async function runSimulation(
  options: SimulationOptions,
  control: SimulationControl
): Promise<SimulationResult | null> {
  const { signal, onProgress } = control
  if (options.nodes >= (control.largeNodes ?? largeNodes)) {
    const file = join(import.meta.dirname, 'thread.js')
    return await runInThread({ file, input: options, youngMb, signal, onProgress })
  }
  const hours = new Simulation(options).play()
  for (;;) {
    const next = hours.next()
    if (next.done === true) return next.value
    onProgress(next.value)
    await new Promise((resolve) => setImmediate(resolve))
    if (signal.aborted) return null
  }
}
