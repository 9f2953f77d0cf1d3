/** Rolls good and stalling releases out to ten members, at each pace of blocks and of downloads. */
import { parseArgs } from 'node:util'
import { HOUR, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'
import { PeerFleet, withProgress } from '../../support/daemon/peer-fleet.ts'
import { duties, playSigners } from '../../support/daemon/signer-runs.ts'
import { skipEncryption } from '../../support/daemon/skip-encryption.ts'
import { playValidators, validatorCases } from '../../support/daemon/validator-runs.ts'
import {
  chain,
  downloads,
  lying,
  products,
  type Model,
  type Quality
} from '../../support/daemon/reading-worlds.ts'

const usage = `npm run suite -- readings [--runs N] [--from SEED] [--only CELLS] [--key] [--open] [--trace]
  --runs   releases of each quality in each cell; 100 by default, and at most 20 for signers
  --only   cells whose name contains one of these, such as gauge-2s, 60/h, validators-3: or signers-4-by-epoch
  --key    with "progress" in ota.json: false for a level, and else true
  --open   in an open network, where the targets for stalling releases do not apply
  --trace  prints each rollout that misses a target`

const members = 10
const qualities: readonly Quality[] = ['good', 'stalls', 'stalls-later']
/** Shares of the runs. */
const targets = { rolledBack: 0.02, notHalted: 0.05 }

const gapsS = [2, 12, 150, 600]
const standstillCell = 'standstill'
const levelCells = new Map([
  ['level-1', 1],
  ['level-3', 3]
])
const validatorCounts = [3, 4, 10, 30]
const signerRunsMax = 20

const signerCells = [4, 10].flatMap((validators) =>
  duties.flatMap((duty) =>
    (['gauge', 'counter'] as const).flatMap((as) =>
      [false, true].map((hasKeyless) => {
        const name = `signers-${validators}-${duty}-${as}${hasKeyless ? '-keyless' : ''}:`
        return { name, validators, duty, as, hasKeyless }
      })
    )
  )
)

type Cell = (quality: Quality, seed: number) => Model

const cells = new Map<string, Cell>([
  ...(['gauge', 'counter'] as const).flatMap((as) =>
    gapsS.map((seconds): [string, Cell] => [
      `${as}-${seconds}s`,
      (quality, seed) => chain({ meanGapMs: seconds * SECOND, as, quality }, seed)
    ])
  ),
  ...[60, 200, 600, 3_000].map((perHour): [string, Cell] => [
    `downloads-${perHour}/h`,
    (quality, seed) => downloads(perHour, quality, seed)
  ]),
  [standstillCell, (_, seed) => stoppingChain(seed)],
  ...[...levelCells.keys()].map((name): [string, Cell] => [name, (_, seed) => products(seed)])
])

/** A good release of a chain that stops on all nodes, during the rollout or the hour after it, for two hours. */
function stoppingChain(seed: number): Model {
  const random = new SeededRandom(seed)
  const meanGapMs = gapsS[Math.floor(random.next() * gapsS.length)]! * SECOND
  const as = random.next() < 0.5 ? 'gauge' : 'counter'
  const stopMs = random.next() * HOUR - 5 * MINUTE
  return chain(
    { meanGapMs, as, quality: 'good', isHalted: (ms) => ms > stopMs && ms < stopMs + 2 * HOUR },
    seed
  )
}

interface Outcome {
  readonly isHalted: boolean
  readonly isStuck: boolean
  /** Other than to test the old version in a standstill of the rollout. */
  readonly isRolledBack: boolean
  readonly hasTestedOld: boolean
  readonly isMeasured: boolean
  readonly reached: number
  readonly minutes: number
  readonly text: string
}

/** Among ten members, two of three rollouts have a liar. Two followers upgrade once the members have. */
async function play(name: string, quality: Quality, seed: number): Promise<Outcome> {
  const [model, isOpen, few] = [cells.get(name)!(quality, seed), flags.open, levelCells.get(name)]
  const claim = ([null, 'ahead', 'still'] as const)[seed % 3]
  const liar = claim && few === undefined && { claims: lying(1 + (seed % (members - 1)), claim) }
  const lateFollowers = isOpen || few === 1 ? 0 : 2
  const keys = withProgress(model.keys, flags.key ? few === undefined : undefined)
  const world = { members: few ?? members, isOpen, lateFollowers, hasDaemonWindows: true, ...liar }
  const fleet = new PeerFleet({ ...model, ...world, keys }, seed)
  fleet.ms = -HOUR
  await fleet.run(46 * MINUTE)
  const result = await fleet.rollOut()
  const minutes = fleet.ms / MINUTE
  if (result === 'completed') await fleet.run(HOUR)
  const texts = fleet.members.flatMap(({ index, rollbacks, findings, text }) =>
    index === 0 || rollbacks > 0 ? `\n  node ${index}: ${[...findings, text].join(' | ')}` : []
  )
  const findings = fleet.members.flatMap((member) => member.findings)
  const tests = findings.filter(
    (text) => name === standstillCell && text.includes('on most other nodes')
  )
  return {
    isHalted: fleet.members.some(({ analysis }) => analysis?.state === 'failed'),
    isStuck: result === 'stuck',
    isRolledBack: findings.length > tests.length,
    hasTestedOld: tests.length > 0,
    isMeasured: fleet.members.some(({ hasPassed }) => hasPassed),
    reached: fleet.upgraded,
    minutes,
    text: `seed ${seed}: ${result} after ${Math.round(minutes)} min${texts.join('')}`
  }
}

function spread(values: readonly number[]): string {
  const sorted = values.toSorted((a, b) => a - b).map(Math.round)
  return `${sorted[sorted.length >> 1]} (at most ${sorted.at(-1)})`
}

function summarize(
  name: string,
  quality: Quality,
  outcomes: readonly Outcome[]
): { readonly text: string; readonly isMet: boolean } {
  const count = (key: keyof Outcome): number => outcomes.filter((one) => one[key] === true).length
  const [halted, measured, runs] = [count('isHalted'), count('isMeasured'), outcomes.length]
  const minutes = spread(outcomes.map((one) => one.minutes))
  const common = `halted ${halted}, measured pass ${measured}, minutes ${minutes}`
  if (quality === 'good') {
    const rolledBackMax = levelCells.has(name) ? 0 : targets.rolledBack * runs
    const isMet = halted + count('isStuck') === 0 && count('isRolledBack') <= rolledBackMax
    const tested =
      name === standstillCell ? `, tested the old version ${count('hasTestedOld')}` : ''
    return { text: `${common}, rolled back ${count('isRolledBack')}${tested}`, isMet }
  }
  const isMet = measured === 0 && (flags.open || runs - halted <= targets.notHalted * runs)
  return { text: `${common}, nodes reached ${spread(outcomes.map((one) => one.reached))}`, isMet }
}

async function runCell(name: string): Promise<void> {
  const isGoodOnly = name === standstillCell || levelCells.has(name)
  for (const quality of isGoodOnly ? qualities.slice(0, 1) : qualities) {
    const outcomes: Outcome[] = []
    for (let seed = first; seed < first + runs; seed++) {
      const outcome = await play(name, quality, seed)
      if (flags.trace && !summarize(name, quality, [outcome]).isMet) print(outcome.text)
      outcomes.push(outcome)
    }
    const { text, isMet } = summarize(name, quality, outcomes)
    report(isMet, `${name} ${quality}, of ${runs}: ${text}`)
  }
}

async function runValidators(count: number): Promise<void> {
  for (const kind of validatorCases) {
    const outcomes = []
    for (let seed = first; seed < first + runs; seed++) {
      const outcome = await playValidators(kind, count, { seed, progress: flags.key || undefined })
      if (flags.trace && !outcome.isRight) print(`seed ${seed}: ${outcome.text}`)
      outcomes.push(outcome)
    }
    const right = outcomes.filter(({ isRight }) => isRight).length
    const isBad = kind === 'casts-no-vote'
    const result = `${isBad ? 'halted, with the chain moving again' : 'completed'} ${right}`
    const figures = `minutes ${spread(outcomes.map((one) => one.minutes))}, nodes reached ${spread(outcomes.map((one) => one.reached))}`
    report(
      runs - right <= (isBad ? targets.notHalted * runs : 0),
      `validators-${count}: ${kind}, of ${runs}: ${result}, ${figures}`
    )
  }
}

async function runSigners(cell: (typeof signerCells)[number]): Promise<void> {
  const count = Math.min(runs, signerRunsMax)
  for (const isGood of [true, false]) {
    const outcomes = []
    for (let seed = first; seed < first + count; seed++) {
      const outcome = await playSigners({ ...cell, isGood }, seed)
      if (flags.trace && !outcome.isRight) print(`seed ${seed}: ${outcome.text}`)
      outcomes.push(outcome)
    }
    const right = outcomes.filter(({ isRight }) => isRight).length
    const [quality, result] = isGood
      ? ['good', 'completed without a rollback']
      : ['never-signs', 'reached one validator']
    report(
      count - right <= (isGood ? 0 : targets.notHalted * count),
      `${cell.name} ${quality}, of ${count}: ${result} ${right}, minutes ${spread(outcomes.map((one) => one.minutes))}`
    )
  }
}

function report(isMet: boolean, text: string): void {
  print(`${isMet ? 'ok    ' : 'MISSED'} ${text}`)
  if (!isMet) process.exitCode = 1
}

const print = (text: string): void => void process.stdout.write(`${text}\n`)
const { values: flags } = parseArgs({
  options: {
    runs: { type: 'string', default: '100' },
    from: { type: 'string', default: '1' },
    only: { type: 'string', default: '' },
    key: { type: 'boolean', default: false },
    open: { type: 'boolean', default: false },
    trace: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false }
  }
})
const [first, runs] = [Number(flags.from), Number(flags.runs)]
const parts = flags.only.split(',')
const isChosen = (name: string): boolean => parts.some((part) => name.includes(part))
const chosen = [
  ...[...cells.keys()].filter(isChosen).map((name) => () => runCell(name)),
  ...validatorCounts
    .filter((count) => isChosen(`validators-${count}:`))
    .map((count) => () => runValidators(count)),
  ...signerCells.filter(({ name }) => isChosen(name)).map((cell) => () => runSigners(cell))
]
if (flags.help || !(runs >= 1) || !Number.isInteger(first) || chosen.length === 0) {
  print(usage)
  process.exit(flags.help ? 0 : 2)
}
skipEncryption()
for (const run of chosen) await run()
