import { pluralize } from '../../core/base/format-text.ts'
import type { RunningProcess } from '../../core/records/process-status.ts'
import { formatTime } from '../../host/system/date-time.ts'

/** The latest time that a `Date` can hold. A node can report any number. */
const timeMaxMs = 8.64e15

/** Such as `2 running`, or `1 run since TIME`. The result is not escaped. */
export function describeInstances({
  state,
  count,
  sinceMs
}: Pick<RunningProcess, 'state' | 'count' | 'sinceMs'>): string {
  const since = sinceMs === null || sinceMs > timeMaxMs ? '' : ` since ${formatTime(sinceMs)}`
  if (state === 'run') return `${pluralize(count, 'run')}${since}`
  if (state === 'background') return `background tasks of ${pluralize(count, 'run')}${since}`
  return `${count} ${state === 'worker' ? 'running' : state}`
}
