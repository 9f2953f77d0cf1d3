import { hasCurrentBundle } from '../../lib/cli/load-program.ts'
import { readFlags } from './flags.ts'
import { distPath, repoRoot } from './paths.ts'
import { changedFiles, testsOf } from './run/changed.ts'
import { optInCommands, shellCommandOf, type Command } from './run/commands.ts'
import { runCommand, runFiles, stopTestsOnExit, type Outcome, type Settings } from './run/file.ts'
import {
  batchesOf,
  importsOf,
  isOptIn,
  isQuick,
  laneOf,
  longestFirst,
  selectFiles,
  shardOf,
  suites,
  type Batch,
  type Suite
} from './run/files.ts'
import { saveLog } from './run/logs.ts'
import { PassRecord, releaseSteps } from './run/release-check.ts'
import { runAll, type Job, type Lane } from './run/scheduler.ts'
import { mapPositions } from './run/source-maps.ts'
import { summarize, type TestResult } from './run/tap.ts'
import { heavyFileWarnings, recordTimes } from './run/times.ts'
import { listedScenarios, scenarioLine } from './scenarios.ts'
import { sourceFiles } from './sources.ts'

/**
 * Runs tests, and ends with `N passed, N failed, N skipped`.
 *
 *   node dist/test/support/run.js [--suite NAME] [--shard I/N] [--seed N] [--record] [PATH_PART ...]
 *   node dist/test/support/run.js --changed [--since REVISION] [--suite all]
 *   node dist/test/support/run.js --suite release [--list] [--shard I/N] [PART ...]
 *
 * `--seed` changes the generated cases, which are otherwise the same on every machine. The suite
 * `all` includes lint and short runs of the opt-in suites, and `rest` is `all` without `default`
 * and `slow`. With `opt-in`, parts select suites. `release` runs the steps of the check before a
 * release that have not yet passed on this code, and `--list` only names them. `--record` saves the
 * CPU times of the files that pass, which decide where each file runs.
 */
const options = {
  suite: { type: 'string', default: 'default' },
  shard: { type: 'string', default: '1/1' },
  seed: { type: 'string', default: '1' },
  changed: { type: 'boolean', default: false },
  list: { type: 'boolean', default: false },
  record: { type: 'boolean', default: false },
  since: { type: 'string' }
} as const
/** These only catch hangs. */
const optInLimitMs = 4 * 3_600_000
const isExhaustive = [process.env['TEST_RELEASES'], process.env['TEST_SEEDS']].includes('all')
const limitMs = isExhaustive ? optInLimitMs : 900_000
const tailLines = 60
const slowestShown = 10

const outcomes = new Map<string, Outcome>()
let passRecord: PassRecord | null = null

interface Selection {
  readonly suite: Suite
  readonly parts: readonly string[]
  readonly seed: number
  readonly onlyLists: boolean
  readonly recordsTimes: boolean
  readonly shard: <T extends { readonly lane: Lane }>(items: readonly T[]) => T[]
}

function readSelection(): Selection {
  const { values, positionals } = readFlags({ options, allowPositionals: true })
  const seed = Number(values.seed)
  if (!Number.isSafeInteger(seed)) usageError(`--seed must be an integer, got ${values.seed}`)
  const suite = suites.find((name) => name === values.suite)
  if (suite === undefined) usageError(`--suite must be one of ${suites.join(', ')}`)
  const [index = 0, count = 0] = /^(\d+)\/(\d+)$/.exec(values.shard)?.slice(1).map(Number) ?? []
  if (index < 1 || index > count) usageError(`--shard must be like 2/3, got ${values.shard}`)
  if (values.list && suite !== 'release') usageError('--list needs --suite release')
  const isByChange = values.changed || values.since !== undefined
  if (isByChange && suite !== 'default' && suite !== 'all')
    usageError(`--changed cannot be used with --suite ${suite}`)
  const parts = [...positionals, ...(isByChange ? changedTests(values.since ?? 'HEAD', suite) : [])]
  if (isByChange && parts.length === 0) {
    print('No test was run.')
    process.exit(0)
  }
  return {
    suite,
    parts,
    seed,
    onlyLists: values.list,
    recordsTimes: values.record,
    shard: (items) => shardOf(items, index, count)
  }
}

function testFiles(): string[] {
  return sourceFiles('test').filter((file) => file.endsWith('.test.ts'))
}

