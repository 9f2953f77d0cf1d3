import type { Clock } from '../base/ports.ts'
import { SECOND } from '../base/units.ts'
import type { Progress } from '../feed/progress.ts'
import type { Events } from './events.ts'
import type { ReleaseInfo } from './subscription.ts'

/** Tells an app how a fetch goes: once a second at most, and when all of it is there. */
export function gaugeOf(
  clock: Clock,
  events: Events,
  release: ReleaseInfo
): (progress: Progress) => void {
  let toldMs = -Infinity
  return ({ blocks, blocksNeeded, bytes, bytesNeeded, rate, peers, msLeft }) => {
    const nowMs = clock.steadyMs()
    const isOver = blocksNeeded > 0 && blocks === blocksNeeded
    if (nowMs - toldMs < SECOND && !isOver) return
    toldMs = nowMs
    events.emit({ tag: 'progress', release, bytes, bytesNeeded, rate, peers, msLeft })
  }
}
