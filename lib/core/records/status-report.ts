/** What a node tells the fleet about itself. A rollout takes only the order of the nodes from it. */
import { alloc, fromText, type Bytes } from '../base/bytes.ts'
import { orNull } from '../base/errors.ts'
import { decodeWhole, encodeWhole, struct, type Codec, type Infer } from './codec/codec.ts'
import { ext, inOrder, opt, type Ext } from './codec/collections.ts'
import { bool, fixed, id, oneOf, text, u32, u8, uint } from './codec/primitives.ts'
import { statusBodyBytesMax } from './frames/status.ts'
import type { NodeFaults } from './node-faults.ts'
import { nodePace, nodeTiming, type NodePace } from './node-pace.ts'
import { nodePause, type NodePause } from './node-pause.ts'
import type { Observation } from './observation.ts'
import type { RunningProcesses } from './running-processes.ts'
import { processChecks, type ProcessChecks } from './process-checks.ts'
import { sharedProcesses, type SharedProcesses } from './shared-processes.ts'
import type { NodeGroup } from './node-group.ts'
import { encodeKinds, withKinds } from './status-kinds.ts'
import type { StatusReason } from './status-reason.ts'

const labelsMax = 32
const extensionsMax = 16
const sharesFailuresTag = 129
const versionTag = 131
const hasInviteTag = 130
const isAloneTag = 132
const hasStoppedTag = 133
const variablesTag = 146
const processesTag = 153
const clockTag = 149
const listenedTag = 156
const paceTag = 160
const timingTag = 215
const pauseTag = 216
const checksTag = 175
const responsibilityTag = 170
const groupTag = 172
const runningProcessesTag = 180
const recordsErrorsTag = 191
const kindsTag = 214
const routeNamesTag = 221
const observationTag = 222
const runningProcessesMax = 32
/** A report names this many optional parts that do not work. */
const partFaultsMax = 4
/** A report names this many causes of checks that cannot run. */
const brokenChecksMax = 4
/** A report names this many members that its node waits for. */
export const awaitedMembersMax = 8
/** A node names this many of the newest changes of variables that its app has. */
export const reportedChangesMax = 8

/** The codes with which a node that serves a release qualifies its canary analysis. */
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

export interface StatusReport extends Omit<Infer<typeof report>, 'ext' | 'reason'> {
  readonly reason: StatusReason | null
  /** Whether it answers its signers' requests for its failures. */
  readonly sharesFailures?: boolean
  /** Whether a program that embeds the library records `errors`. Older libraries omit it. */
  readonly recordsErrors?: boolean
  /** Whether no other member is among its peers. Older nodes omit it. */
  readonly isAlone?: boolean
  /** Whether this is its last report before an orderly stop. Older nodes and libraries omit it. */
  readonly hasStopped?: boolean
  /** Its system clock at the time of signing. Older nodes and libraries omit it. */
  readonly clockMs?: number
  /** For how long it has run with other members as peers. Older nodes and libraries omit it. */
  readonly listenedMs?: number
  /** The node's version of Upswell. Older nodes omit it. */
  readonly version?: string
  /** Whether a reusable invite file is on its machine. Sent only where its name is. */
  readonly hasInvite?: boolean | undefined
  /** Absent if its channel has no variables. Older nodes omit it. */
  readonly variables?: Infer<typeof variables> | undefined
  /** Absent unless a process of its release runs on one server only. */
  readonly processes?: SharedProcesses | undefined
  /** Absent if no worker or scheduled job runs. Older nodes omit it. */
  readonly runningProcesses?: RunningProcesses | undefined
  /** It changes all the time, and so is sent only with other news. Older nodes and libraries omit it. */
  readonly pace?: NodePace | undefined
  /** Present during a rollout or a fault. Like `pace`, it is no news by itself. Older nodes and libraries omit it. */
  readonly observation?: Observation | undefined
  /** Nodes before 0.35.0 omit it. */
  readonly pause?: NodePause | undefined
  /** How much depends on its app, from 0 to 100. Older nodes and libraries omit it. */
  readonly responsibility?: number | undefined
  /** Absent without `handover.maxUnavailable`. Older nodes omit it. */
  readonly group?: NodeGroup | undefined
  /** What has judged each process of the running release. Older nodes and libraries omit it. */
  readonly checks?: readonly ProcessChecks[]
  /** What the aliases of routes stand for. Sent only with the node's name, in a private network. */
  readonly routeNames?: Infer<typeof routeNames> | undefined
  /** Absent if it has none. Older nodes omit them. */
  readonly faults?: NodeFaults | undefined
}

