/**
 * The body of a status record: what a node tells the fleet about itself. To add a field, add an entry
 * to `essentialFields`, `usefulFields` or `detailFields`. Its type, encoding and decoding follow from that.
 */
import { fromText, type Bytes } from '../base/bytes.ts'
import { orNull } from '../base/errors.ts'
import { decodeWhole, encodeWhole, struct, type Codec, type Infer } from './codec/codec.ts'
import { ext, extensionsMax, inOrder, opt, type Ext } from './codec/collections.ts'
import { bool, fixed, id, oneOf, text, u32, u8, uint } from './codec/primitives.ts'
import { statusBodyBytesMax } from './frames/status.ts'
import type { NodeFaults } from './node-faults.ts'
import { nodeFigures, nodePace, nodePause, nodeTiming, type NodePace } from './node-pace.ts'
import { processChecks } from './process-checks.ts'
import { sharedProcesses } from './process-status.ts'
import { kindsOf, sentKinds, withKinds } from './status-kinds.ts'
import type { StatusReason } from './status-reason.ts'

const labelsMax = 32
const runningProcessesMax = 32
/** The most nodes that a report lists as those that its author waits for. */
export const awaitedMembersMax = 8
/** The most changes of environment variables, newest first, that a report lists as applied. */
export const reportedChangesMax = 8

/** Reason codes of a node that runs a release, but whose comparison with the old version is no plain pass. */
export const analysisCodes = {
  hold: 'resources',
  unmeasured: 'not-measured',
  /** A check of `ota.json` could not judge the version, although others may have. */
  gaps: 'unchecked',
  verifying: 'verify'
} as const

export const nodeStates = [
  'running',
  'waiting',
  'downloading',
  'upgrading',
  'trial',
  'rolling-back',
  'held',
  'failed',
  'unhealthy',
  'down'
] as const
export type NodeState = (typeof nodeStates)[number]

/** Text that is cleaned and shortened on writing, so that no name or message prevents a report. */
export function clipped(bytesMax: number): Codec<string> {
  const codec = text(bytesMax)
  return {
    read: (reader) => codec.read(reader),
    write(writer, value) {
      const clean = value.replace(/[\p{Cc}\p{Cs}]/gu, ' ').normalize('NFC')
      const characters = Array.from(clean).slice(0, bytesMax)
      while (fromText(characters.join('')).byteLength > bytesMax) characters.pop()
      codec.write(writer, characters.join(''))
    }
  }
}

/** The traffic that one version served. */
export type VersionRates = Infer<typeof rates>
const rates = struct({
  requests: uint,
  errors: uint,
  /** Latency quantiles in microseconds. */
  p50Us: opt(uint),
  p95Us: opt(uint)
})

export const reasonBytesMax = 200

/** The fields of a `StatusReason` that every node sends. The others are an extension. */
const reason = struct({
  code: clipped(32),
  text: clipped(reasonBytesMax),
  exitCode: opt(u8),
  signal: opt(clipped(16))
})

/** The fields that every report has. */
const body = struct({
  /** Empty if the node is anonymous. */
  name: clipped(64),
  labels: inOrder(labelsMax, struct({ name: clipped(32), value: clipped(64) })),
  kind: oneOf(['daemon', 'library']),
  channel: clipped(32),
  /** A `NodeState`, or a state added by a later version. */
  state: clipped(16),
  running: opt(id),
  /** The release that `state` and `reason` refer to. */
  target: opt(id),
  reason: opt(reason),
  rollout: opt(struct({ release: id, phase: clipped(16) })),
  /** The node's last comparison of `release` with its predecessor. */
  rates: opt(struct({ release: id, old: rates, new: rates })),
  ext
})

/** An optional field. It is an extension of its own, so a reader skips only those that it does not know. */
interface Field<T> {
  readonly tag: number
  encode(value: T): Bytes
  decode(bytes: Bytes): T
  /** Ever shorter forms of the value, for a report that has no room for all of it. */
  shorten?(value: T): readonly T[]
}

const decodeOptions = { what: 'status', bytesMax: statusBodyBytesMax }

function field<T>(tag: number, codec: Codec<T>, shorten?: (value: T) => readonly T[]): Field<T> {
  return {
    tag,
    encode: (value) => encodeWhole(codec, value, 'status'),
    decode: (bytes) => decodeWhole(codec, bytes, decodeOptions),
    ...(shorten && { shorten })
  }
}

