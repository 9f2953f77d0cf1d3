/** Starts the line between two files of a process; its wall and CPU seconds so far follow. */
export const nextFileMark = '# next file at'

/** The result of one top-level test. */
export interface TestResult {
  readonly name: string
  readonly status: 'passed' | 'failed' | 'skipped'
  /** Why the test was skipped or did not finish, if known. */
  readonly reason?: string
}

/**
 * Reads brittle's TAP output. Its own summary counts skips as passes, so tests are counted here:
 * a test passed only if it made an assertion and did not call `skipTest`.
 *
 * `crash` describes an abnormal end of the process. It always yields a failure, as does output
 * without a summary: brittle prints none when a test throws or times out.
 */
export function parseTap(output: string, crash: string | null): TestResult[] {
  const results: TestResult[] = []
  let body: string[] = []
  for (const line of output.split('\n')) {
    const [, verdict, name = '', directive] =
      /^(ok|not ok) \d+ - (.*) # (SKIP|TODO|time = \S+)$/.exec(line) ?? []
    if (directive === undefined) {
      body.push(line)
      continue
    }
    if (verdict !== 'ok') results.push({ name, status: 'failed' })
    else if (directive.startsWith('time')) results.push(classify(name, body))
    else results.push({ name, status: 'skipped' })
    body = []
  }
  if (!body.some((line) => line.startsWith('# tests = '))) {
    const name = body.find((line) => line.startsWith('# '))?.slice(2) ?? 'the test file'
    results.push({ name, status: 'failed', reason: `did not finish: ${crash ?? 'early exit'}` })
  } else if (!results.some(({ status }) => status === 'failed')) {
    const [leak] = body.flatMap((line) => /^# (still running .*)/.exec(line)?.[1] ?? [])
    const reason = leak ?? crash ?? (results.length === 0 ? 'contains no tests' : null)
    if (reason !== null) results.push({ name: 'the test file', status: 'failed', reason })
  }
  return results
}

/** Classifies a test that ran without a failure by the lines it printed. */
function classify(name: string, body: readonly string[]): TestResult {
  const [reason] = body.flatMap((line) => /^ {4}# skipped: (.*)/.exec(line)?.[1] ?? [])
  if (reason !== undefined) return { name, status: 'skipped', reason }
  if (body.some((line) => /^ {4}ok \d+/.test(line))) return { name, status: 'passed' }
  return { name, status: 'skipped', reason: 'returned without an assertion' }
}

/** `N passed, N failed, N skipped`. */
export function summarize(results: readonly TestResult[]): string {
  return ['passed', 'failed', 'skipped']
    .map((status) => `${results.filter((result) => result.status === status).length} ${status}`)
    .join(', ')
}
