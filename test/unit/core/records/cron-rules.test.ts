// Compares schedules with a model of the rules in Debian's crontab(5) and cron(8). The model looks at
// the clock as cron does, and uses neither Croner nor the product's code.
import test from 'brittle'
import { plainOtaJson } from '../../../../lib/core/artifact/plain-ota-json.ts'
import { fromText, toText } from '../../../../lib/core/base/bytes.ts'
import { DAY, MINUTE } from '../../../../lib/core/base/units.ts'
import { decodeOtaJson } from '../../../../lib/core/records/ota-json/decode.ts'
import { nextDueMs, spellingAsInCron } from '../../../../lib/core/records/ota-json/schedule.ts'
import { SeededRandom } from '../../../../lib/publisher/sim/random.ts'
import { seedFor } from '../../../support/publisher/simulation.ts'

/** Their clocks change at 02:00, at midnight, and by half an hour. */
const zones = ['Europe/Berlin', 'America/Santiago', 'Australia/Lord_Howe']
const schedulesPerZone = Number(process.env['TEST_HISTORIES'] ?? 4)
/** The minutes of all these schedules are multiples of it. */
const tickMs = 15 * MINUTE
const [startMs, endMs] = [Date.UTC(2028, 0, 1), Date.UTC(2029, 0, 1)]
const bounds = [
  [0, 59],
  [0, 23],
  [1, 31],
  [1, 12],
  [0, 7]
] as const
const weekdays = ['sun', 'mon', 'tue', 'wed', 'thu', 'fri', 'sat']

/** What the zone's clocks show at each tick of the year, as if it were a time in UTC. */
function clockReadings(timeZone: string): readonly number[] {
  const format = new Intl.DateTimeFormat('sv', { timeZone, dateStyle: 'short', timeStyle: 'short' })
  const offsetAt = (ms: number) => Date.parse(`${format.format(ms).replace(' ', 'T')}Z`) - ms
  const readings: number[] = []
  for (let dayMs = startMs; dayMs < endMs; dayMs += DAY) {
    const [first, last] = [offsetAt(dayMs), offsetAt(dayMs + DAY)]
    for (let ms = dayMs; ms < dayMs + DAY; ms += tickMs)
      readings.push(ms + (first === last ? first : offsetAt(ms)))
  }
  return readings
}

function valuesOf(field: string, index: number): ReadonlySet<number> {
  const values = new Set<number>()
  for (const item of field.replace(/[a-z]+/, (name) => `${weekdays.indexOf(name)}`).split(',')) {
    const [range = '', step = 1] = item.split('/')
    const [from = 0, to = from] = range === '*' ? bounds[index]! : range.split('-').map(Number)
    for (let value: number = from; value <= to; value += Number(step))
      values.add(index === 4 ? value % 7 : value)
  }
  return values
}

function runsUnderCron(cron: string, readings: readonly number[]): readonly number[] {
  const fields = cron.split(' ')
  const [minutes, hours, dates, months, days] = fields.map(valuesOf)
  const stars = fields.map((field) => field.startsWith('*'))
  const matches = (reading: number): boolean => {
    if (!minutes!.has((reading / MINUTE) % 60)) return false
    const at = new Date(reading)
    const [isDate, isDay] = [dates!.has(at.getUTCDate()), days!.has(at.getUTCDay())]
    const isToday = stars[2] || stars[4] ? isDate && isDay : isDate || isDay
    return isToday && hours!.has(at.getUTCHours()) && months!.has(at.getUTCMonth() + 1)
  }
  const runs: number[] = []
  let unseen = readings[0]!
  for (const [tick, reading] of readings.entries()) {
    // A job with a star follows the clock. Any other makes up for skipped times, and repeats none.
    if (stars[0] || stars[1]) unseen = reading
    let isDue = false
    for (; unseen <= reading; unseen += tickMs) isDue ||= matches(unseen)
    if (isDue) runs.push(startMs + tick * tickMs)
  }
  return runs
}

function randomSchedule(random: SeededRandom): string {
  const between = (min: number, max: number) => min + Math.floor(random.next() * (max - min + 1))
  const pick = (...texts: readonly string[]): string => texts[between(0, texts.length - 1)]!
  const field = (min: number, max: number): string => {
    const from = between(min, max)
    const [to, step] = [between(from, max), between(2, 7)]
    return pick(`${from}`, `${from},${to}`, `${from}-${to}`, `${from}-${to}/${step}`, `*/${step}`)
  }
  return [
    pick('0', '15', '30', '0,45', '15-45/30', '*/30'),
    pick(field(0, 3), field(0, 3), field(21, 23)),
    pick('*', field(1, 28)),
    pick('*', '*', field(1, 12)),
    pick('*', field(0, 7), field(0, 7), pick(...weekdays))
  ].join(' ')
}

for (const [index, tz] of zones.entries()) {
  test(`for a year in ${tz}, a schedule runs as under cron, or the review names one that does`, (t) => {
    const random = new SeededRandom(seedFor(index + 1))
    const readings = clockReadings(tz)
    const known = ['15,45 1,2,23 * * 6,0', '15 0-4/2 * * 7', '*/30 0-2 * * 0', '0 7 1-7 * */7']
    for (const cron of [
      ...known,
      ...Array.from({ length: schedulesPerZone }, () => randomSchedule(random))
    ]) {
      const schedule = { cron: spellingAsInCron(cron) ?? cron, tz }
      const expected = runsUnderCron(cron, readings)
      const wrong = [startMs - 1, ...expected].filter((lastMs, i) => {
        const dueMs = expected[i] ?? endMs
        // A node asks after a run, and at any time at which it starts.
        const askedMs = [lastMs, Math.max(lastMs, dueMs - Math.ceil(random.next() * 8 * tickMs))]
        return askedMs.some((ms) => Math.min(nextDueMs(schedule, ms) ?? endMs, endMs) !== dueMs)
      })
      t.alike(
        wrong.map((ms) => new Date(ms).toISOString()),
        [],
        `${cron}: ${expected.length} runs`
      )
    }
  })
}

test('a signed schedule keeps its days, and only one that differs from cron has another spelling', (t) => {
  t.is(nextDueMs({ cron: '0 0 */2 * 2', tz: 'UTC' }, startMs), startMs + 2 * DAY, 'a Monday')
  t.is(spellingAsInCron('0 0 */2 * 2'), '0 0 */2 * +2')
  for (const cron of ['@weekly', '0 0 */2 * *', '0 0 * * */2', '0 0 1-31/2 * 2', '0 0 */2 * +2'])
    t.is(spellingAsInCron(cron), null, cron)
})

test('an offset is a zone on every version of Node', (t) => {
  t.is(nextDueMs({ cron: '@daily', tz: '-02:30' }, startMs), startMs + 150 * MINUTE)
})

const fileWith = (cron: string) =>
  fromText(
    `{"ota":1,"name":"a","start":["a"],"state":{"class":"none"},"processes":{"b":{"start":["b"],"schedule":\t"${cron}"}}}`
  )

test('tabs separate fields, and are published as spaces, which older nodes accept', (t) => {
  for (const cron of ['17 3\t* * *\t', String.raw`17\t3\t*\t*\t*`]) {
    t.is(nextDueMs(decodeOtaJson(fileWith(cron)).processes![0]!.schedule!, 0), 197 * MINUTE)
    t.ok(/^[\d* ]+$/.test(JSON.parse(toText(plainOtaJson(fileWith(cron)))).processes.b.schedule))
  }
  const plain = fileWith('17 3 * * *')
  t.is(plainOtaJson(plain), plain, 'any other file is published unchanged')
})