/** A field without content, which is sent only if it is true. */
function flag(tag: number): Field<boolean> {
  return { tag, encode: () => new Uint8Array(), decode: () => true }
}

/** A list that is shortened on writing. */
function firstOf<T>(max: number, item: Codec<T>): Codec<readonly T[]> {
  const list = inOrder(max, item)
  return { ...list, write: (writer, values) => list.write(writer, values.slice(0, max)) }
}

/** The list without its last entry, without its last two, and so on to the empty list. */
function shorterLists<T>(list: readonly T[]): readonly (readonly T[])[] {
  return list.map((_, index) => list.slice(0, -index - 1))
}

const version: Field<string> = {
  tag: 131,
  encode: fromText,
  decode: (bytes) => String.fromCodePoint(...bytes.subarray(0, 32))
}
const stateOnly = struct({ state: clipped(16) })
const awaitedMembers = inOrder(awaitedMembersMax, struct({ key: clipped(8), state: clipped(16) }))

const processFault = struct({
  name: clipped(32),
  state: clipped(16),
  dueMs: opt(uint),
  exit: clipped(40)
})

const runningProcess = struct({
  name: clipped(32),
  release: clipped(8),
  state: clipped(16),
  count: uint,
  sinceMs: opt(uint)
})
const runningProcesses = struct({
  entries: inOrder(runningProcessesMax, runningProcess),
  omitted: uint
})

function firstProcesses({ entries, omitted }: Infer<typeof runningProcesses>, count: number) {
  const kept = entries.slice(0, count)
  return { entries: kept, omitted: omitted + entries.length - kept.length }
}

const brokenCheck = struct({
  kind: clipped(16),
  names: firstOf(16, clipped(64)),
  cause: clipped(128)
})

const routeChange = struct({
  measure: clipped(16),
  old: opt(uint),
  new: uint,
  others: uint,
  alias: u32
})

const diagnosis = struct({
  worksAgain: bool,
  isUnblamed: bool,
  shared: opt(struct({ release: clipped(52), isOngoing: bool, awaitsVerdict: bool })),
  risenRoute: opt(routeChange),
  compared: opt(struct({ release: clipped(8), isInDoubt: bool, route: opt(routeChange) }))
})

/** An entry named `faults.NAME` must have the type of that field of `NodeFaults`, which describes it. */
type FieldTable = Readonly<Record<string, Field<unknown>>> & {
  readonly [Name in keyof NodeFaults as `faults.${Name}`]: Field<NonNullable<NodeFaults[Name]>>
}

/**
 * The fields that other nodes act on, then those that decide a command's result. They are dropped last from a
 * report that is too large, so there must be at most `extensionsMax`. Each table is in order of importance.
 */
export const essentialFields = {
  /** Whether this is its last report before an orderly stop. Libraries omit it. */
  hasStopped: field(133, bool),
  'faults.turn': field(241, struct({ release: clipped(52), step: clipped(16), forMs: uint })),
  'faults.finding': field(173, struct({ state: clipped(16), text: clipped(160) }), (all) => [
    { ...all, text: '' }
  ]),
  /** Absent unless a process of its release runs on one server only. */
  processes: field(153, sharedProcesses),
  'faults.errors': field(
    140,
    struct({ outcome: clipped(16), count: uint, requests: uint, spanMs: uint, usualPpm: opt(uint) })
  ),
  'faults.app': field(142, struct({ health: clipped(16), forMs: uint })),
  /** How much depends on its app, from 0 to 100. Libraries omit it. */
  responsibility: field(170, u8),
  /** The node's version of Upswell. */
  version,
  /** Absent without `handover.maxUnavailable`. */
  group: field(172, struct({ id: clipped(16), members: uint, maxUnavailable: uint })),
  /** Whether no other member is among its peers. */
  isAlone: flag(132),
  'faults.regression': field(
    144,
    struct({ state: clipped(16), attempt: uint, finding: clipped(96) }),
    (all) => [{ ...all, finding: '' }]
  ),
  'faults.unexplained': field(179, struct({ release: clipped(52) })),
  /** Absent if its channel has no variables. `changes` are the first eight bytes of their ids. */
  variables: field(
    146,
    struct({ state: clipped(16), changes: inOrder(reportedChangesMax, fixed(8)) })
  ),
  'faults.variables': field(145, stateOnly),
  'faults.processes': field(154, firstOf(3, processFault), (all) => [
    all.map((one) => ({ ...one, exit: '' }))
  ])
} satisfies FieldTable

