import { readFileSync } from 'node:fs'
import { hasCurrentBundle } from '../../lib/cli/load-program.ts'
import { readFlags } from './flags.ts'
import { distPath, repoRoot } from './paths.ts'
import { killAll, runFile, runLint, type Outcome } from './run/file.ts'
import { budgetOf, longestFirst, selectFiles, suites } from './run/files.ts'
import { readDurations, saveDurations, saveLog } from './run/history.ts'
import { runAll } from './run/scheduler.ts'
import { mapPositions } from './run/source-maps.ts'
import { summarize, type TestResult } from './run/tap.ts'
import { attacksPage, rowsOf, scenarioLine } from './scenarios.ts'
import { sourceFiles } from './sources.ts'

/**
 * Runs each test file once, in its own process, and ends with `N passed, N failed, N skipped`.
 *
 *   node dist/test/support/run.js [--suite default|e2e|all] [--seed N] [--lint] [PATH_PART ...]
 *
 * `--seed` changes the generated cases, which are otherwise the same on every machine.
 */
const options = {
  suite: { type: 'string', default: 'default' },
  seed: { type: 'string', default: '1' },
  lint: { type: 'boolean', default: false }
} as const
const lintLimitMs = 600_000
const tailLines = 60
const slowestShown = 10

async function main(): Promise<void> {
  const { values, positionals: parts } = readFlags({ options, allowPositionals: true })
  const seed = Number(values.seed)
  if (!Number.isSafeInteger(seed)) usageError(`--seed must be an integer, got ${values.seed}`)
  const suite = suites.find((name) => name === values.suite)
  if (suite === undefined) usageError(`--suite must be one of ${suites.join(', ')}`)

  process.chdir(repoRoot)
  if (!hasCurrentBundle('ota-node') || !hasCurrentBundle('ota-publish'))
    await import('../../scripts/bundle.ts')
  const all = sourceFiles('test').filter((file) => file.endsWith('.test.ts'))
  const files = longestFirst(selectFiles(all, suite, parts), readDurations())
  const unmatched = parts.find((part) => !files.some((file) => file.includes(part)))
  if (unmatched !== undefined) usageError(`no test file matches "${unmatched}"`)
  if (files.length === 0) usageError(`suite "${suite}" has no test files`)

  const outcomes = new Map<string, Outcome>()
  const record = (name: string, outcome: Outcome): void => {
    outcomes.set(name, outcome)
    printFile(name, outcome)
  }
  const jobs = files.map((file) => async () => {
    const compiled = distPath(file.replace(/\.ts$/, '.js'))
    record(file, await runFile(compiled, budgetOf(file).limitMs, seed))
  })
  if (values.lint) jobs.unshift(async () => record('lint', await runLint(lintLimitMs)))
  await runAll(jobs)

  saveDurations(Object.fromEntries([...outcomes].map(([file, run]) => [file, run.wallSeconds])))
  printSummary([...outcomes])
  process.exitCode = [...outcomes.values()].some(({ results }) => results.some(isFailed)) ? 1 : 0
}

function printFile(file: string, { results, output, wallSeconds, cpuSeconds }: Outcome): void {
  const passed = results.filter(({ status }) => status === 'passed').length
  const failed = results.some(isFailed)
  const label = failed ? 'FAIL' : passed < results.length ? 'skip' : 'ok  '
  const count = results.length === 0 ? '' : `${passed} of ${results.length}`
  const [wall, cpu] = [wallSeconds, cpuSeconds].map((seconds) => seconds.toFixed(1).padStart(6))
  print(`${label} ${file.padEnd(56)} ${count.padStart(10)} ${wall} s ${cpu} s CPU`)
  if (!failed) return
  const mapped = mapPositions(output)
  const lines = mapped.split('\n').filter((line) => !/^\s*(?:ok \d+|$)/.test(line))
  for (const line of lines.slice(-tailLines)) print(`     | ${line}`)
  print(`     full output: ${saveLog(file, mapped)}`)
}

function printSummary(outcomes: readonly (readonly [string, Outcome])[]): void {
  if (outcomes.length > slowestShown) {
    const slowest = outcomes
      .toSorted(([, a], [, b]) => b.wallSeconds - a.wallSeconds)
      .slice(0, slowestShown)
      .map(([file, { wallSeconds }]) => `${file} ${wallSeconds.toFixed(0)} s`)
    const cpu = outcomes.reduce((sum, [, { cpuSeconds }]) => sum + cpuSeconds, 0)
    print(`slowest: ${slowest.join(', ')}`)
    print(`time: ${process.uptime().toFixed(0)} s, ${cpu.toFixed(0)} s CPU`)
  }
  for (const [file, { results }] of outcomes) {
    for (const { name, status, reason } of results) {
      if (status === 'passed') continue
      print(`${status}: ${file}: ${name}${reason === undefined ? '' : ` (${reason})`}`)
    }
  }
  const results = outcomes.flatMap(([, outcome]) => outcome.results)
  print(scenarioLine([...rowsOf(readFileSync(attacksPage, 'utf8')).keys()], results))
  print(summarize(results))
}

function isFailed({ status }: TestResult): boolean {
  return status === 'failed'
}

function usageError(message: string): never {
  process.stderr.write(`error: ${message}\n`)
  process.exit(2)
}

function print(line: string): void {
  process.stdout.write(`${line}\n`)
}

process.on('exit', killAll)
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => process.exit(1))

await main()
