/** Schemas for individual configuration values. */
import { isIPv6 } from 'node:net'
import * as v from 'valibot'
import { isOtaError, attempt } from '../../core/base/errors.ts'
import { DAY, HOUR, MINUTE, SECOND } from '../../core/base/units.ts'
import type { Window } from '../../core/records/authority/policy.ts'
import { parseMirrorLocation } from '../../core/records/mirror-location.ts'
import { isReservedEnv } from '../../core/records/ota-json/commands.ts'
import { headerProblem } from '../../core/records/ota-json/probe-headers.ts'
import {
  dayNames,
  parseDuration,
  parseSize,
  parseTimeOfDay,
  parseWeekdays
} from '../../core/base/quantities.ts'
import { parseJoin } from '../../core/trust/join-string.ts'
import { tryDecodeZ32 } from '../../core/trust/z32.ts'
import { zoneOffset } from './time-zone.ts'
import type { Probe } from '../../core/records/ota-json/probes.ts'

/** Wraps a string parser as a schema. An `OtaError` from it becomes a validation issue. */
function parsedString<T>(parse: (text: string) => T, expectation?: string) {
  return v.pipe(
    v.string(expectation),
    v.rawTransform(({ dataset, addIssue, NEVER }): T => {
      const parsed = attempt(() => parse(dataset.value))
      if (!isOtaError(parsed)) return parsed
      const expected = expectation && `${expectation}, got "${dataset.value}"`
      addIssue({ message: expected ?? parsed.message })
      // oxlint-disable-next-line typescript/no-unsafe-never -- valibot's result after an issue
      return NEVER
    })
  )
}

/** A duration such as `90s`, parsed to milliseconds. */
export const duration = parsedString(
  (text) => parseDuration(text, 'the value'),
  'the value must be a duration in quotes, such as "90s" or "10m"'
)

/** Bytes as a number, or as `512MiB`. */
export const size = v.union(
  [
    v.pipe(v.number(), v.integer(), v.minValue(1)),
    parsedString((text) => parseSize(text, 'the value'))
  ],
  'the value must be a size: a number of bytes, or text like "512MiB"'
)

/** A name, address or path. Leading or trailing whitespace is always a mistake. */
export const trimmedString = v.pipe(
  v.string(),
  v.regex(/^\S(?:.*\S)?$/s, 'the value is empty, or starts or ends with a space')
)

const hostPortPattern = '[a-zA-Z0-9](?:[a-zA-Z0-9.-]*[a-zA-Z0-9])?:[0-9]{1,5}'

/** For text that ends in `:PORT` or `:PORT#KEY`. Other text is left to its pattern. */
export function portInRange(least: number) {
  return v.check((text: string) => {
    const port = Number(/:(\d+)(?:#\w*)?$/.exec(text)?.[1] ?? least)
    return port >= least && port <= 65_535
  }, `the port must be from ${least} to 65535`)
}

export const hostPort = v.pipe(
  v.string(),
  v.regex(
    RegExp(`^${hostPortPattern}$`),
    'an address must be HOST:PORT; "public" and "none" cannot be listed'
  ),
  portInRange(1)
)

/** A list of addresses with a key, which is in z-base-32 or hex. */
const keyedAddresses = (pattern: string, message: string) =>
  v.array(
    v.pipe(
      v.string(),
      v.regex(RegExp(`^(?:${pattern})#(?:[a-z0-9]{52}|[0-9a-f]{64})$`), message),
      v.check((text) => isIPv6(/\[(.*)\]/.exec(text)?.[1] ?? '::'), 'the IPv6 address is invalid'),
      portInRange(1),
      v.check((text) => {
        const [, key] = /#(\w{52})$/.exec(text) ?? []
        return key === undefined || tryDecodeZ32(key) !== null
      }, 'the key of the peer is mistyped')
    )
  )

export const relays = keyedAddresses(hostPortPattern, 'a relay must be HOST:PORT#KEY')
export const peers = keyedAddresses(
  `(?:tcp://)?${hostPortPattern}|tcp://\\[[0-9a-fA-F:.]+\\]:[0-9]{1,5}`,
  'a peer must be HOST:PORT#KEY or tcp://HOST:PORT#KEY'
)

/** A join string, validated but kept as text. */
export const joinText = parsedString((text) => (parseJoin(text), text))

/** A mirror URL or path, validated but kept as text. */
export const mirrorText = parsedString((text) => (parseMirrorLocation(text), text))

/** The app's variables. Names that the node sets itself, or that load code, are rejected. */
export const environment = v.pipe(
  v.record(v.string(), v.string()),
  v.rawCheck(({ dataset, addIssue }) => {
    if (!dataset.typed) return
    for (const name of Object.keys(dataset.value)) {
      if (isReservedEnv(name)) addIssue({ message: `the variable ${name} is reserved` })
    }
  })
)

/** Formats a maintenance window as TOML. */
export function windowText({ days, startMinute, lengthMs, tz }: Window): string {
  const activeDays = dayNames.filter((_, day) => (days & (1 << day)) !== 0)
  const when = activeDays.length === dayNames.length ? 'daily' : activeDays.join(',')
  const [hours, minutes] = [Math.floor(startMinute / 60), startMinute % 60]
  const start = [hours, minutes].map((value) => String(value).padStart(2, '0')).join(':')
  const units = [
    ['h', HOUR],
    ['m', MINUTE],
    ['s', SECOND],
    ['ms', 1]
  ] as const
  const [unit, ms] = units.find(([, value]) => lengthMs % value === 0) ?? ['ms', 1]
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
    const days = parseWeekdays(text)
    const startMinute = parseTimeOfDay(start)
    const errors = [
      days === null ? `days must be like "sat,sun", "mon-fri" or "daily", got "${text}"` : null,
      startMinute === null ? `start must be a time of day like "02:00", got "${start}"` : null,
      lengthMs < 10 * MINUTE || lengthMs > 7 * DAY ? 'length must be from 10m to 7d' : null,
      zoneOffset(tz, 0) === null ? `unknown time zone "${tz}"` : null
    ].filter((error) => error !== null)
    for (const message of errors) addIssue({ message })
    // oxlint-disable-next-line typescript/no-unsafe-never -- valibot's result after an issue
    if (errors.length > 0 || days === null || startMinute === null) return NEVER
    return { days, startMinute, lengthMs, tz }
  })
)

