import { artifactTargets, fuzz, targets, type Report } from './run.ts'
import { readFlags, untimedFlag } from '../../support/flags.ts'
import { keyTargets } from './key-records.ts'

/**
 * Runs the trust or artifact fuzzer:
 *
 *   npm run suite -- trust --seed X [--runs N] [--at RUN] [--of keys]
 *   npm run suite -- artifact --seed X [--runs N] [--at RUN]
 *
 * Fails on a crash, wrongly accepted input, a write outside the target folder, memory growth, a
 * slow input or too few distinct error codes.
 */
const { values } = readFlags({
  options: {
    ...untimedFlag,
    seed: { type: 'string' },
    runs: { type: 'string' },
    at: { type: 'string' },
    of: { type: 'string', default: 'trust' }
  }
})
const seed = values.seed ?? '1'
const from = values.at === undefined ? 0 : Number(values.at)
const runs = values.at === undefined ? Number(values.runs ?? 100_000) : 1

/** Fewer codes mean that the mutations no longer get past the first check. */
const [selected, codesMin] =
  values.of === 'artifact'
    ? [artifactTargets, 5]
    : values.of === 'keys'
      ? [keyTargets, 3]
      : [targets, 25]
/** Shorter runs are exempt from `codesMin`. */
const runsForAll = 50_000
/** Allowed growth in MiB after the first tenth of the runs. */
const heapGrowthMax = 8
const rssGrowthMax = 64
/** Resident memory at the end, in MiB, and milliseconds that one input may take. */
const rssMax = 256
const slowMsMax = values.untimed ? Infinity : 1_000

interface Memory {
  readonly heap: number
  readonly rss: number
}

/** MiB, with all garbage collected. */
function memory(): Memory {
  const { gc } = globalThis
  for (let i = 0; i < 4; i++) gc?.()
  const { heapUsed, external, rss } = process.memoryUsage()
  return { heap: (heapUsed + external) / 2 ** 20, rss: rss / 2 ** 20 }
}

const print = (line: string): void => {
  process.stdout.write(`${line}\n`)
}

function formatCounts(counts: ReadonlyMap<string, number>): string {
  const sorted = [...counts].toSorted(([a, x], [b, y]) => y - x || (a < b ? -1 : 1))
  return sorted.map(([name, times]) => `${name} ${times.toLocaleString('en')}`).join(' · ')
}

function printReport(report: Report, warm: Memory, end: Memory): readonly string[] {
  const problems: string[] = []
  print(`inputs: ${formatCounts(report.byTarget)}`)
  print(`refused with ${report.refusals.size} different codes: ${formatCounts(report.refusals)}`)
  if (report.alarms.size > 0) print(`alarms on accepted input: ${formatCounts(report.alarms)}`)
  print(`accepted and verified: ${report.lawful.toLocaleString('en')}`)
  for (const { run, target, what, why, hex } of report.failures) {
    print(`FAILED seed ${report.seed} run ${run} (--at ${run}), ${target}, ${what}`)
    print(`  ${why}`)
    print(`  bytes ${hex}`)
  }
  if (report.failures.length > 0) problems.push('crash or wrongly accepted input')
  const heap = end.heap - warm.heap
  const rss = end.rss - warm.rss
  print(
    `memory after gc: heap ${warm.heap.toFixed(1)} -> ${end.heap.toFixed(1)} MiB ` +
      `(at most +${heapGrowthMax}), rss ${warm.rss.toFixed(0)} -> ${end.rss.toFixed(0)} MiB ` +
      `(at most +${rssGrowthMax})`
  )
  print(`slowest input: ${report.slowestMs.toFixed(0)} ms (at most ${slowMsMax})`)
  if (report.slowestMs > slowMsMax) problems.push('slow input')
  if (end.rss > rssMax) problems.push(`${end.rss.toFixed(0)} MiB resident, at most ${rssMax}`)
  if (heap > heapGrowthMax || rss > rssGrowthMax) problems.push('memory grows')
  if (report.runs >= runsForAll && report.refusals.size < codesMin) {
    problems.push(`${report.refusals.size} codes, need ${codesMin}`)
  }
  return problems
}

print(`seed ${seed}, ${runs.toLocaleString('en')} runs of ${selected.length} kinds of input`)
const startedMs = performance.now()
let warm = memory()
const warmAt = Math.ceil(runs / 10)
const report = await fuzz({
  seed,
  runs,
  of: selected,
  from,
  onRun: (done) => {
    if (done === warmAt) warm = memory()
  }
})
const problems = printReport(report, warm, memory())
const seconds = ((performance.now() - startedMs) / 1_000).toFixed(0)
print(`digest of all outcomes ${report.digest}, ${seconds} s`)
print(problems.length === 0 ? 'ok' : `not ok: ${problems.join('; ')}`)
process.exitCode = problems.length === 0 ? 0 : 1