/** Problems and warnings for people. In a report that is too large, they take precedence over the labels. */
const usefulFields = {
  'faults.lostQuorum': field(243, struct({ release: clipped(52), members: uint })),
  'faults.stalled': field(242, struct({ name: clipped(64), forMs: uint })),
  'faults.canary': field(171, struct({ forMs: uint, members: awaitedMembers })),
  'faults.waiting': field(
    152,
    struct({ cause: clipped(16), forMs: uint, members: awaitedMembers })
  ),
  'faults.disk': field(141, struct({ code: clipped(32), freeBytes: opt(uint) })),
  'faults.command': field(174, struct({ release: clipped(52), state: clipped(16), forMs: uint })),
  'faults.plannedSwitch': field(237, struct({ release: clipped(52), state: clipped(16) })),
  'faults.behind': field(143, struct({ forMs: uint })),
  'faults.parts': field(
    148,
    firstOf(4, struct({ part: clipped(16), number: uint, code: clipped(24) }))
  ),
  /** Whether a reusable invite file is on its machine. Sent only where its name is. */
  hasInvite: field(130, bool),
  /** Whether it answers its signers' requests for its failures. */
  sharesFailures: flag(129),
  /** Whether a program that embeds the library records `errors`. */
  recordsErrors: field(191, bool),
  /** Its system clock at the time of signing. Libraries omit it. */
  clockMs: field(149, uint),
  /** For how long it has run with other members as peers. Libraries omit it. */
  listenedMs: field(156, uint),
  pace: field(160, nodePace)
} satisfies FieldTable

/** Details, which get only the room that the labels leave. */
const detailFields = {
  'faults.outage': field(189, struct({ release: clipped(52), error: clipped(64) })),
  'faults.brokenChecks': field(197, firstOf(4, brokenCheck), (all) =>
    shorterLists(all).slice(0, -1)
  ),
  'faults.peerTest': field(213, stateOnly),
  'faults.diagnosis': field(220, diagnosis),
  /** What the aliases of routes stand for. Sent only with the node's name, in a private network. */
  routeNames: field(221, firstOf(2, struct({ alias: u32, name: clipped(128) }))),
  /** Present during a rollout or a fault. A change in it alone causes no new record. */
  observation: field(
    222,
    struct({
      result: clipped(16),
      forMs: uint,
      ageMs: uint,
      runningMs: opt(uint),
      variablesMs: opt(uint)
    })
  ),
  /** Absent if no worker or scheduled job runs. */
  runningProcesses: field(180, runningProcesses, (all) =>
    shorterLists(all.entries).map(({ length }) => firstProcesses(all, length))
  ),
  /** Like `pace`, it causes no new record by itself. Libraries and nodes before 0.35.0 omit it. */
  figures: field(224, nodeFigures),
  timing: field(215, nodeTiming),
  /** What has judged each process of the running release. Libraries omit it. */
  checks: field(175, processChecks),
  /** Without it, a reader derives the same kinds from the texts. */
  kinds: field(214, sentKinds),
  pause: field(216, nodePause),
  'faults.missingCopy': field(198, struct({ cause: clipped(16) }))
} satisfies FieldTable

export const statusFields = { ...essentialFields, ...usefulFields, ...detailFields }

type Fields = typeof statusFields
type FieldValues = {
  readonly [Name in keyof Fields]?: ReturnType<Fields[Name]['decode']> | undefined
}
type Body = Infer<typeof body>

export interface StatusReport
  extends
    Omit<Body, 'ext' | 'reason'>,
    Omit<FieldValues, `faults.${string}` | 'kinds' | 'pace' | 'timing'> {
  readonly reason: StatusReason | null
  /** It changes all the time, so a change in it alone causes no new record. Libraries omit it. */
  readonly pace?: NodePace | undefined
  /** Absent if it has none. */
  readonly faults?: NodeFaults | undefined
}

const faultPrefix = 'faults.'

