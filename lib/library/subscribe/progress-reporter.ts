import type { Clock } from '../../core/base/ports.ts'
import { SECOND } from '../../core/base/units.ts'
import type { DownloadProgress } from '../../net/feed/download/progress.ts'
import type { EventStream } from './event-stream.ts'
import type { ReleaseInfo } from './subscribe-types.ts'

/** Returns a callback that emits `progress` at most once a second, and on completion. */
export function createProgressReporter(
  clock: Clock,
  events: EventStream,
  release: ReleaseInfo
): (progress: DownloadProgress) => void {
  let lastReportMs = -Infinity
  return ({ blocks, blocksNeeded, bytes, bytesNeeded, rate, peers, msLeft }) => {
    const nowMs = clock.steadyMs()
    const isComplete = blocksNeeded > 0 && blocks === blocksNeeded
    if (nowMs - lastReportMs < SECOND && !isComplete) return
    lastReportMs = nowMs
    events.emit({ tag: 'progress', release, bytes, bytesNeeded, rate, peers, msLeft })
  }
}
