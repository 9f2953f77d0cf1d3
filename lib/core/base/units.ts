/** Durations in milliseconds, sizes in bytes, shares in parts per million. */
export const SECOND = 1_000
export const MINUTE = 60 * SECOND
export const HOUR = 60 * MINUTE
export const DAY = 24 * HOUR

export const KIB = 1_024
export const MIB = 1_024 * KIB
export const GIB = 1_024 * MIB

/** Formats a size for display, such as `12.3 MB`. */
export function formatSize(bytes: number): string {
  const steps: readonly [number, string][] = [
    [1e9, 'GB'],
    [1e6, 'MB'],
    [1e3, 'kB']
  ]
  for (const [unit, name] of steps) {
    if (bytes >= unit) return `${(bytes / unit).toFixed(1)} ${name}`
  }
  return `${bytes} B`
}

/** 100 % in parts per million. */
export const PPM = 1_000_000
