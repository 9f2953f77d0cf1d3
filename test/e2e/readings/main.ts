/** Rolls good and stalling releases out to ten members, at each pace of blocks and of downloads. */
import { parseArgs } from 'node:util'
import sodium from 'sodium-native'
import { noop } from '../../../lib/core/base/noop.ts'
import { HOUR, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'
import { PeerFleet } from '../../support/daemon/peer-fleet.ts'
import {
  chain,
  downloads,
  lying,
  type Model,
  type Quality
} from '../../support/daemon/reading-worlds.ts'

const usage = `npm run test:readings -- [--runs N] [--from SEED] [--only CELLS] [--open] [--trace]
  --runs   releases of each quality in each cell; 100 by default
  --only   cells whose name contains one of these, such as gauge-2s or 60/h
  --open   in an open network, where the targets for stalling releases do not apply
  --trace  prints each rollout that misses a target`

const members = 10
const qualities: readonly Quality[] = ['good', 'stalls', 'stalls-later']
/** Shares of the runs. */
const targets = { rolledBack: 0.02, notHalted: 0.05 }

const gapsS = [2, 12, 150, 600]
const standstillCell = 'standstill'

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
  [standstillCell, (_, seed) => stoppingChain(seed)]
])

/** A good release of a chain that stops on all nodes, during the rollout or the hour after it. */
function stoppingChain(seed: number): Model {
  const random = new SeededRandom(seed)
  const meanGapMs = gapsS[Math.floor(random.next() * gapsS.length)]! * SECOND
  const as = random.next() < 0.5 ? 'gauge' : 'counter'
  const stopMs = random.next() * HOUR - 5 * MINUTE
  return chain({ meanGapMs, as, quality: 'good', isHalted: (ms) => ms > stopMs }, seed)
}

interface Outcome {
  readonly isHalted: boolean
  readonly isStuck: boolean
  readonly isRolledBack: boolean
  readonly isMeasured: boolean
  readonly reached: number
  readonly minutes: number
  readonly text: string
}

/** Two of three rollouts have a lying member. Two followers upgrade once the members have. */
async function play(cell: Cell, quality: Quality, seed: number, isOpen: boolean): Promise<Outcome> {
  const claim = ([null, 'ahead', 'still'] as const)[seed % 3]
  const liar = claim && { claims: lying(1 + (seed % (members - 1)), claim) }
  const lateFollowers = isOpen ? 0 : 2
  const world = { members, isOpen, lateFollowers, hasDaemonWindows: true, ...liar }
  const fleet = new PeerFleet({ ...cell(quality, seed), ...world }, seed)
  fleet.ms = -HOUR
  await fleet.run(46 * MINUTE)
  const result = await fleet.rollOut()
  const minutes = fleet.ms / MINUTE
  if (result === 'completed') await fleet.run(HOUR)
  const texts = fleet.members.flatMap(({ index, rollbacks, findings, text }) =>
    index === 0 || rollbacks > 0 ? `\n  node ${index}: ${[...findings, text].join(' | ')}` : []
  )
  return {
    isHalted: fleet.members.some(({ analysis }) => analysis?.state === 'failed'),
    isStuck: result === 'stuck',
    isRolledBack: fleet.rollbacks > 0,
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
  quality: Quality,
  outcomes: readonly Outcome[],
  isOpen: boolean
): { readonly text: string; readonly isMet: boolean } {
  const count = (key: keyof Outcome): number => outcomes.filter((one) => one[key] === true).length
  const [halted, measured, runs] = [count('isHalted'), count('isMeasured'), outcomes.length]
  const minutes = spread(outcomes.map((one) => one.minutes))
  const common = `halted ${halted}, measured pass ${measured}, minutes ${minutes}`
  if (quality === 'good') {
    const isMet =
      halted + count('isStuck') === 0 && count('isRolledBack') <= targets.rolledBack * runs
    return { text: `${common}, rolled back ${count('isRolledBack')}`, isMet }
  }
  const isMet = measured === 0 && (isOpen || runs - halted <= targets.notHalted * runs)
  return { text: `${common}, nodes reached ${spread(outcomes.map((one) => one.reached))}`, isMet }
}

/** Encryption takes most of the time, and no result depends on it. */
function skipEncryption(): void {
  Object.assign(sodium, {
    crypto_box_seal: (out: Uint8Array, message: Uint8Array): void => out.set(message),
    crypto_box_seal_open(out: Uint8Array, sealed: Uint8Array): boolean {
      out.set(sealed.subarray(0, out.length))
      return true
    },
    crypto_sign_ed25519_pk_to_curve25519: noop,
    crypto_sign_detached: noop
  })
}

const print = (text: string): void => void process.stdout.write(`${text}\n`)
const { values: flags } = parseArgs({
  options: {
    runs: { type: 'string', default: '100' },
    from: { type: 'string', default: '1' },
    only: { type: 'string', default: '' },
    open: { type: 'boolean', default: false },
    trace: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false }
  }
})
const [first, runs] = [Number(flags.from), Number(flags.runs)]
const parts = flags.only.split(',')
const chosen = [...cells].filter(([name]) => parts.some((part) => name.includes(part)))
if (flags.help || !(runs >= 1) || !Number.isInteger(first) || chosen.length === 0) {
  print(usage)
  process.exit(flags.help ? 0 : 2)
}
skipEncryption()
for (const [name, cell] of chosen) {
  for (const quality of name === standstillCell ? qualities.slice(0, 1) : qualities) {
    const outcomes: Outcome[] = []
    for (let seed = first; seed < first + runs; seed++) {
      const outcome = await play(cell, quality, seed, flags.open)
      if (flags.trace && !summarize(quality, [outcome], flags.open).isMet) print(outcome.text)
      outcomes.push(outcome)
    }
    const { text, isMet } = summarize(quality, outcomes, flags.open)
    print(`${isMet ? 'ok    ' : 'MISSED'} ${name} ${quality}, of ${runs}: ${text}`)
    if (!isMet) process.exitCode = 1
  }
}