/** `changes` are the first eight bytes of their ids. */
const variables = struct({ state: clipped(16), changes: inOrder(reportedChangesMax, fixed(8)) })

const observation = struct({
  result: clipped(16),
  forMs: uint,
  ageMs: uint,
  runningMs: opt(uint),
  variablesMs: opt(uint)
})

const nodeGroup = struct({ id: clipped(16), members: uint, maxUnavailable: uint })

type Faults = Required<Omit<NodeFaults, 'clock' | 'hasReturned' | 'staysRolledBack'>>

const processFault = struct({
  name: clipped(32),
  state: clipped(16),
  dueMs: opt(uint),
  exit: clipped(40)
})

const runningProcesses: Codec<RunningProcesses> = struct({
  entries: inOrder(
    runningProcessesMax,
    struct({
      name: clipped(32),
      release: clipped(8),
      state: clipped(16),
      count: uint,
      sinceMs: opt(uint)
    })
  ),
  omitted: uint
})

/** A list that is shortened on writing. */
function firstOf<T>(max: number, item: Codec<T>): Codec<readonly T[]> {
  const list = inOrder(max, item)
  return { ...list, write: (writer, values) => list.write(writer, values.slice(0, max)) }
}

const awaitedMembers = inOrder(awaitedMembersMax, struct({ key: clipped(8), state: clipped(16) }))
const parts = firstOf(partFaultsMax, struct({ part: clipped(16), number: uint, code: clipped(24) }))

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
const routeNames = firstOf(2, struct({ alias: u32, name: clipped(128) }))

const diagnosis = struct({
  worksAgain: bool,
  isUnblamed: bool,
  shared: opt(struct({ release: clipped(52), isOngoing: bool, awaitsVerdict: bool })),
  risenRoute: opt(routeChange),
  compared: opt(struct({ release: clipped(8), isInDoubt: bool, route: opt(routeChange) }))
})

/** Each fault is an extension of its own, so that a reader skips only those that it does not know. */
const faultFields: { readonly [Name in keyof Faults]: readonly [number, Codec<Faults[Name]>] } = {
  errors: [
    140,
    struct({ outcome: clipped(16), count: uint, requests: uint, spanMs: uint, usualPpm: opt(uint) })
  ],
  disk: [141, struct({ code: clipped(32), freeBytes: opt(uint) })],
  app: [142, struct({ health: clipped(16), forMs: uint })],
  behind: [143, struct({ forMs: uint })],
  regression: [144, struct({ state: clipped(16), attempt: uint, finding: clipped(96) })],
  turn: [241, struct({ release: clipped(52), step: clipped(16), forMs: uint })],
  waiting: [152, struct({ cause: clipped(16), forMs: uint, members: awaitedMembers })],
  plannedSwitch: [237, struct({ release: clipped(52), state: clipped(16) })],
  canary: [171, struct({ forMs: uint, members: awaitedMembers })],
  finding: [173, struct({ state: clipped(16), text: clipped(160) })],
  command: [174, struct({ release: clipped(52), state: clipped(16), forMs: uint })],
  unexplained: [179, struct({ release: clipped(52) })],
  outage: [189, struct({ release: clipped(52), error: clipped(64) })],
  parts: [148, parts],
  brokenChecks: [197, firstOf(brokenChecksMax, brokenCheck)],
  peerTest: [213, struct({ state: clipped(16) })],
  missingCopy: [198, struct({ cause: clipped(16) })],
  diagnosis: [220, diagnosis],
  processes: [154, firstOf(3, processFault)],
  variables: [145, struct({ state: clipped(16) })]
}
const faultNames = Object.keys(faultFields) as readonly (keyof Faults)[]

function encodeFault<Name extends keyof Faults>(
  name: Name,
  fault: Faults[Name] | undefined
): Ext[] {
  const [tag, codec] = faultFields[name]
  return fault === undefined ? [] : [{ tag, bytes: encodeWhole(codec, fault, 'status') }]
}

/** Skips a fault that cannot be read, so that the rest of the report still counts. */
function decodeFaults(extensions: readonly Ext[]): NodeFaults | null {
  const options = { what: 'status', bytesMax: statusBodyBytesMax }
  const entries = faultNames.flatMap((name) => {
    const [tag, codec] = faultFields[name]
    const field = extensions.find((other) => other.tag === tag)
    const fault = field && orNull(() => decodeWhole<object>(codec, field.bytes, options))
    return fault ? [[name, fault] as const] : []
  })
  return entries.length === 0 ? null : Object.fromEntries(entries)
}

