import { join } from 'node:path'
import { runApart } from '../../../host/work/apart.ts'
import type { WorldOptions } from '../../../sim/options.ts'
import type { Story } from '../../../sim/story.ts'
import { World } from '../../../sim/world.ts'

/** Fleets of this size run in a worker thread. */
const largeNodes = 100_000
/** A larger young generation saves about 10 % in garbage collection. */
const youngMb = 96

export interface Play {
  readonly signal: AbortSignal
  /** Called each simulated hour with the elapsed time. */
  readonly played: (forMs: number) => void
  /** Overrides the worker threshold. */
  readonly largeNodes?: number
}

/** Runs one simulation, yielding each simulated hour. Returns null if aborted. */
export async function playOnce(options: WorldOptions, play: Play): Promise<Story | null> {
  const { signal, played } = play
  if (options.nodes >= (play.largeNodes ?? largeNodes)) {
    const file = join(import.meta.dirname, 'thread.js')
    return await runApart({ file, given: options, youngMb, signal, heard: played })
  }
  const hours = new World(options).play()
  for (;;) {
    const next = hours.next()
    if (next.done === true) return next.value
    played(next.value)
    await new Promise((resolve) => setImmediate(resolve))
    if (signal.aborted) return null
  }
}
