/**
 * The line types of the journal, the append-only file from which a node resumes an upgrade after a crash. An
 * `op` numbers one upgrade, and an `edge` is one transition of its state machine. A quarantine forbids
 * starting a release, and a hold is the operator's stop of all upgrades. Field names are persisted.
 */

import * as json from './json-format.ts'
import { checkPair, checkPointer, releaseNamePattern } from './current-pointer.ts'

/** The states of an upgrade in forward order, each named after the step it has made durable. */
export const OP_STATES = [
  'idle',
  'admitted',
  'fetched',
  'verified',
  'unpacked',
  'built',
  'waiting',
  'snapshot',
  'migrated',
  'shadow',
  'checked',
  'cutover',
  'trial',
  'committed',
  'back',
  'stuck'
] as const
export type OpStateName = (typeof OP_STATES)[number]

export type QuarantineReason = json.Infer<typeof quarantineReason>
const quarantineReason = json.oneOf('host', 'own', 'fleet')

const { boolean, count, nullable, string, withDefault } = json
const release = json.matching(releaseNamePattern)
// The launcher reads pointers too, so they are checked without a package.
const pointer = nullable(json.converted(json.opaque, checkPointer, (value) => value))
const pair = json.converted(json.opaque, checkPair, (value) => value)
const handover = json.oneOf('overlap', 'exclusive')
const checkPolicy = withDefault(json.oneOf('off', 'prefer', 'require'), 'off')
/** How far the app cooperates with its node, from 0 (any program) to 2. 0 if none was written. */
const level = withDefault(
  json.converted(
    nullable(json.oneOf(0, 1, 2)),
    (stored) => stored ?? 0,
    (value) => value
  ),
  0
)

/** The results of the test start before an install: whether it ran, and where it tried to connect. */
export type VerdictsLine = json.Infer<typeof verdicts>
const verdict = json.oneOf('off', 'unavailable', 'pass', 'fail')
const verdicts = json.struct({ shadow: verdict, phoneHome: verdict })

export type JournalDraft = json.Infer<typeof draftFormat>
const draftFormat = json.tagged('tag', {
  /** A state transition, with everything needed to resume the upgrade after a crash. */
  edge: {
    /** The launcher's position for the new process. Set only when a release hands over to itself. */
    slot: json.optional(json.oneOf('a', 'b')),
    /** Set only in a rollback, if the release has served. */
    served: json.optional(boolean),
    /** Why the node was allowed to start the release. Any text is valid, so that reasons can be added. */
    ground: json.optional(string),
    /** Number of the edge; 0 is recovery after a crash. */
    edge: count,
    op: count,
    state: json.oneOf(...OP_STATES),
    release: nullable(release),
    gen: nullable(string),
    /** The previous release and state; null for a first install. */
    from: nullable(pair),
    handover: nullable(handover),
    warmMs: count,
    observeMs: count,
    level,
    fromLevel: level,
    split: withDefault(boolean, false),
    back: withDefault(json.oneOf('code', 'snapshot', 'none'), 'code'),
    transition: withDefault(boolean, false),
    /** The downtime limit. `pauseMs` is the estimate of the pre-install check. */
    maxPauseMs: withDefault(nullable(count), null),
    pauseMs: withDefault(count, 0),
    /** False if the running process was updated in place. */
    restarts: withDefault(boolean, true),
    shadow: checkPolicy,
    phoneHome: checkPolicy,
    verdicts: withDefault(nullable(verdicts), null),
    loss: withDefault(boolean, false),
    /** During the trial: whether the old version still runs, for an immediate rollback. */
    warm: boolean,
    boots: count,
    rehearsals: count,
    tries: count,
    /** `go` is the stored name of `upgrade`. */
    turn: json.oneOf('no', 'shadow', 'go'),
    /** An absolute time, so that it survives restarts. */
    deadline: nullable(count),
    reason: nullable(string),
    /** Pointer about to be written. */
    next: pointer,
    undo: nullable(release),
    undoAt: nullable(count),
    undoWhy: nullable(string)
  },
  /** One start of a release on trial, counted before it happens. */
  exec: { op: count, release, boots: count },
  quarantine: {
    release,
    why: quarantineReason,
    code: string,
    tries: count,
    /** Time of the next automatic retry, or null for none. */
    next: nullable(count),
    by: nullable(string),
    /** False only in a compacted journal, to keep the attempt count of an ended quarantine. */
    active: boolean
  },
  unquarantine: { release, why: quarantineReason, by: string },
  /** The fleet completed or superseded the release. Its predecessor may be deleted at `gcAt`. */
  completed: { release, how: json.oneOf('completed', 'superseded'), gcAt: nullable(count) },
  hold: { on: boolean },
  /** The previous release was deleted, so rollback is no longer possible. */
  gc: { release: nullable(release) },
  /** First line of a compacted journal; quarantine, note and edge lines follow it. */
  base: {
    lastOp: count,
    pointer,
    lastGood: nullable(release),
    gcAt: nullable(count),
    held: boolean,
    /** Handover class of the current release. */
    handover,
    /** Levels of the current and previous releases. */
    level,
    prevLevel: level,
    /** Whether the current release was applied by a restart. */
    restarts: withDefault(boolean, true)
  },
  /** One part of a value that another module stores under `key`. Valid once all parts exist. */
  note: { key: string, part: count, parts: count, text: string }
})

export type EdgeLine = Extract<JournalDraft, { tag: 'edge' }>
export type QuarantineLine = Extract<JournalDraft, { tag: 'quarantine' }>
export type UnquarantineLine = Extract<JournalDraft, { tag: 'unquarantine' }>

const header = json.struct({
  v: json.oneOf(1),
  seq: count,
  /** The time of writing. Informational only. */
  ts: count
})
const versioned = json.struct({ v: count })

export type JournalLine = JournalDraft & json.Infer<typeof header>

/**
 * Validates a parsed line. Returns `newer` for a higher `v` and null for an invalid field. Throws
 * like `checkPointer` for a pointer in it.
 */
export function checkLine(value: unknown): JournalLine | 'newer' | null {
  if ((json.validate(versioned, value)?.v ?? 0) > 1) return 'newer'
  const head = json.validate(header, value)
  const draft = head && json.validate(draftFormat, value)
  return draft && { ...head, ...draft }
}