/** Maintenance windows. */
export const windows = v.pipe(v.array(window), v.maxLength(32))

const name = v.pipe(v.string(), v.regex(/^[a-z0-9][a-z0-9.-]{0,31}$/))

interface ProbeForm {
  readonly example: string
  readonly schema: v.GenericSchema<unknown, Probe>
}

/** How an operator writes each kind of probe; null if only a release can have it. */
const probeForms: Readonly<Record<Probe['tag'], ProbeForm | null>> = {
  http: {
    example: '{ http = "NAME:/path" }',
    schema: v.pipe(
      v.strictObject({
        http: v.pipe(v.string(), v.regex(/^[a-z0-9][a-z0-9.-]{0,31}:\//)),
        expect: v.optional(v.pipe(v.number(), v.integer(), v.minValue(100), v.maxValue(599)), 200),
        headers: v.optional(v.record(v.string(), v.string()))
      }),
      v.transform(({ http, expect, headers }): Probe => {
        const colon = http.indexOf(':')
        const [listen, path] = [http.slice(0, colon), http.slice(colon + 1)]
        return { tag: 'http', listen, path, expect, ...(headers !== undefined && { headers }) }
      })
    )
  },
  tcp: {
    example: '{ tcp = "NAME" }',
    schema: v.pipe(
      v.strictObject({ tcp: name }),
      v.transform(({ tcp }): Probe => ({ tag: 'tcp', listen: tcp }))
    )
  },
  command: {
    example: '{ command = ["PROGRAM"] }',
    schema: v.pipe(
      v.strictObject({ command: v.pipe(v.array(v.string()), v.minLength(1)) }),
      v.transform(({ command }): Probe => ({ tag: 'command', run: command }))
    )
  },
  alive: null
}

const forms = Object.values(probeForms).filter((form) => form !== null)
const examples = forms.map(({ example }) => example)
const probe = v.union(
  forms.map(({ schema }) => schema),
  `a probe must be ${examples.slice(0, -1).join(', ')} or ${examples.at(-1)}`
)

const checkedProbe = v.pipe(
  probe,
  v.rawCheck(({ dataset, addIssue }) => {
    if (!dataset.typed || dataset.value.tag !== 'http') return
    for (const [header, value] of Object.entries(dataset.value.headers ?? {})) {
      const problem = headerProblem(header, value)
      if (problem !== null) addIssue({ message: `the header ${JSON.stringify(header)} ${problem}` })
    }
  })
)

/** Health probes that run in addition to the release's own. */
export const probes = v.pipe(v.array(checkedProbe), v.maxLength(16))
