/** A fixed sample of the random histories; `npm run suite -- histories` plays thousands. */
import test from 'brittle'
import { MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { drawHistory } from '../../../support/histories/hardships.ts'
import {
  drawBasicHistory,
  shrink,
  type Quality,
  type Step
} from '../../../support/histories/history.ts'
import { play } from '../../../support/histories/world.ts'
import { firstSeeds, playsAllSeeds } from '../../../support/seeds.ts'

const seeds = firstSeeds(4, [32, 34, 39, 56, 111, 117, 121, 157, 197, 249, 301])
const states = [
  'a canary departs',
  'a first install fails',
  'a job publishes again',
  'abort',
  'burst',
  'days of silence',
  'fill-disk',
  'first install with a release in service',
  'fix after a failure',
  'hold',
  'lose-messages',
  'lose-site',
  'outage',
  'partition',
  'replace-all',
  'resume after a pause',
  'rollback published',
  'rollout after a departure',
  'set-clock',
  'staged plan',
  'star network',
  '--wait names a server',
  '--wait: completed',
  '--wait: halted'
]
const timeout = 5 * MINUTE

test('the rules hold in a sample of histories', { timeout }, async (t) => {
  const seen = new Set<string>()
  for (const seed of seeds) {
    const { violation, reached } = await play(drawHistory(seed))
    t.is(violation?.message, undefined, `npm run suite -- histories --seed ${seed}`)
    for (const state of reached.keys()) seen.add(state)
  }
  const missed = states.filter((state) => !seen.has(state))
  if (playsAllSeeds) t.alike(missed, [])
})

test(
  'a release that fails on some servers is rolled back on the others too',
  { timeout },
  async (t) => {
    const { violation, reached } = await play({
      seed: 1,
      servers: 3,
      hasSeeder: false,
      traffic: 10,
      isStaged: false,
      steps: [{ tag: 'release-flawed', quality: 'partial', afterMs: 0 }]
    })
    t.is(violation?.message, undefined)
    t.ok(reached.has('the fleet rolls back'))
  }
)

function release(quality: Quality, afterMs = 0): Step {
  return { tag: 'release', quality, via: 'laptop', startMs: SECOND, afterMs }
}

function vanish(afterMs: number): Step {
  return { tag: 'vanish', pick: 0, canary: true, afterMs }
}

/** The events of a history without a violation, in order. */
async function eventsOf(servers: number, steps: readonly Step[], seed = 1): Promise<string> {
  const fleet = { seed, servers, hasSeeder: true, traffic: 10, isStaged: false }
  const { violation, trace } = await play({ ...fleet, steps })
  if (violation !== null) throw violation
  return trace.join('\n')
}

test('a vanished canary is replaced, and a second one halts', { timeout }, async (t) => {
  const once = await eventsOf(4, [release('good'), vanish(1.5 * MINUTE)])
  t.ok(once.includes('2 completed'))
  const twice = await eventsOf(4, [release('good'), vanish(1.5 * MINUTE), vanish(4 * MINUTE)])
  t.ok(twice.includes('2 halted'))
  t.is(twice.slice(0, twice.indexOf('faults stop')).match(/ starts 2$/gm)?.length, 2)
})

test('the release in service outlives all servers and their revocation', { timeout }, async (t) => {
  const events = await eventsOf(2, [
    release('good'),
    release('crash', 30 * MINUTE),
    { tag: 'replace-all', isOrderly: false, revokes: true, afterMs: 30 * MINUTE },
    { tag: 'close-laptop', afterMs: 10 * MINUTE },
    { tag: 'restart-seeder', afterMs: 5 * MINUTE },
    { tag: 'replace-all', isOrderly: false, revokes: false, afterMs: 0 },
    { tag: 'heal', afterMs: 5 * MINUTE }
  ])
  const replaced = events.slice(events.indexOf('replace-all'), events.indexOf('faults stop'))
  t.alike(replaced.match(/(?<= starts )\d+/g), ['2', '2', '2', '2'], 'and never the halted one')
})

test('a server without a previous version leaves an aborted release', { timeout }, async (t) => {
  const events = await eventsOf(1, [
    release('good'),
    { tag: 'replace-all', isOrderly: true, revokes: false, afterMs: 30 * MINUTE },
    { tag: 'abort', afterMs: 5 * MINUTE },
    { tag: 'heal', afterMs: 30 * MINUTE }
  ])
  const replaced = events.slice(events.indexOf('replace-all'), events.indexOf('faults stop'))
  t.alike(replaced.match(/(?<= starts )\d+/g), ['2', '1'])
})

test('no server stays on an unproven release whose successor fails', { timeout }, async (t) => {
  // In these, chance makes either release look slightly worse than the other.
  for (const seed of [1, 3, 4]) {
    const heal = { tag: 'heal', afterMs: 60 * MINUTE } as const
    const events = await eventsOf(
      3,
      [release('errors'), { ...release('errors', 3 * MINUTE), via: 'supersede' } as Step, heal],
      seed
    )
    const canary = /(\S+) starts 2$/m.exec(events)![1]!
    const starts = events.slice(0, events.indexOf('faults stop')).split(`${canary} starts `)
    const order = starts.map((text) => text[0]).join('')
    // The canary may already have found the errors of release 2, and begun its second attempt.
    t.is(order.replace(/^ 1212/, ' 12'), ' 1232321', 'after two attempts at the successor')
  }
})

test('a canary that returns takes turns with its replacement', { timeout }, async (t) => {
  const restart = { tag: 'restart', isOrderly: false, downMs: 10 * MINUTE, canary: true } as const
  const events = await eventsOf(2, [
    release('errors'),
    { ...restart, pick: 0, afterMs: 2 * MINUTE },
    { tag: 'heal', afterMs: 60 * MINUTE }
  ])
  t.ok(events.includes('2 halted'))
})

test('a rollback reaches the server of the bad release first', { timeout }, async (t) => {
  const events = await eventsOf(5, [
    release('good'),
    release('good', 3 * MINUTE),
    { tag: 'rollback', afterMs: 10 * SECOND }
  ])
  const starts = (seq: number) => [
    ...events.matchAll(new RegExp(`(\\S+) min  (\\S+) starts ${seq}$`, 'gm'))
  ]
  t.alike(starts(3), [], 'the queued release never starts')
  const firstHalf = starts(4).slice(0, 2)
  t.ok(firstHalf.some(([, , server]) => server === starts(2)[0]![2]))
})

test('a failing history shrinks to the steps that matter', async (t) => {
  const steps: Step[] = [release('good'), { tag: 'abort', afterMs: 0 }, vanish(0)]
  const short = await shrink({ ...drawBasicHistory(1), servers: 5, steps }, async (history) =>
    history.steps.some(({ tag }) => tag === 'abort')
  )
  t.alike([short.servers, short.steps.map(({ tag }) => tag)], [1, ['abort']])
})