/** The values of a report's optional fields, by their names in the tables. */
function fieldValues(report: StatusReport): Readonly<Record<string, unknown>> {
  const { faults = {}, checks, runningProcesses: running } = report
  const sent: FieldValues = {
    ...report,
    isAlone: report.isAlone || undefined,
    sharesFailures: report.sharesFailures || undefined,
    checks: checks?.length ? checks : undefined,
    runningProcesses: running && firstProcesses(running, runningProcessesMax),
    kinds: kindsOf(report),
    timing: report.pace?.timing
  }
  const named = Object.entries(faults).map(([name, fault]) => [faultPrefix + name, fault] as const)
  return { ...sent, ...Object.fromEntries(named) }
}

/**
 * Never fails for lack of room. If a report is too large, the essential fields get their shortest forms
 * first. The remaining room then goes to each part in the order of importance.
 */
export function encodeStatusReport(report: StatusReport): Bytes {
  const values = fieldValues(report)
  /** For each field that the report has, its forms from the longest to the shortest. */
  const formsIn = (table: Readonly<Record<string, Field<unknown>>>): Ext[][] =>
    Object.entries(table).flatMap(([name, one]) => {
      if (values[name] === undefined) return []
      const forms = [values[name], ...(one.shorten?.(values[name]) ?? [])]
      return [forms.map((form) => ({ tag: one.tag, bytes: one.encode(form) }))]
    })
  const [essential, useful, details] = [
    formsIn(essentialFields),
    formsIn(usefulFields),
    formsIn(detailFields)
  ]
  const labels = report.labels.slice(0, labelsMax)
  const longest = [...essential, ...useful, ...details].flatMap(([first]) => first ?? [])
  const whole = encodeIfFits({ ...report, labels, ext: longest.slice(0, extensionsMax) })
  if (whole !== null) return whole

  const untold = report.reason && { ...report.reason, text: '' }
  let kept: Body = { ...report, reason: untold, labels: [], rates: null, ext: [] }
  const keepFirstThatFits = (changes: readonly Partial<Body>[]): void => {
    kept = { ...kept, ...changes.find((change) => encodeIfFits({ ...kept, ...change }) !== null) }
  }
  const keepField = (forms: readonly Ext[]): void =>
    keepFirstThatFits(
      forms.map((form) => ({ ext: [...kept.ext.filter(({ tag }) => tag !== form.tag), form] }))
    )
  for (const forms of essential) keepField(forms.slice(-1))
  keepFirstThatFits([{ reason: report.reason }])
  for (const forms of [...essential, ...useful]) keepField(forms)
  keepFirstThatFits([{ rates: report.rates }])
  keepFirstThatFits([labels, ...shorterLists(labels)].map((some) => ({ labels: some })))
  for (const forms of details) keepField(forms)
  return encodeWhole(body, kept, 'status')
}

function encodeIfFits(value: Body): Bytes | null {
  const isOverLimit =
    value.ext.length > extensionsMax ||
    value.ext.some(({ bytes }) => bytes.byteLength > statusBodyBytesMax)
  const bytes = isOverLimit ? null : encodeWhole(body, value, 'status')
  return bytes !== null && bytes.byteLength <= statusBodyBytesMax ? bytes : null
}

/** Throws `NOT_CANONICAL`, `OVER_LIMIT` or `UNSUPPORTED`. Skips a field that is unknown or cannot be read. */
export function decodeStatusReport(bytes: Bytes): StatusReport {
  const { ext: extensions, ...always } = decodeWhole(body, bytes, decodeOptions)
  const values: Record<string, unknown> = {}
  const faults: Record<string, unknown> = {}
  for (const [name, one] of Object.entries<Field<unknown>>(statusFields)) {
    const sent = extensions.find(({ tag }) => tag === one.tag)
    const value = sent ? orNull(() => one.decode(sent.bytes)) : null
    if (value === null) continue
    if (name.startsWith(faultPrefix)) faults[name.slice(faultPrefix.length)] = value
    else values[name] = value
  }
  const { kinds, pace, timing, ...others }: FieldValues = values
  return {
    ...always,
    ...others,
    ...withKinds(always.reason, Object.keys(faults).length > 0 ? faults : null, kinds),
    ...(pace && { pace: { ...pace, ...(timing && { timing }) } })
  }
}
