import type { Failure } from '../../../host/deploy/diagnostics/failure-store.ts'
import { formatTime } from '../../../host/system/date-time.ts'
import { detailLines, printable } from '../../../daemon/status/failure-details.ts'

/** Formats recent failures as table rows for `status` and `why`. */
export function failureRows(failures: readonly Failure[] = []): (readonly [string, string])[] {
  return failures.flatMap((failure) => {
    const { release, atMs, source, message, errno } = failure
    const cause = errno === null || message.includes(errno) ? message : `${message} (${errno})`
    const head = `${release.slice(0, 8)} ${source} at ${formatTime(atMs)}: ${printable(cause)}`
    return [['failure', head] as const, ...detailLines(failure).map((line) => ['', line] as const)]
  })
}
