// A home's own absence is never taken for a server's silence.
import test from 'brittle'
import * as fc from 'fast-check'
import { toHex } from '../../../../lib/core/base/bytes.ts'
import { noop } from '../../../../lib/core/base/noop.ts'
import { DAY, HOUR, MINUTE } from '../../../../lib/core/base/units.ts'
import {
  decodeStatusReport,
  encodeStatusReport
} from '../../../../lib/core/records/status-report.ts'
import { StatusReporter } from '../../../../lib/net/gossip/status/status-reporter.ts'
import {
  confirmedSilenceMs,
  extendWatched,
  type WatchedTime
} from '../../../../lib/publisher/members/watched-time.ts'
import { DrivenClock } from '../../../support/clocks.ts'
import { nodePair } from '../../../support/core/statements.ts'
import { makeReport } from '../../../support/publisher/dashboard/samples.ts'

interface Day {
  /** Whether the server is online in the morning. */
  readonly isOnline: boolean
  /** Whether its one peer restarts at noon, and so forgets it. */
  readonly restarts: boolean
  /** Whether the home connects in the evening. */
  readonly looks: boolean
}

/** Returns the confirmed and the true silence at each look. */
function play(days: readonly Day[], { isOldPeer = false, isAlone = false } = {}) {
  let watched: WatchedTime = {}
  let [onlineMs, seenMs, startedMs] = [0, 0, 0]
  return days.flatMap(({ isOnline, restarts, looks }, index) => {
    const nowMs = index * DAY + 18 * HOUR
    if (isOnline) onlineMs = index * DAY + 6 * HOUR
    if (restarts) startedMs = index * DAY + 12 * HOUR
    if (!looks) return []
    const report = makeReport(isOldPeer ? {} : { listenedMs: nowMs - startedMs })
    const statuses = [{ ageMs: 0, report }]
    if (!isAlone && onlineMs >= startedMs && nowMs - onlineMs < 7 * DAY) {
      statuses.push({ ageMs: nowMs - onlineMs, report: makeReport() })
      seenMs = onlineMs
    }
    watched = extendWatched(watched, statuses, nowMs)
    const confirmed = confirmedSilenceMs(watched, { lastSignMs: seenMs, isAlone })
    return [{ confirmed, real: nowMs - onlineMs }]
  })
}

const rare = fc.integer({ min: 0, max: 7 }).map((draw) => draw === 0)

test('the confirmed silence is never longer than the real one', async (t) => {
  const day = fc.record({ isOnline: rare, restarts: rare, looks: rare })
  const days = fc.array(day, { minLength: 30, maxLength: 90 })
  const kind = fc.record({ isOldPeer: fc.boolean(), isAlone: fc.boolean() })
  await fc.assert(
    fc.property(days, kind, (history, options) =>
      play(history, options).every(({ confirmed, real }) => confirmed <= real)
    ),
    { numRuns: 300 }
  )
  t.pass()
})

const gone = (length: number, every: number): Day[] =>
  Array.from({ length }, (_, index) => ({
    isOnline: index === 0,
    restarts: false,
    looks: index % every === 0
  }))

test('a home that connects every week confirms a long silence, and another only a week', (t) => {
  const weekly = play(gone(43, 6)).at(-1)!
  t.is(weekly.confirmed, weekly.real)
  t.is(play(gone(41, 40)).at(-1)?.confirmed, 7 * DAY)
})

test('only a home that stays connected can judge a server without other peers', (t) => {
  t.is(play(gone(43, 1), { isAlone: true }).at(-1)?.confirmed, 0)
  let watched: WatchedTime = {}
  for (let nowMs = 0; nowMs <= 2 * DAY; nowMs += 5 * MINUTE)
    watched = extendWatched(watched, [{ ageMs: 0, report: makeReport() }], nowMs)
  t.is(confirmedSilenceMs(watched, { lastSignMs: 0, isAlone: true }), 2 * DAY)
})

test('a server says for how long it has had other members as peers', async (t) => {
  const clock = new DrivenClock()
  let [isAlone, listenedMs] = [false, -1]
  const read = () => makeReport({ isAlone })
  const source = { pair: nodePair(0), read, systemMs: () => clock.wallMs() }
  const context = { clock, log: noop, network: new Uint8Array(32) }
  const reporter = new StatusReporter(context, source, ({ body }) => {
    listenedMs = decodeStatusReport(body).listenedMs ?? -1
  })
  t.teardown(() => reporter.close())
  const hoursAfter = async (ms: number, alone: boolean) => {
    isAlone = alone
    await clock.drive(ms)
    return Math.round(listenedMs / HOUR)
  }
  t.is(await hoursAfter(5 * HOUR, false), 5)
  await hoursAfter(20 * MINUTE, true)
  t.is(await hoursAfter(40 * MINUTE, false), 6, "a peer's reboot is no break")
  t.is(await hoursAfter(3 * HOUR, true), 0)
  t.is(await hoursAfter(2 * HOUR, false), 2)
  const body = toHex(encodeStatusReport(makeReport({ listenedMs: 1_000 })))
  t.ok(body.endsWith('019c03fde803'), body)
})
