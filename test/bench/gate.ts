/**
 * Compares the gate with other canary analyses on seeded random rollouts: false halts of good
 * releases, and detection and exposure of bad ones.
 *
 *   npm run bench -- gate [--runs 1000] [--cell good/3000] [--rows FILE] [--seed N] [--traffic 10]
 *
 * `--cell` selects the rows whose name contains it, such as `traffic/bad/20/` for rollouts under
 * modelled traffic, whose first seed is `--seed`, `split/` for those with split traffic, `operators`
 * for the collusion table, `workers` or `second-attempt`. `--rows`
 * saves finished work, so that a run can resume and processes with different seeds can share it.
 * `--traffic` sets the requests per second and node; only the default has detection targets.
 */
import {
  cells,
  allAnalyses,
  runGateScenario,
  type GateScenario,
  type Outcome
} from './gate/scenarios.ts'
import { runCollusion, collusions } from './gate/collusion.ts'
import { Rows } from './gate/saved-rows.ts'
import {
  runTrafficRow,
  summarizeTraffic,
  trafficHeading,
  trafficRows,
  runsOf
} from './gate/traffic-table.ts'
import type { TrafficRun } from './gate/traffic.ts'
import { secondAttemptRows, secondAttemptsHeading } from './gate/second-attempts.ts'
import { workerRows, workersHeading } from './gate/workers.ts'
import { verdictMs } from './gate/verdict-time.ts'
import { defaultRequestRate } from '../../lib/publisher/sim/traffic-model.ts'
import { readFlags } from '../support/flags.ts'

const { values } = readFlags({
  options: {
    runs: { type: 'string', default: '1000' },
    cell: { type: 'string', default: '' },
    seed: { type: 'string', default: '100000' },
    traffic: { type: 'string', default: String(defaultRequestRate) },
    rows: { type: 'string' }
  }
})
const runs = Number(values.runs)
if (!Number.isSafeInteger(runs) || runs < 1)
  throw new Error(`--runs must be a positive integer, got ${values.runs}`)
const seed = Number(values.seed)
if (!Number.isSafeInteger(seed) || seed < 0)
  throw new Error(`--seed must be a non-negative integer, got ${values.seed}`)
const requestRate = Number(values.traffic)
if (!(requestRate > 0)) throw new Error(`--traffic must be positive, got ${values.traffic}`)
const seedsPerSave = 50
const chosen = cells.filter(({ id }) => id.includes(values.cell))
const chosenTraffic = trafficRows.filter(({ id }) => id.includes(values.cell))
const otherCells = ['operators', 'workers', 'second-attempt']
if (chosen.length + chosenTraffic.length === 0 && !otherCells.includes(values.cell))
  throw new Error(`no row matches "${values.cell}"`)

const headings: Readonly<Record<string, string>> = {
  good: 'good releases: halted %, stalled %',
  bad: 'bad releases: halted % + stalled % @ median exposed % of those stopped',
  trouble: 'good releases whose restart adds failures, or whose canaries lie: as above'
}
const missed: string[] = []
const print = (line: string): void => void process.stdout.write(`${line}\n`)
const share = (count: number): string => `${Number(((100 * count) / runs).toFixed(1))}`

/** Checks the targets for false halts and exposure. */
function check({ id, nodes }: GateScenario, { halted, exposed }: Outcome): void {
  const isGood = id.startsWith('good/')
  if (isGood && halted > runs / 100) missed.push(`${id}: ${share(halted)} % of them were halted`)
  const isPromised = id.endsWith('/5x at 1%') && nodes >= 3_000
  if (isPromised && exposed > 10) missed.push(`${id}: stopped at ${exposed} %`)
}

function formatRow(cell: GateScenario, outcomes: Readonly<Record<string, Outcome>>): string {
  const isBad = cell.id.startsWith('bad/')
  const texts = cell.judges.map((name) => {
    const { halted, stalled, exposed } = outcomes[name] ?? { halted: 0, stalled: 0, exposed: 0 }
    const [first, second] = [share(halted), share(stalled)]
    return isBad ? `${first}+${second}@${exposed}` : `${first}, ${second}`
  })
  const [, nodes, what] = cell.id.split('/')
  return `| ${nodes} | ${what} | ${texts.join(' | ')} |`
}

const rows = await Rows.open(values.rows ?? null)
print(`${runs} runs per row; default settings`)
let table = ''
for (const cell of chosen) {
  const [kind = ''] = cell.id.split('/')
  if (kind !== table) {
    const names = kind === 'trouble' ? allAnalyses.slice(0, 1) : allAnalyses
    print(`\n${headings[kind] ?? kind}\n| nodes | what | ${names.join(' | ')} |`)
    print(`| ---: | --- | ${names.map(() => '---: |').join(' ')}`)
    table = kind
  }
  const outcomes = await rows.resultOf(`${cell.id}@${runs}`, () => runGateScenario(cell, runs))
  const ours = outcomes['upswell']
  if (ours !== undefined) check(cell, ours)
  print(formatRow(cell, outcomes))
}

if (values.cell === '' || values.cell === 'operators') {
  print('\ngood release, 1 % base failure rate, colluding operators report false failures:')
  print(
    'halted % @ median exposed %, 20,000 nodes\n| operators | collude | |\n| --- | --- | ---: |'
  )
  for (const scenario of collusions) {
    const { halted, exposed } = runCollusion(scenario, { runs: Math.min(runs, 400), base: 0.01 })
    const size = scenario.first > 1 ? ', the first with half of all nodes' : ''
    const ended = halted === 0 ? '0' : `${Number((100 * halted).toFixed(1))}@${exposed}`
    print(`| ${scenario.operators}${size} | ${scenario.colluding} | ${ended} |`)
  }
}

if (values.cell === '' || values.cell === 'workers') {
  print(`\n${workersHeading}`)
  for (const row of workerRows(seed, Math.min(runs, 200))) {
    print(row.text)
    if (row.missed !== null) missed.push(row.missed)
  }
}

if (values.cell === '' || values.cell === 'second-attempt')
  print(['', secondAttemptsHeading, ...secondAttemptRows(seed, Math.min(runs, 200))].join('\n'))

if (chosenTraffic.length > 0) print(`\n${trafficHeading}`)
for (const row of chosenTraffic) {
  const results: TrafficRun[] = []
  const end = seed + runsOf(row, runs)
  for (let from = seed; from < end; from += seedsPerSave) {
    const seeds = Array.from({ length: Math.min(seedsPerSave, end - from) }, (_, i) => from + i)
    const run = (): readonly TrafficRun[] =>
      seeds.map((each) => runTrafficRow(row, each, requestRate))
    results.push(...(await rows.resultOf(`${row.id}@${from}+${seeds.length}x${requestRate}`, run)))
  }
  const { line, isMet } = summarizeTraffic(row, results)
  print(line)
  const hasTarget = row.kind !== 'bad' || requestRate === defaultRequestRate
  if (hasTarget && !isMet) missed.push(`traffic ${line}`)
}

const tookMs = verdictMs()
if (tookMs >= 1) missed.push(`one verdict took ${tookMs.toFixed(3)} ms`)
print(`\none verdict over 136 blocks: ${tookMs.toFixed(3)} ms (median of 201, one block is new)`)
for (const text of missed) print(`missed: ${text}`)
print(missed.length === 0 ? 'all targets met' : `${missed.length} targets were missed`)
process.exitCode = missed.length === 0 ? 0 : 1
