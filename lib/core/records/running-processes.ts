/**
 * The workers and scheduled jobs that run on a node, for display. The browser code shares this file,
 * so it has no imports.
 */
export type RunningProcesses = {
  readonly entries: readonly RunningProcess[]
  /** The number of entries for which the report had no room. */
  readonly omitted: number
}

/** The instances of one name, release and state. */
export type RunningProcess = {
  readonly name: string
  /** The first eight characters of the release's id. */
  readonly release: string
  /** `worker`, `stopping`, `run` for a scheduled run, or `background` for the tasks that one has left. */
  readonly state: string
  readonly count: number
  /** When the oldest of these scheduled runs started; null for a worker. */
  readonly sinceMs: number | null
}