/** Selects the tests of the changed files, and prints what they leave out. */
function changedTests(since: string, suite: Suite): string[] {
  const changed = readChanges(since)
  if (changed.length === 0) print(`Nothing differs from ${since}. --since names an earlier commit.`)
  const files = [...sourceFiles('lib'), ...sourceFiles('test')]
  const imports = new Map(files.map((file) => [file, importsOf(file)]))
  const found = changed.flatMap((file) => {
    const tests = testsOf(file, imports)
    if (tests.length === 0) print(`no test mirrors or imports ${file}`)
    return tests
  })
  return [...new Set(found)].filter((file) => {
    const isSlow = suite !== 'all' && laneOf(file) === 'fleet' && !changed.includes(file)
    if (isOptIn(file)) print(`left out, because it is opt-in: ${file}`)
    else if (isSlow) print(`left out without --suite all, because it starts a fleet: ${file}`)
    return !isOptIn(file) && !isSlow
  })
}

function readChanges(since: string): string[] {
  try {
    return changedFiles(since)
  } catch (error) {
    const [command, reason = command] = String(error).split('\n')
    return usageError(`git cannot list the changes since ${since}: ${reason}`)
  }
}

function record(name: string, outcome: Outcome): void {
  outcomes.set(name, outcome)
  passRecord?.add(name, outcome.results)
  printFile(name, outcome)
}

function commandJob({ line, lane }: Command, settings: Settings): Job {
  const command = shellCommandOf(line)
  return { lane, run: async () => record(line, await runCommand(line, command, settings)) }
}

async function runTests({ suite, parts, seed, shard }: Selection): Promise<void> {
  const selected = selectFiles(testFiles(), suite, parts)
  const unmatched = parts.find((part) => !selected.some((file) => file.includes(part)))
  if (unmatched !== undefined) usageError(`no test file matches "${unmatched}"`)

  const commands: readonly Command[] =
    (suite === 'all' || suite === 'rest') && parts.length === 0
      ? shard([{ line: 'lint', lane: 'compute' }, ...optInCommands('short')])
      : []
  await runTogether(shard(batchesOf(selected)), commands, seed)
}

async function runTogether(
  batches: readonly Batch[],
  commands: readonly Command[],
  seed: number
): Promise<void> {
  const hasDeadlines = batches.some(({ lane }) => lane !== 'compute')
  const settingsOf = (lane: Lane): Settings => ({
    limitMs,
    seed,
    isBackground: hasDeadlines && lane === 'compute'
  })
  const fileJobs = longestFirst(batches).map(({ files, lane }) => ({
    lane,
    run: async () => {
      const compiled = files.map((file) => distPath(file.replace(/\.ts$/, '.js')))
      const limit = files.some(isOptIn) ? { limitMs: optInLimitMs } : {}
      const results = await runFiles(compiled, { ...settingsOf(lane), ...limit })
      for (const [index, outcome] of results.entries()) record(files[index] ?? '', outcome)
    }
  }))
  await runAll([
    ...commands.map((command) => commandJob(command, settingsOf(command.lane))),
    ...fileJobs
  ])
}

const jobOf = (command: Command): Job => commandJob(command, { limitMs: optInLimitMs })

/** Returns the steps of this shard that are still open, including those that `parts` leave out. */
async function checkRelease({ parts, seed, shard, onlyLists }: Selection): Promise<string[]> {
  const passed = (passRecord = new PassRecord(repoRoot))
  const all = releaseSteps(testFiles())
  const files = shard(batchesOf(all.files)).flatMap((batch) => batch.files)
  const commands = shard(all.commands)
  const steps = [...files, ...commands.map(({ line }) => line)]
  const unmatched = parts.find((part) => !steps.some((step) => step.includes(part)))
  if (unmatched !== undefined) usageError(`no step matches "${unmatched}"`)
  const isDue = (step: string): boolean =>
    !onlyLists &&
    !passed.hasPassed(step) &&
    (parts.length === 0 || parts.some((part) => step.includes(part)))

  // As in `npm run suite -- long`.
  process.env['TEST_DEATHS'] ??= '12'
  await runTogether(batchesOf(files.filter(isDue)), [], seed)
  const due = commands.filter(({ line }) => isDue(line))
  await runAll(due.filter(({ isSimulation }) => isSimulation === true).map(jobOf))
  // Each of the others fills the machine, and some measure time.
  for (const command of due) if (command.isSimulation !== true) await jobOf(command).run()

  const open = steps.filter((step) => !passed.hasPassed(step))
  for (const step of open) print(`not yet passed: ${step}`)
  print(`${steps.length - open.length} of ${steps.length} steps have passed on this code.`)
  return open
}

