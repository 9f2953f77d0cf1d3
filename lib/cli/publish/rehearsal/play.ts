import { join } from 'node:path'
import { runApart } from '../../../host/work/apart.ts'
import type { WorldOptions } from '../../../sim/options.ts'
import type { Story } from '../../../sim/story.ts'
import { World } from '../../../sim/world.ts'

/** Fleets from here on are played in a thread of their own. */
const largeNodes = 100_000
/** A large fleet leaves much behind: cleared out seldomer it takes a tenth less time. */
const youngMb = 96

export interface Play {
  readonly signal: AbortSignal
  /** Told after each hour of the fleet: the time since the release, in ms. */
  readonly played: (forMs: number) => void
  /** Nodes from which on a thread is worth its start; absent: 100,000. */
  readonly largeNodes?: number
}

/** One play of a fleet, hour by hour, so that a person can stop it; null if one did. */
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
