/**
 * Compares the gate with other canary analyses on seeded random rollouts: false halts of good
 * releases, and detection and exposure of bad ones.
 *
 *   npm run bench:gate -- [--runs 1000] [--cell good/3000] [--rows FILE] [--seed N]
 *
 * `--cell` filters rows by name; `operators` selects the collusion table and `history` the
 * historical-controls table. `--rows` saves finished rows so that a run can resume. `--cell traffic`
 * selects the table of per-node analyses under modelled traffic, whose first seed is `--seed`.
 */
import {
  cells,
  allAnalyses,
  runGateScenario,
  type GateScenario,
  type Outcome
} from './gate/scenarios.ts'
import { days, runHistoryScenario } from './gate/historical-controls.ts'
import { runCollusion, collusions } from './gate/collusion.ts'
import { Rows } from './gate/saved-rows.ts'
import { printTrafficTable } from './gate/traffic-table.ts'
import { verdictMs } from './gate/verdict-time.ts'
import { readFlags } from '../support/flags.ts'

const { values } = readFlags({
  options: {
    runs: { type: 'string', default: '1000' },
    cell: { type: 'string', default: '' },
    seed: { type: 'string', default: '100000' },
    rows: { type: 'string' }
  }
})
const runs = Number(values.runs)
if (!Number.isSafeInteger(runs) || runs < 1)
  throw new Error(`--runs must be a positive integer, got ${values.runs}`)
const seed = Number(values.seed)
if (!Number.isSafeInteger(seed) || seed < 0)
  throw new Error(`--seed must be a non-negative integer, got ${values.seed}`)
const others: readonly string[] = ['operators', 'history', 'traffic']
const chosen = cells.filter(({ id }) => id.includes(values.cell))
if (chosen.length === 0 && !others.includes(values.cell))
  throw new Error(`no row matches "${values.cell}"`)

const headings: Readonly<Record<string, string>> = {
  good: 'good releases: halted %, stalled %',
  bad: 'bad releases: halted % + stalled % @ median exposed % of those stopped',
  trouble: 'good releases whose restart adds failures, or whose treated nodes lie: as above'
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

const rows = await Rows.open(values.rows ?? null, runs)
print(`${runs} runs per row; default settings and the default plan for each size`)
let table = ''
for (const cell of chosen) {
  const [kind = ''] = cell.id.split('/')
  if (kind !== table) {
    const names = kind === 'trouble' ? allAnalyses.slice(0, 1) : allAnalyses
    print(`\n${headings[kind] ?? kind}\n| nodes | what | ${names.join(' | ')} |`)
    print(`| ---: | --- | ${names.map(() => '---: |').join(' ')}`)
    table = kind
  }
  const saved = rows.get(cell.id)
  const outcomes = saved ?? runGateScenario(cell, runs)
  if (saved === undefined) await rows.add(cell.id, runs, outcomes)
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

if (values.cell === '' || values.cell === 'history') {
  print(
    '\nif 24 windows from before the release joined the controls: halted % without, and with them'
  )
  print(`| nodes | ${days.map(({ what }) => what).join(' | ')} |`)
  print(`| ---: | ${days.map(() => '---:').join(' | ')} |`)
  for (const nodes of [200, 500, 1_000, 3_000]) {
    const texts = days.map((day) => {
      const both = runHistoryScenario(day, nodes, Math.min(runs, 300))
      return both.map((part) => Number((100 * part).toFixed(1))).join(', ')
    })
    print(`| ${nodes} | ${texts.join(' | ')} |`)
  }
}

if (values.cell === '' || values.cell === 'traffic')
  missed.push(...printTrafficTable(runs, seed, print))

const tookMs = verdictMs()
if (tookMs >= 1) missed.push(`one verdict took ${tookMs.toFixed(3)} ms`)
print(`\none verdict over 136 blocks: ${tookMs.toFixed(3)} ms (median of 201, one block is new)`)
for (const text of missed) print(`missed: ${text}`)
print(missed.length === 0 ? 'all targets met' : `${missed.length} targets were missed`)
process.exitCode = missed.length === 0 ? 0 : 1