const report = struct({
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

/** The list of running processes, and then ever shorter forms of it. */
function* runningFields({ runningProcesses: all }: StatusReport): Generator<Ext> {
  if (all === undefined) return
  for (let count = Math.min(all.entries.length, runningProcessesMax); count >= 0; count--) {
    const omitted = all.omitted + all.entries.length - count
    const bytes = encodeWhole(
      runningProcesses,
      { entries: all.entries.slice(0, count), omitted },
      'status'
    )
    if (bytes.byteLength <= statusBodyBytesMax) yield { tag: runningProcessesTag, bytes }
  }
}

/** The checks that cannot run, and then ever fewer of them. */
function brokenCheckFields(all: NodeFaults['brokenChecks'] = []): readonly Ext[] {
  return all.flatMap((_, omitted) => {
    const kept = all.slice(0, all.length - omitted)
    return encodeFault('brokenChecks', kept).filter(
      ({ bytes }) => bytes.byteLength <= statusBodyBytesMax
    )
  })
}

function checksFields({ checks = [] }: StatusReport): readonly Ext[] {
  if (checks.length === 0) return []
  return [{ tag: checksTag, bytes: encodeWhole(processChecks, checks, 'status') }]
}

function routeNameFields({ routeNames: names }: StatusReport): readonly Ext[] {
  return names ? [{ tag: routeNamesTag, bytes: encodeWhole(routeNames, names, 'status') }] : []
}

function observationFields({ observation: seen }: StatusReport): readonly Ext[] {
  return seen ? [{ tag: observationTag, bytes: encodeWhole(observation, seen, 'status') }] : []
}

function pauseFields({ pause }: StatusReport): readonly Ext[] {
  return pause ? [{ tag: pauseTag, bytes: encodeWhole(nodePause, pause, 'status') }] : []
}

function timingFields({ pace }: StatusReport): readonly Ext[] {
  if (pace?.timing === undefined) return []
  return [{ tag: timingTag, bytes: encodeWhole(nodeTiming, pace.timing, 'status') }]
}

/** A report that is too large loses its checks, then its last running processes, labels and faults. */
export function encodeStatusReport(value: StatusReport): Bytes {
  const labels = value.labels.slice(0, labelsMax)
  const flags = value.sharesFailures === true ? [{ tag: sharesFailuresTag, bytes: alloc(0) }] : []
  if (value.isAlone === true) flags.push({ tag: isAloneTag, bytes: alloc(0) })
  if (value.hasInvite !== undefined)
    flags.push({ tag: hasInviteTag, bytes: Uint8Array.of(value.hasInvite ? 1 : 0) })
  if (value.recordsErrors !== undefined)
    flags.push({ tag: recordsErrorsTag, bytes: Uint8Array.of(value.recordsErrors ? 1 : 0) })
  if (value.hasStopped !== undefined)
    flags.push({ tag: hasStoppedTag, bytes: Uint8Array.of(value.hasStopped ? 1 : 0) })
  if (value.clockMs !== undefined)
    flags.push({ tag: clockTag, bytes: encodeWhole(uint, value.clockMs, 'status') })
  if (value.listenedMs !== undefined)
    flags.push({ tag: listenedTag, bytes: encodeWhole(uint, value.listenedMs, 'status') })
  if (value.version !== undefined) flags.push({ tag: versionTag, bytes: fromText(value.version) })
  if (value.variables !== undefined)
    flags.push({ tag: variablesTag, bytes: encodeWhole(variables, value.variables, 'status') })
  if (value.processes !== undefined)
    flags.push({
      tag: processesTag,
      bytes: encodeWhole(sharedProcesses, value.processes, 'status')
    })
  if (value.responsibility !== undefined)
    flags.push({ tag: responsibilityTag, bytes: encodeWhole(u8, value.responsibility, 'status') })
  // The causes of an outage and of broken checks are only shown, so they must not displace a field that other nodes act on.
  const {
    outage,
    brokenChecks,
    peerTest,
    missingCopy,
    diagnosis: details,
    ...faults
  }: NodeFaults = value.faults ?? {}
  flags.push(...faultNames.flatMap((name) => encodeFault(name, (faults as NodeFaults)[name])))
  if (value.group !== undefined)
    flags.push({ tag: groupTag, bytes: encodeWhole(nodeGroup, value.group, 'status') })
  if (value.pace !== undefined)
    flags.push({ tag: paceTag, bytes: encodeWhole(nodePace, value.pace, 'status') })
  flags.splice(extensionsMax)
  const fits = (field: Ext): boolean =>
    flags.length < extensionsMax &&
    encodeWhole(report, { ...value, labels, ext: [...flags, field] }, 'status').byteLength <=
      statusBodyBytesMax
  const optional = [
    encodeFault('outage', outage),
    brokenCheckFields(brokenChecks),
    encodeFault('peerTest', peerTest),
    encodeFault('diagnosis', details),
    routeNameFields(value),
    observationFields(value),
    [...runningFields(value)],
    checksFields(value),
    // Without these, a reader gets the same kinds from the texts. So they displace nothing.
    encodeKinds(value).map((bytes) => ({ tag: kindsTag, bytes })),
    timingFields(value),
    pauseFields(value),
    encodeFault('missingCopy', missingCopy)
  ]
  for (const choices of optional) {
    const field = choices.find(fits)
    if (field !== undefined) flags.push(field)
  }
  for (;;) {
    const bytes = encodeWhole(report, { ...value, labels, ext: flags }, 'status')
    if (bytes.byteLength <= statusBodyBytesMax || (labels.pop() ?? flags.pop()) === undefined)
      return bytes
  }
}

/** Throws `NOT_CANONICAL`, `OVER_LIMIT` or `UNSUPPORTED`. Ignores unknown extensions. */
export function decodeStatusReport(bytes: Bytes): StatusReport {
  const options = { what: 'status', bytesMax: statusBodyBytesMax }
  const { ext: extensions, ...value } = decodeWhole(report, bytes, options)
  const isSharing = extensions.some(({ tag }) => tag === sharesFailuresTag)
  const invite = extensions.find(({ tag }) => tag === hasInviteTag)
  const version = extensions.find(({ tag }) => tag === versionTag)
  const kinds = extensions.find(({ tag }) => tag === kindsTag)?.bytes
  const { faults, ...known } = withKinds(value.reason, decodeFaults(extensions), kinds)
  const read = <T>(tag: number, codec: Codec<T>): T | null => {
    const field = extensions.find((other) => other.tag === tag)
    return field === undefined ? null : orNull(() => decodeWhole(codec, field.bytes, options))
  }
  const applied = read(variablesTag, variables)
  const responsibility = read(responsibilityTag, u8)
  const group = read(groupTag, nodeGroup)
  const stopped = extensions.find(({ tag }) => tag === hasStoppedTag)
  const recordsErrors = read(recordsErrorsTag, u8)
  const clockMs = read(clockTag, uint)
  const processes = read(processesTag, sharedProcesses)
  const listenedMs = read(listenedTag, uint)
  const running = read(runningProcessesTag, runningProcesses)
  const checks = read(checksTag, processChecks)
  const names = read(routeNamesTag, routeNames)
  const seen = read(observationTag, observation)
  const pause = read(pauseTag, nodePause)
  const [pace, timing] = [read(paceTag, nodePace), read(timingTag, nodeTiming)]
  return {
    ...value,
    ...known,
    ...(running && { runningProcesses: running }),
    ...(pace && { pace: { ...pace, ...(timing && { timing }) } }),
    ...(pause && { pause }),
    ...(seen && { observation: seen }),
    ...(checks && { checks }),
    ...(names && { routeNames: names }),
    ...(responsibility !== null && { responsibility }),
    ...(group && { group }),
    ...(typeof listenedMs === 'number' && { listenedMs }),
    ...(processes && { processes }),
    ...(stopped && { hasStopped: stopped.bytes[0] === 1 }),
    ...(typeof clockMs === 'number' && { clockMs }),
    ...(faults && { faults }),
    ...(applied && { variables: applied }),
    ...(version && { version: String.fromCodePoint(...version.bytes.subarray(0, 32)) }),
    ...(recordsErrors !== null && { recordsErrors: recordsErrors === 1 }),
    ...(isSharing && { sharesFailures: true }),
    ...(extensions.some(({ tag }) => tag === isAloneTag) && { isAlone: true }),
    ...(invite && { hasInvite: invite.bytes[0] === 1 })
  }
}
