/** Where brittle keeps the state of a run. */
export const runnerKey = Symbol.for('brittle-runner')
const checks = 20
/** Active because of the check itself. */
const ownHandles = new Set(['loop', 'idle'])

interface BrittleRunner {
  /** The test in progress. */
  readonly next: unknown
  /** Prints the summary. */
  end(): void
}

interface LibuvHandle {
  readonly type: string
  readonly is_active?: boolean
  readonly is_referenced?: boolean
}

/** Fails a test process that is still alive `graceMs` after its last test, and says why. */
export function failOnLeak(graceMs: number): NodeJS.Timeout {
  let idleChecks = 0
  // Counts checks instead of time, so that a paused process does not fail.
  return setInterval(() => {
    const runner = Reflect.get(globalThis, runnerKey) as BrittleRunner | undefined
    idleChecks = runner?.next ? 0 : idleChecks + 1
    if (idleChecks !== checks) return
    // Node's timer handle is inactive while a timer callback runs.
    setImmediate(() => {
      runner?.end()
      process.stdout.write(
        `# still running after its last test; open: ${openHandles().join(', ')}\n`
      )
      process.exit(1)
    })
  }, graceMs / checks).unref()
}

/** The report includes handles of native addons, unlike `getActiveResourcesInfo`. */
function openHandles(): string[] {
  // Otherwise the report looks up the host name of every socket.
  Object.assign(process.report, { excludeNetwork: true })
  const { libuv } = process.report.getReport() as { libuv: readonly LibuvHandle[] }
  return libuv
    .filter((handle) => handle.is_active && handle.is_referenced && !ownHandles.has(handle.type))
    .map(({ type }) => type)
}
