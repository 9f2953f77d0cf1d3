import type { Clock } from '../base/ports.ts'
import { SECOND } from '../base/units.ts'
import type { Progress } from '../feed/progress.ts'
import type { Events } from './events.ts'
import type { ReleaseInfo } from './subscription.ts'

/** Returns a callback that emits `progress` at most once a second, and on completion. */
export function gaugeOf(
  clock: Clock,
  events: Events,
  release: ReleaseInfo
): (progress: Progress) => void {
  let lastReportMs = -Infinity
  return ({ blocks, blocksNeeded, bytes, bytesNeeded, rate, peers, msLeft }) => {
    const nowMs = clock.steadyMs()
    const isComplete = blocksNeeded > 0 && blocks === blocksNeeded
    if (nowMs - lastReportMs < SECOND && !isComplete) return
    lastReportMs = nowMs
    events.emit({ tag: 'progress', release, bytes, bytesNeeded, rate, peers, msLeft })
  }
}
