/** A release that fails requests is superseded, before its result, by one with the same fault. */
import { MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import type { History } from './history.ts'

export function drawSupersededHistory(seed: number): History {
  const faulty = { tag: 'release', quality: 'errors', startMs: SECOND } as const
  return {
    seed,
    servers: 1 + (seed % 3),
    hasSeeder: false,
    traffic: 10,
    isStaged: false,
    steps: [
      { ...faulty, via: 'laptop', afterMs: 10 * MINUTE },
      { ...faulty, via: 'supersede', afterMs: (2 + (seed % 4)) * MINUTE }
    ]
  }
}
