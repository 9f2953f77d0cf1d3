import { workerContext } from '../../../host/workers/run-in-thread.ts'
import type { SimulationOptions } from '../../../publisher/sim/options.ts'
import type { SimulationResult } from '../../../publisher/sim/result.ts'
import { Simulation } from '../../../publisher/sim/simulation.ts'

/** Worker that simulates a large fleet and reports progress each simulated hour. */
const { input, progress, end } = workerContext()
// Cast: the options come from `run-simulation.ts`.
const hours = new Simulation(input as SimulationOptions).play()
for (;;) {
  const next = hours.next()
  if (next.done === true) {
    end(next.value satisfies SimulationResult)
    break
  }
  progress(next.value)
}
