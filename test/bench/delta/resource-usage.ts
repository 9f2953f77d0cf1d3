/** CPU time used by all threads of this process. */
export function cpuSeconds(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1e6
}

/** Peak resident memory of this process, in bytes. */
export function peakRss(): number {
  return process.resourceUsage().maxRSS * 1_024
}
