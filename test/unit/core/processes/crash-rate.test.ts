// How often the comparison of crashes is right, for regular and for random exits.
import test from 'brittle'
import { HOUR, MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import {
  addCrash,
  addRunTime,
  compareCrashes,
  noCrashes,
  type CrashHistory
} from '../../../../lib/core/processes/crash-rate.ts'
import { SeededRandom } from '../../../../lib/publisher/sim/random.ts'
import { replay, seedFor } from '../../../support/publisher/simulation.ts'

interface Worker {
  readonly exit: string
  readonly nextRunMs: () => number
}

const seed = seedFor(1)
const trialMs = 11 * MINUTE
const stable: Worker = { exit: '', nextRunMs: () => Infinity }

/** The history at each crash, and at the end. */
function run({ exit, nextRunMs }: Worker, forMs: number): CrashHistory[] {
  const histories = [noCrashes]
  for (let leftMs = forMs; leftMs > 0;) {
    const ms = Math.min(nextRunMs(), leftMs)
    const history = addRunTime(histories.at(-1)!, ms)
    leftMs -= ms
    histories.push(leftMs > 0 ? addCrash(history, exit) : history)
  }
  return histories
}

/** Of 100 releases. A halt takes two failed attempts, on any of `nodes`. */
function halts(old: Worker, next: Worker, { oldMs = HOUR, nodes = 1 } = {}): number {
  const fails = (before: CrashHistory) =>
    run(next, trialMs).some((now) => compareCrashes(now, before) === 'worse')
  const isHalted = (): boolean => {
    const baselines = Array.from({ length: nodes }, () => run(old, oldMs).at(-1)!)
    const failed = baselines.filter(fails)
    return failed.length > 1 || failed.some(fails)
  }
  return Array.from({ length: 100 }, isHalted).filter(Boolean).length
}

for (const kind of ['regular', 'random']) {
  const random = new SeededRandom(seed)
  const spread = () =>
    kind === 'regular' ? 0.95 + random.next() / 10 : -Math.log(1 - random.next())
  const every = (seconds: number, exit: string): Worker => ({
    exit,
    nextRunMs: () => seconds * SECOND * spread()
  })

  test(`slow crash loops with ${kind} exits are halted in 19 of 20 runs`, (t) => {
    t.comment(replay(seed))
    const check = (count: number, text: string) => t.ok(count >= 95, `${text}: ${count} of 100`)
    for (const seconds of [8, 30, 75]) {
      const broken = every(seconds, '1')
      check(halts(stable, broken), `every ${seconds} s`)
      check(halts(stable, broken, { oldMs: MINUTE }), 'after a version that ran for a minute')
      check(halts(every(20, '12'), broken), 'after a version that recycled itself')
    }
    check(halts(every(3_600, '1'), every(20, '1'), { oldMs: 24 * HOUR }), 'after rare crashes')
    check(halts(every(300, '12'), every(8, '12')), 'at the memory limit, far more often')
  })

  test(`no good release is halted whose worker recycles itself at ${kind} times`, (t) => {
    for (const seconds of [8, 60, 300, 1_800]) {
      const worker = every(seconds, '3')
      t.is(halts(worker, worker, { nodes: 3 }), 0, `every ${seconds} s`)
    }
    t.is(halts(every(60, '3'), every(40, '3'), { nodes: 3 }), 0, 'under half as much more load')
    const worker = every(30, '12')
    t.is(halts(worker, worker, { oldMs: 5 * MINUTE, nodes: 3 }), 0, 'soon after the last release')
  })
}

const regular = (seconds: number, exit: string): Worker => ({
  exit,
  nextRunMs: () => seconds * SECOND
})

function verdicts(old: Worker, next: Worker): Set<string> {
  const before = run(old, 48 * HOUR).at(-1)!
  return new Set(run(next, HOUR).map((now) => compareCrashes(now, before)))
}

test('a release may begin to recycle its worker, but not to crash it', (t) => {
  for (const old of [stable, regular(36_000, '1')]) {
    for (const next of [regular(25, '124'), regular(300, '124'), regular(300, '12')])
      t.alike([...verdicts(old, next)], ['usual'], `code ${next.exit} after ${next.nextRunMs()} ms`)
    for (const next of [regular(5, '124'), regular(75, '12'), regular(300, '1')])
      t.ok(verdicts(old, next).has('worse'), `code ${next.exit} after ${next.nextRunMs()} ms`)
  }
  const mixed = ['124', '1', '124', '1', '124', '1'].reduce(
    (history, exit) => addCrash(addRunTime(history, 30 * SECOND), exit),
    noCrashes
  )
  t.is(compareCrashes(mixed, addRunTime(noCrashes, HOUR)), 'worse', 'crashes among the recycling')
})

test('recycling that began shortly before the upgrade is usual', (t) => {
  const worker = { exit: '12', nextRunMs: () => 20 * SECOND }
  const { crashes, quietMs } = run(worker, 2 * MINUTE).at(-1)!
  const before = { crashes: [{ afterMs: 100 * HOUR, exit: '12' }, ...crashes], quietMs }
  t.ok(run(worker, trialMs).every((now) => compareCrashes(now, before) === 'usual'))
})

test('one crash is suspect for a while, and daily crashes never are', (t) => {
  const before = addRunTime(noCrashes, 1_000 * HOUR)
  const once = addCrash(addRunTime(noCrashes, 8 * SECOND), '1')
  t.is(compareCrashes(addRunTime(once, 20 * SECOND), before), 'suspect')
  t.is(compareCrashes(addRunTime(once, 30 * SECOND), before), 'usual')
  const daily = run({ exit: '1', nextRunMs: () => 24 * HOUR }, 200 * HOUR)
  t.ok(daily.every((now) => compareCrashes(now, before) === 'usual'))
})
