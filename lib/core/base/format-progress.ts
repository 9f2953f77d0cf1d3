import { formatDuration } from './quantities.ts'
import { SECOND, formatSize } from './units.ts'

/**
 * Formats `12.0 MB of 95.0 MB, 7 s left`. The estimate assumes a steady rate. It appears after a second and
 * a fiftieth of the work, since the first bytes include the time to prepare.
 */
export function formatProgress(bytes: number, totalBytes: number, elapsedMs: number): string {
  const sizes = `${formatSize(bytes)} of ${formatSize(totalBytes)}`
  if (bytes < totalBytes / 50 || bytes >= totalBytes || elapsedMs < SECOND) return sizes
  const leftMs = (elapsedMs * (totalBytes - bytes)) / bytes
  return `${sizes}, ${formatDuration(Math.ceil(leftMs / SECOND) * SECOND)} left`
}
