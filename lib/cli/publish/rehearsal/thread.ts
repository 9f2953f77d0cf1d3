import { ownThread } from '../../../host/work/apart.ts'
import type { WorldOptions } from '../../../sim/options.ts'
import type { Story } from '../../../sim/story.ts'
import { World } from '../../../sim/world.ts'

/** Worker that simulates a large fleet and reports progress each simulated hour. */
const { given, say, end } = ownThread()
// Cast: the options come from `run-simulation.ts`.
const hours = new World(given as WorldOptions).play()
for (;;) {
  const next = hours.next()
  if (next.done === true) {
    end(next.value satisfies Story)
    break
  }
  say(next.value)
}
