/** A failed release command is repeated only on evidence of an outage, and a good one outlasts it. */
import test from 'brittle'
import * as fc from 'fast-check'
import { noop } from '../../../../lib/core/base/noop.ts'
import { sleep } from '../../../../lib/core/base/sleep.ts'
import { HOUR, MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { findRow } from '../../../../lib/core/blame/blame.ts'
import { releaseCommandRows } from '../../../../lib/core/blame/release-command-rows.ts'
import { CommandRepeats } from '../../../../lib/host/deploy/install/command-repeats.ts'
import { DrivenClock } from '../../../support/clocks.ts'

const refused = 'Error: connect ECONNREFUSED 127.0.0.1:5432'
const mistakes = {
  sql: "ERROR 1060 (42S21): Duplicate column name 'cents'",
  unknown: 'Error: the prices do not add up',
  address: refused
}
const noSocket = 'FileNotFoundError: [Errno 2] No such file or directory'
const probeEveryMs = 2 * SECOND

interface World {
  /** From and until when the database is down. The first run begins at 0. */
  readonly outages?: readonly (readonly [number, number])[]
  /** What the command prints during an outage. */
  readonly words?: string
  readonly mistake?: keyof typeof mistakes | undefined
  /** What a run that reaches the database does to the installed version. */
  readonly harm?: 'none' | 'locks' | 'breaks'
  /** `loops`: during an outage it keeps crashing, and passes a probe after each start. */
  readonly app?: 'shows' | 'hides' | 'loops' | 'broken'
  readonly runMs?: number
  readonly hasPredecessor?: boolean
  readonly stopAtMs?: number
}

/** Plays the command in simulated time, for at most two hours. */
async function play(world: World) {
  const { outages = [], words = refused, mistake, harm = 'none', app = 'shows' } = world
  const { runMs = 2 * SECOND, hasPredecessor = false, stopAtMs = Infinity } = world
  let nowMs = 0
  const runs: { startMs: number; endMs: number; output: string; wasDown: boolean }[] = []
  const waits = new Set<string | undefined>()
  const isDown = (ms: number) => outages.some(([from, until]) => ms >= from && ms < until)
  const failsProbe = (ms: number): boolean => {
    const harmful = runs.filter((run) => !run.wasDown && run.startMs < ms)
    if (app === 'broken' || (harm === 'breaks' && harmful.length > 0)) return true
    if (harm === 'locks' && harmful.some(({ endMs }) => ms <= endMs + SECOND)) return true
    return app !== 'hides' && isDown(ms) && (app !== 'loops' || ms % (8 * SECOND) !== 0)
  }
  const repeats = new CommandRepeats({
    clock: {
      wallMs: () => nowMs,
      steadyMs: () => nowMs,
      after(delayMs, fn) {
        waits.add(repeats.wait?.state)
        nowMs += delayMs
        queueMicrotask(fn)
        return noop
      }
    },
    signal: new AbortController().signal,
    async run() {
      const startMs = nowMs
      nowMs += runMs
      const wasDown = isDown(nowMs)
      const output = wasDown ? words : mistake === undefined ? '' : mistakes[mistake]
      runs.push({ startMs, endMs: nowMs, output, wasDown })
      const end = { signal: null, timedOut: false, overflowed: false, hasResult: null }
      return { end: { ...end, exit: output === '' ? 0 : 1 }, output }
    },
    judge: (facts) =>
      findRow(releaseCommandRows, {
        ...facts,
        end: nowMs >= stopAtMs ? 'stopped' : 'exit',
        isFirstInstall: false,
        mayBeBehind: false
      }),
    others: () => ({ running: 0, runsInChannel: false, hasPredecessor }),
    oldVersion: () => (failsProbe(nowMs - (nowMs % probeEveryMs)) ? 'fails' : 'works'),
    probeMs: 5 * SECOND,
    isAwaited: () => nowMs < 2 * HOUR,
    isStopped: () => nowMs >= stopAtMs,
    onAnswer: noop
  })
  const { end, isAbandoned } = await repeats.run()
  const result = isAbandoned ? 'waits' : end.exit === 0 ? 'done' : 'failed'
  return { result, runs, seconds: nowMs / SECOND, waits, failsProbe }
}

const during = (forMs: number) => [[SECOND, SECOND + forMs]] as const
const since = (forMs: number) => [[-MINUTE, forMs]] as const

/** The world, and the result, the number of runs and the seconds that it takes. */
const stories: Readonly<Record<string, readonly [World, string, number, number]>> = {
  'an error in the SQL breaks the app': [{ mistake: 'sql', harm: 'breaks' }, 'failed', 1, 2],
  'an error in the SQL of a fix': [{ mistake: 'sql', app: 'broken' }, 'failed', 1, 2],
  'an unknown error': [{ mistake: 'unknown' }, 'failed', 1, 7],
  'an unknown error breaks the app': [{ mistake: 'unknown', harm: 'breaks' }, 'failed', 1, 122],
  'an unknown error releases a lock': [{ mistake: 'unknown', harm: 'locks' }, 'failed', 1, 7],
  'an unknown error of a fix': [{ mistake: 'unknown', app: 'broken' }, 'failed', 3, 1216],
  'a wrong address': [{ mistake: 'address' }, 'failed', 19, 128],
  'a wrong address, after a step that breaks the app': [
    { mistake: 'address', harm: 'breaks', stopAtMs: 30 * MINUTE },
    'failed',
    21,
    1800
  ],
  'a restart': [{ outages: during(8 * SECOND), app: 'hides' }, 'done', 2, 9],
  'a restart in unknown words': [{ outages: during(8 * SECOND), words: noSocket }, 'done', 2, 27],
  'a long outage': [{ outages: during(15 * MINUTE) }, 'done', 21, 919],
  'an earlier outage': [{ outages: since(5 * MINUTE) }, 'done', 44, 303],
  'an earlier outage in unknown words': [
    { outages: since(5 * MINUTE), words: noSocket },
    'done',
    2,
    317
  ],
  'an unknown error after an outage': [
    { outages: during(MINUTE), mistake: 'unknown' },
    'failed',
    10,
    72
  ],
  'a lock': [{ mistake: 'sql', hasPredecessor: true }, 'failed', 10, 47],
  'a person ends the pause': [{ mistake: 'address', stopAtMs: 4 * SECOND }, 'failed', 1, 7]
}

async function wrongStories(): Promise<readonly string[]> {
  const wrong: string[] = []
  for (const [name, [world, ...expected]] of Object.entries(stories)) {
    const { result, runs, seconds } = await play(world)
    const found = [result, runs.length, seconds].join()
    if (found !== expected.join()) wrong.push(`${name}: ${found}`)
  }
  return wrong
}

test('how often a command runs, and for how long', async (t) => {
  t.alike(await wrongStories(), [])
})

test('a fault planted in any row for upgrades changes that', async (t) => {
  for (const row of releaseCommandRows.filter(({ when }) => when.isFirstInstall === false)) {
    const { action } = row
    Object.assign(row, { action: 'fail' })
    t.unlike(await wrongStories(), [], row.name)
    Object.assign(row, { action })
  }
})

const shown = async (world: World) => [...(await play(world)).waits]

test('the wait is shown only with a sign of an outage', async (t) => {
  t.alike(await shown({ mistake: 'address' }), ['no-connection'])
  t.alike(await shown({ outages: since(MINUTE), words: noSocket }), ['app-failing'])
  t.alike(await shown({ mistake: 'unknown' }), [undefined])
  t.alike(await shown({ mistake: 'sql', hasPredecessor: true }), [undefined])
})

const seconds = (min: number, max: number) => fc.integer({ min, max }).map((n) => n * SECOND)
const span = fc.oneof(seconds(1, 30), seconds(1, 1_500))
const outage = fc
  .tuple(fc.oneof(seconds(-20, 20), seconds(-600, 600)), span)
  .map(([from, forMs]) => [from, from + forMs] as const)
const runMs = fc.oneof(seconds(1, 3), seconds(1, 200))
const options = { numRuns: 100 }

test('each repeat has evidence of its own', async (t) => {
  const worlds = fc.record({
    outages: fc.array(outage, { maxLength: 3 }),
    words: fc.constantFrom(refused, noSocket),
    mistake: fc.constantFrom('sql', 'unknown'),
    harm: fc.constantFrom('none', 'locks', 'breaks'),
    app: fc.constantFrom('shows', 'hides', 'loops', 'broken'),
    runMs
  })
  const property = fc.property(worlds, async (world) => {
    const { result, runs, failsProbe } = await play(world)
    const isEvident = ({ output, startMs }: (typeof runs)[number], index: number): boolean => {
      if (output !== noSocket && output !== mistakes.unknown) return output === refused
      const nextMs = runs[index + 1]!.startMs
      const hadOutage = world.outages.some(
        ([from, until]) => from < nextMs && until > startMs - probeEveryMs
      )
      return (
        failsProbe(0) ||
        (hadOutage && world.app !== 'hides' && !failsProbe(nextMs - 6_000 - (nextMs % 2_000)))
      )
    }
    const unexplained = runs.filter(
      ({ output }) => output === noSocket || output === mistakes.unknown
    )
    return result === 'failed' && runs.slice(0, -1).every(isEvident) && unexplained.length <= 3
  })
  await t.execution(fc.assert(property, options))
})

test('a good command outlasts an outage that it names, or that the app shows', async (t) => {
  const named = fc.record({
    outages: fc.tuple(outage),
    app: fc.constantFrom('shows', 'loops'),
    harm: fc.constantFrom('none', 'locks'),
    runMs
  })
  const short = fc.record({
    outages: seconds(8, 100).map(during),
    words: fc.constantFrom(refused, noSocket),
    app: fc.constantFrom('shows', 'loops')
  })
  const earlier = fc.record({ outages: seconds(1, 1_200).map(since), words: fc.constant(noSocket) })
  const property = fc.property(
    fc.oneof(named, short, earlier),
    async (world) => (await play(world)).result === 'done'
  )
  await t.execution(fc.assert(property, options))
})

interface Server {
  readonly channel: string
  /** What its command prints once it has the lock; '' if it succeeds. */
  readonly output?: string
  readonly startMs: number
}

/** Servers whose commands each hold one lock for `holdMs`, and print `locked` if it is taken. */
async function playFleet(servers: readonly Server[], locked: string | null, holdMs: number) {
  const clock = new DrivenClock()
  const { signal } = new AbortController()
  const [running, migrated] = [new Set<Server>(), new Set<string>()]
  let isLocked = false
  const results = servers.map(async (server) => {
    await sleep(clock, server.startMs, signal)
    running.add(server)
    let runs = 0
    const repeats = new CommandRepeats({
      clock,
      signal,
      async run() {
        runs++
        const isRefused = isLocked && locked !== null
        isLocked = true
        await sleep(clock, isRefused ? SECOND / 2 : holdMs, signal)
        if (!isRefused) isLocked = false
        const output = isRefused ? locked : (server.output ?? '')
        const end = { signal: null, timedOut: false, overflowed: false, hasResult: null }
        return { end: { ...end, exit: isRefused || output !== '' ? 1 : 0 }, output }
      },
      judge: (facts) =>
        findRow(releaseCommandRows, {
          ...facts,
          end: 'exit',
          isFirstInstall: false,
          mayBeBehind: false
        }),
      others() {
        const others = [...running].filter((other) => other !== server)
        return {
          running: others.length,
          runsInChannel: others.some(({ channel }) => channel === server.channel),
          hasPredecessor: migrated.has(server.channel)
        }
      },
      oldVersion: () => 'works',
      probeMs: 5 * SECOND,
      isAwaited: () => true,
      isStopped: () => false,
      onAnswer: noop
    })
    const isDone = (await repeats.run()).end.exit === 0
    running.delete(server)
    if (isDone) migrated.add(server.channel)
    return { isDone, runs }
  })
  await clock.drive(HOUR)
  return await Promise.all(results)
}

const lockErrors = [
  'ActiveRecord::ConcurrentMigrationError',
  'Migration table is already locked\nDeploy failed',
  'migrations table is already locked (ERROR: duplicate key value violates unique constraint "a")',
  ''
]

test('ten servers get through one lock, in one channel or in several', async (t) => {
  const fleets = fc.record({
    startsMs: fc.array(seconds(0, 10), { minLength: 10, maxLength: 10 }),
    channels: fc.integer({ min: 1, max: 10 }),
    locked: fc.constantFrom(...lockErrors),
    holdMs: seconds(1, 20)
  })
  const property = fc.property(fleets, async ({ startsMs, channels, locked, holdMs }) => {
    const servers = startsMs.map((startMs, index) => ({ startMs, channel: `c${index % channels}` }))
    return (await playFleet(servers, locked, holdMs)).every(({ isDone }) => isDone)
  })
  await t.execution(fc.assert(property, { numRuns: 30 }))
  // Without a lock, the same migration fails on all but one of the servers that apply it together.
  const together = Array.from({ length: 10 }, () => ({ startMs: 0, channel: 'stable' }))
  t.ok((await playFleet(together, mistakes.sql, 5 * SECOND)).every(({ isDone }) => isDone))
})

test("a command's own error is not repeated because of another channel's command", async (t) => {
  const production = { channel: 'stable', startMs: 0 }
  const runsOf = async (output: string): Promise<number | undefined> => {
    const staging = { channel: 'staging', startMs: SECOND, output }
    return (await playFleet([production, staging], null, 10 * SECOND))[1]?.runs
  }
  t.is(await runsOf(mistakes.sql), 1)
  t.is(await runsOf(`${mistakes.sql}\nDeploy failed`), 1)
  t.is(await runsOf(mistakes.unknown), 7, 'an unrecognised error may be a lock, for 75 seconds')
})