/** One at a time, because each fills the machine, and some measure time. */
async function runOptIn({ parts, shard }: Selection): Promise<void> {
  const all = optInCommands('full')
  const unmatched = parts.find((part) => !all.some(({ line }) => line.includes(part)))
  if (unmatched !== undefined) usageError(`no opt-in suite matches "${unmatched}"`)
  const chosen = all.filter(({ line }) => parts.length === 0 || parts.some((p) => line.includes(p)))
  for (const command of shard(chosen)) {
    print(`> ${command.line}`)
    await commandJob(command, { limitMs: optInLimitMs, echo: true }).run()
  }
}

async function main(): Promise<void> {
  process.chdir(repoRoot)
  const selection = readSelection()
  if (process.platform !== 'linux' && selection.parts.length === 0)
    usageError('the tests need Linux, because many of them run real nodes')
  if (!hasCurrentBundle('ota-node') || !hasCurrentBundle('ota-publish'))
    await import('../../scripts/bundle.ts')
  if (selection.suite === 'release') {
    process.exitCode = (await checkRelease(selection)).length === 0 ? 0 : 1
    if (outcomes.size > 0) printSummary(selection)
    return
  }
  await (selection.suite === 'opt-in' ? runOptIn(selection) : runTests(selection))
  if (outcomes.size === 0) usageError('this shard has no tests')

  const passed = [...outcomes].filter(
    ([file, { results }]) =>
      file.endsWith('.test.ts') && results.every(({ status }) => status === 'passed')
  )
  if (selection.recordsTimes) recordTimes(new Map(passed))
  printSummary(selection)
  process.exitCode = [...outcomes.values()].some(({ results }) => results.some(isFailed)) ? 1 : 0
}

function printFile(file: string, { results, output, wallSeconds, cpuSeconds }: Outcome): void {
  const passed = results.filter(({ status }) => status === 'passed').length
  const failed = results.some(isFailed)
  const label = failed ? 'FAIL' : passed < results.length ? 'skip' : 'ok  '
  const count = `${passed} of ${results.length}`
  const [wall, cpu] = [wallSeconds, cpuSeconds].map((seconds) => seconds.toFixed(1).padStart(6))
  print(`${label} ${file.padEnd(56)} ${count.padStart(10)} ${wall} s ${cpu} s CPU`)
  if (!failed) return
  const mapped = mapPositions(output)
  const lines = mapped.split('\n').filter((line) => !/^\s*(?:ok \d+|$)/.test(line))
  for (const line of lines.slice(-tailLines)) print(`     | ${line}`)
  print(`     full output: ${saveLog(file, mapped)}`)
}

function printTimes(): void {
  const slowest = [...outcomes]
    .toSorted(([, a], [, b]) => b.wallSeconds - a.wallSeconds)
    .slice(0, slowestShown)
    .map(([file, { wallSeconds }]) => `${file} ${wallSeconds.toFixed(0)} s`)
  const cpu = [...outcomes].reduce((sum, [, { cpuSeconds }]) => sum + cpuSeconds, 0)
  print(`slowest: ${slowest.join(', ')}`)
  print(`time: ${process.uptime().toFixed(0)} s, ${cpu.toFixed(0)} s CPU`)
}

function printSummary({ suite, parts }: Selection): void {
  const results = [...outcomes].flatMap(([, outcome]) => outcome.results)
  print('')
  if (suite !== 'default') {
    printTimes()
    print(`security ${scenarioLine(listedScenarios(), results)}`)
  } else if (parts.length === 0) {
    print(`Ran ${outcomes.size} test files in ${process.uptime().toFixed(0)} seconds.`)
    print('"npm run suite -- all" adds lint and the slower tests.')
  }
  const quickFiles = [...outcomes].filter(([file]) => isQuick(file))
  for (const warning of heavyFileWarnings(new Map(quickFiles))) print(warning)
  for (const [file, outcome] of outcomes) {
    for (const { name, status, reason } of outcome.results) {
      if (status === 'passed') continue
      print(`${status}: ${file}: ${name}${reason === undefined ? '' : ` (${reason})`}`)
    }
  }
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

stopTestsOnExit()
await main()
