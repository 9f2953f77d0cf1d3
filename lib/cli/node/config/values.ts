import * as v from 'valibot'
import { isOtaError } from '../../../base/errors.ts'
import { DAY, HOUR, MINUTE, SECOND } from '../../../base/units.ts'
import type { Window } from '../../../records/authority/policy.ts'
import { mirrorPlace } from '../../../records/mirror-place.ts'
import { isReservedEnv } from '../../../records/ota-json/argv.ts'
import type { Probe } from '../../../records/ota-json/types.ts'
import { dayNames, daysOf, minuteOf } from '../../../rollout/plan/weekly.ts'
import { parseJoin } from '../../../trust/join.ts'
import { parseDuration, parseSize } from '../../frame/units.ts'
import { zoneOffset } from './zone.ts'

/** A text that another function reads; what it throws as `OtaError` is the fault of the key. */
function read<T>(parse: (text: string) => T, what?: string) {
  return v.pipe(
    v.string(what),
    v.rawTransform(({ dataset, addIssue, NEVER }): T => {
      try {
        return parse(dataset.value)
      } catch (error) {
        if (!isOtaError(error)) throw error
        const { message } = error
        addIssue({ message: what === undefined ? message : `${what}, got "${dataset.value}"` })
        return NEVER
      }
    })
  )
}

/** As `90s`, in ms. */
export const duration = read(
  (text) => parseDuration(text, 'the value'),
  'the value is a duration in quotes, as "90s" or "10m"'
)

/** Bytes as a number, or as `512MiB`. */
export const size = v.union(
  [v.pipe(v.number(), v.integer(), v.minValue(1)), read((text) => parseSize(text, 'the value'))],
  'the value is a size: a number of bytes, or text like "512MiB"'
)

/** A name, an address or a path: a space at an end is a slip, and no value has one. */
export const word = v.pipe(
  v.string(),
  v.regex(/^\S(?:.*\S)?$/s, 'the value is empty, or has a space at an end')
)

const place = '[a-zA-Z0-9](?:[a-zA-Z0-9.-]*[a-zA-Z0-9])?:[0-9]{1,5}'

export const hostPort = v.pipe(
  v.string(),
  v.regex(RegExp(`^${place}$`), 'an address is HOST:PORT; "public" and "none" stand alone')
)

/** Peers by address and key, which is in z-base-32 or hex. */
export const peers = v.array(
  v.pipe(
    v.string(),
    v.regex(RegExp(`^${place}#(?:[a-z0-9]{52}|[0-9a-f]{64})$`), 'a peer is HOST:PORT#KEY')
  )
)

/** A join string, kept as it is written once it can be read. */
export const joinText = read((text) => (parseJoin(text), text))

/** Where a mirror lies, kept as it is written once it can be read. */
export const mirrorText = read((text) => (mirrorPlace(text), text))

/** Variables for the app; those that the node sets itself, or that load code, are refused. */
export const environment = v.pipe(
  v.record(v.string(), v.string()),
  v.rawCheck(({ dataset, addIssue }) => {
    if (!dataset.typed) return
    for (const name of Object.keys(dataset.value)) {
      if (isReservedEnv(name)) addIssue({ message: `the variable ${name} is reserved` })
    }
  })
)

/** A window as it is written in a configuration. */
export function windowText({ days, startMinute, lengthMs, tz }: Window): string {
  const on = dayNames.filter((_, day) => (days & (1 << day)) !== 0)
  const when = on.length === dayNames.length ? 'daily' : on.join(',')
  const [hours, minutes] = [Math.floor(startMinute / 60), startMinute % 60]
  const start = [hours, minutes].map((one) => String(one).padStart(2, '0')).join(':')
  const units = [
    ['h', HOUR],
    ['m', MINUTE],
    ['s', SECOND],
    ['ms', 1]
  ] as const
  const [unit, ms] = units.find(([, one]) => lengthMs % one === 0) ?? ['ms', 1]
  const length = `${lengthMs / ms}${unit}`
  return `{ days = "${when}", start = "${start}", length = "${length}", tz = "${tz}" }`
}

const window = v.pipe(
  v.strictObject({
    days: v.optional(v.string(), 'daily'),
    start: v.string(),
    length: duration,
    tz: v.string()
  }),
  v.rawTransform(({ dataset, addIssue, NEVER }): Window => {
    const { days: text, start, length: lengthMs, tz } = dataset.value
    const days = daysOf(text)
    const startMinute = minuteOf(start)
    const faults = [
      days === null ? `days are like "sat,sun", "mon-fri" or "daily", got "${text}"` : null,
      startMinute === null ? `start is a time of the day like "02:00", got "${start}"` : null,
      lengthMs < 10 * MINUTE || lengthMs > 7 * DAY ? 'length is from 10m to 7d' : null,
      zoneOffset(tz, 0) === null ? `this machine knows no time zone "${tz}"` : null
    ].filter((fault) => fault !== null)
    for (const message of faults) addIssue({ message })
    if (faults.length > 0 || days === null || startMinute === null) return NEVER
    return { days, startMinute, lengthMs, tz }
  })
)

/** Maintenance windows. */
export const windows = v.pipe(v.array(window), v.maxLength(32))

const name = v.pipe(v.string(), v.regex(/^[a-z0-9][a-z0-9.-]{0,31}$/))

/** `{ http = "web:/healthz", expect = 200 }`, `{ tcp = "web" }` or `{ command = ["prog"] }`. */
const probe = v.union(
  [
    v.pipe(
      v.strictObject({
        http: v.pipe(v.string(), v.regex(/^[a-z0-9][a-z0-9.-]{0,31}:\//)),
        expect: v.optional(v.pipe(v.number(), v.integer(), v.minValue(100), v.maxValue(599)), 200)
      }),
      v.transform(({ http, expect }): Probe => {
        const at = http.indexOf(':')
        return { tag: 'http', listen: http.slice(0, at), path: http.slice(at + 1), expect }
      })
    ),
    v.pipe(
      v.strictObject({ tcp: name }),
      v.transform(({ tcp }): Probe => ({ tag: 'tcp', listen: tcp }))
    ),
    v.pipe(
      v.strictObject({ command: v.pipe(v.array(v.string()), v.minLength(1)) }),
      v.transform(({ command }): Probe => ({ tag: 'command', run: command }))
    )
  ],
  'a probe is { http = "NAME:/path" }, { tcp = "NAME" } or { command = ["PROGRAM"] }'
)

/** What is asked beside the release's own probe. */
export const probes = v.pipe(v.array(probe), v.maxLength(16))
