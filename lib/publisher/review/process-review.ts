/** What a signer should know about a release's workers and scheduled jobs. */
import type { Bytes } from '../../core/base/bytes.ts'
import { MINUTE } from '../../core/base/units.ts'
import { parseOtaJson } from '../../core/records/ota-json/editor-forms.ts'
import {
  nextDueMs,
  offsetMinutes,
  spellingAsInCron,
  type Schedule
} from '../../core/records/ota-json/schedule.ts'
import type { Json } from '../../core/records/ota-json/strict-json.ts'
import type { FurtherProcess, OtaJson } from '../../core/records/ota-json/types.ts'
import { zoneOffset } from '../../host/config/time-zone.ts'

interface ScheduleReview extends Schedule, Pick<FurtherProcess, 'name' | 'servers'> {
  readonly nextMs: number | null
}

export interface ProcessReview {
  readonly schedules: readonly ScheduleReview[]
  readonly scheduleLines: readonly string[]
  readonly warnings: readonly string[]
}

interface ProcessReviewInput {
  readonly otaJson: OtaJson
  /** The file from which `otaJson` was decoded. */
  readonly file: Bytes
  readonly previous: OtaJson | null
  readonly nowMs: number
}

export function reviewProcesses(input: ProcessReviewInput): ProcessReview {
  const { otaJson, file, previous, nowMs } = input
  const { processes = [] } = otaJson
  const schedules = processes.flatMap(({ name, servers, schedule }) =>
    schedule === null ? [] : [{ name, servers, ...schedule, nextMs: nextDueMs(schedule, nowMs) }]
  )
  const warnings = [
    ...schedules.flatMap(dayWarnings),
    ...renameWarnings(previous?.processes ?? [], processes),
    ...customKeyWarnings(file)
  ]
  return { schedules, scheduleLines: schedules.map(scheduleLine), warnings }
}

/** For example, `report: 0 3 * * * on one node, next run Tue 2030-01-01 03:00 UTC`. */
function scheduleLine({ name, cron, tz, servers, nextMs }: ScheduleReview): string {
  const place = servers === 'one' ? 'one node' : 'every node'
  const next = nextMs === null ? 'no next run' : `next run ${timeIn(tz, nextMs)}`
  return `${name}: ${cron.replaceAll(/ +/g, ' ')} on ${place}, ${next}`
}

function timeIn(tz: string, atMs: number): string {
  const local = new Date(atMs + (zoneOffset(tz, atMs) ?? (offsetMinutes(tz) ?? 0) * MINUTE))
  const weekday = local.toUTCString().slice(0, 3)
  return `${weekday} ${local.toISOString().slice(0, 16).replace('T', ' ')} ${tz}`
}

function dayWarnings({ name, cron }: ScheduleReview): readonly string[] {
  const spelling = spellingAsInCron(cron)
  if (spelling === null) return []
  return [
    `the schedule of ${name} runs when its day or its weekday matches, but cron would need both: for cron's meaning, write ${spelling}`
  ]
}

/** Nodes agree by its name on who runs a process, and on which runs have started. */
function renameWarnings(
  before: readonly FurtherProcess[],
  after: readonly FurtherProcess[]
): readonly string[] {
  const [removed, added] = [singlesOnlyIn(before, after), singlesOnlyIn(after, before)]
  return removed.flatMap((old) => {
    const same = added.filter(({ start }) => start.join() === old.start.join())
    const names = (same.length > 0 ? same : added).map(({ name }) => name).join(' or ')
    if (names === '') return []
    return [
      `if the process ${old.name} was renamed to ${names}, it can run twice during the rollout, once under each name: keep the name, or remove it in one release and add it in the next`
    ]
  })
}

/** Those that must not run twice, and whose name `others` lacks. */
function singlesOnlyIn(
  processes: readonly FurtherProcess[],
  others: readonly FurtherProcess[]
): readonly FurtherProcess[] {
  return processes
    .filter(({ servers, schedule }) => servers === 'one' || schedule !== null)
    .filter(({ name }) => !others.some((other) => other.name === name))
}

function customKeyWarnings(file: Bytes): readonly string[] {
  const section = entriesOf(parseOtaJson(file)).get('processes')
  return [...entriesOf(section)]
    .filter(([key, value]) => key.startsWith('x-') && entriesOf(value).has('start'))
    .map(
      ([key]) =>
        `the process ${key} does not run, because nodes ignore a key that starts with x-: rename it if it should run`
    )
}

function entriesOf(value: Json | undefined): ReadonlyMap<string, Json> {
  return value instanceof Map ? value : new Map()
}
