/** The line types of the upgrade journal and their validation. Field names are persisted. */
import { OtaError } from '../base/errors.ts'
import {
  asCount,
  asRecord,
  checkPair,
  checkPointer,
  isReleaseName,
  type Pair,
  type Pointer,
  type ReleaseName
} from './current-pointer.ts'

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

/** A state transition, with everything needed to resume the upgrade after a crash. */
export interface EdgeLine {
  readonly tag: 'edge'
  /** Number of the edge; 0 is recovery after a crash. */
  readonly edge: number
  readonly op: number
  readonly state: OpStateName
  readonly release: ReleaseName | null
  readonly gen: string | null
  /** The previous release and state; null for a first install. */
  readonly from: Pair | null
  readonly handover: 'overlap' | 'exclusive' | null
  readonly warmMs: number
  readonly observeMs: number
  /** Older versions did not write the fields from here to `loss`, so these have defaults. */
  readonly level: 0 | 1 | 2
  readonly fromLevel: 0 | 1 | 2
  readonly split: boolean
  readonly back: 'code' | 'snapshot' | 'none'
  readonly transition: boolean
  /** The downtime limit. `pauseMs` is the rehearsal's estimate. They default to null and 0. */
  readonly maxPauseMs: number | null
  readonly pauseMs: number
  /** False if the running process was updated in place. */
  readonly restarts: boolean
  readonly shadow: 'off' | 'prefer' | 'require'
  readonly phoneHome: 'off' | 'prefer' | 'require'
  readonly verdicts: VerdictsLine | null
  readonly loss: boolean
  /** In trial: whether the old version is still warm. */
  readonly warm: boolean
  readonly boots: number
  readonly rehearsals: number
  readonly tries: number
  /** `go` is the stored name of `upgrade`. */
  readonly turn: 'no' | 'shadow' | 'go'
  /** An absolute time, so that it survives restarts. */
  readonly deadline: number | null
  readonly reason: string | null
  /** Pointer about to be written. */
  readonly next: Pointer | null
  readonly undo: ReleaseName | null
  readonly undoAt: number | null
  readonly undoWhy: string | null
  /** The new process's slot. Set only when a release hands over to itself. */
  readonly slot?: 'a' | 'b'
}

/** The results of a rehearsal. */
export interface VerdictsLine {
  readonly shadow: (typeof VERDICTS)[number]
  readonly phoneHome: (typeof VERDICTS)[number]
}

/** One start of a release on trial, counted before it happens. */
export interface ExecLine {
  readonly tag: 'exec'
  readonly op: number
  readonly release: ReleaseName
  readonly boots: number
}

export type QuarantineReason = 'host' | 'own' | 'fleet'

export interface QuarantineLine {
  readonly tag: 'quarantine'
  readonly release: ReleaseName
  readonly why: QuarantineReason
  readonly code: string
  readonly tries: number
  /** Time of the next automatic retry, or null for none. */
  readonly next: number | null
  readonly by: string | null
  /** False only in a compacted journal, to keep the attempt count of an ended quarantine. */
  readonly active: boolean
}

export interface UnquarantineLine {
  readonly tag: 'unquarantine'
  readonly release: ReleaseName
  readonly why: QuarantineReason
  readonly by: string
}

/** The fleet completed or superseded the release. Its predecessor may be deleted at `gcAt`. */
export interface CompletedLine {
  readonly tag: 'completed'
  readonly release: ReleaseName
  readonly how: 'completed' | 'superseded'
  readonly gcAt: number | null
}

export interface HoldLine {
  readonly tag: 'hold'
  readonly on: boolean
}

/** The previous release was deleted, so rollback is no longer possible. */
export interface GcLine {
  readonly tag: 'gc'
  readonly release: ReleaseName | null
}

/** First line of a compacted journal; quarantine, note and edge lines follow it. */
export interface BaseLine {
  readonly tag: 'base'
  readonly lastOp: number
  readonly pointer: Pointer | null
  readonly lastGood: ReleaseName | null
  readonly gcAt: number | null
  readonly held: boolean
  /** Handover class of the current release. */
  readonly handover: 'overlap' | 'exclusive'
  /** Levels of the current and previous releases; 0 in older journals. */
  readonly level: 0 | 1 | 2
  readonly prevLevel: 0 | 1 | 2
  /** Whether the current release was applied by a restart; true in older journals. */
  readonly restarts: boolean
}

/** One part of a value that another module stores under `key`. Valid once all parts exist. */
export interface NoteLine {
  readonly tag: 'note'
  readonly key: string
  readonly part: number
  readonly parts: number
  readonly text: string
}

export type JournalDraft =
  | EdgeLine
  | ExecLine
  | QuarantineLine
  | UnquarantineLine
  | CompletedLine
  | HoldLine
  | GcLine
  | BaseLine
  | NoteLine

export type JournalLine = JournalDraft & {
  readonly v: 1
  readonly seq: number
  /** The time of writing. Informational only. */
  readonly ts: number
}

/**
 * Validates a parsed line. Throws `JOURNAL_NEWER` for a higher `v`, and `JOURNAL_DAMAGED` for
 * anything else invalid.
 */
export function checkLine(value: unknown): JournalLine {
  const fields = asRecord(value)
  const version = asCount(fields['v'])
  if (version > 1) {
    throw new OtaError('JOURNAL_NEWER', `unsupported journal format ${version}, expected 1`)
  }
  if (version !== 1) throw invalidField('v')
  return {
    v: 1,
    seq: asCount(fields['seq']),
    ts: asCount(fields['ts']),
    ...checkDraft(new Fields(fields))
  }
}

function checkDraft(fields: Fields): JournalDraft {
  const tag = fields.text('tag')
  switch (tag) {
    case 'edge':
      return checkEdge(fields)
    case 'exec':
      return {
        tag,
        op: fields.count('op'),
        release: fields.release('release'),
        boots: fields.count('boots')
      }
    case 'quarantine':
      return {
        tag,
        release: fields.release('release'),
        why: fields.oneOf('why', QUARANTINE_REASONS),
        code: fields.text('code'),
        tries: fields.count('tries'),
        next: fields.orNull('next', (key) => fields.count(key)),
        by: fields.orNull('by', (key) => fields.text(key)),
        active: fields.flag('active')
      }
    case 'unquarantine':
      return {
        tag,
        release: fields.release('release'),
        why: fields.oneOf('why', QUARANTINE_REASONS),
        by: fields.text('by')
      }
    case 'completed':
      return {
        tag,
        release: fields.release('release'),
        how: fields.oneOf('how', ['completed', 'superseded']),
        gcAt: fields.orNull('gcAt', (key) => fields.count(key))
      }
    case 'hold':
      return { tag, on: fields.flag('on') }
    case 'gc':
      return { tag, release: fields.orNull('release', (key) => fields.release(key)) }
    case 'base':
      return {
        tag,
        lastOp: fields.count('lastOp'),
        pointer: fields.orNull('pointer', (key) => checkPointer(fields.raw(key))),
        lastGood: fields.orNull('lastGood', (key) => fields.release(key)),
        gcAt: fields.orNull('gcAt', (key) => fields.count(key)),
        held: fields.flag('held'),
        handover: fields.oneOf('handover', HANDOVERS),
        level: fields.level('level'),
        prevLevel: fields.level('prevLevel'),
        restarts: fields.withDefault('restarts', true, (key) => fields.flag(key))
      }
    case 'note':
      return {
        tag,
        key: fields.text('key'),
        part: fields.count('part'),
        parts: fields.count('parts'),
        text: fields.text('text')
      }
    default:
      throw invalidField('tag')
  }
}

function checkEdge(fields: Fields): EdgeLine {
  const slot = fields.withDefault('slot', null, (key) => fields.oneOf(key, ['a', 'b']))
  return {
    ...(slot === null ? {} : { slot }),
    tag: 'edge',
    edge: fields.count('edge'),
    op: fields.count('op'),
    state: fields.oneOf('state', OP_STATES),
    release: fields.orNull('release', (key) => fields.release(key)),
    gen: fields.orNull('gen', (key) => fields.text(key)),
    from: fields.orNull('from', (key) => checkPair(fields.raw(key))),
    handover: fields.orNull('handover', (key) => fields.oneOf(key, HANDOVERS)),
    warmMs: fields.count('warmMs'),
    observeMs: fields.count('observeMs'),
    level: fields.level('level'),
    fromLevel: fields.level('fromLevel'),
    split: fields.withDefault('split', false, (key) => fields.flag(key)),
    back: fields.withDefault('back', 'code', (key) => fields.oneOf(key, ROLLBACK_MODES)),
    transition: fields.withDefault('transition', false, (key) => fields.flag(key)),
    maxPauseMs: fields.withDefault('maxPauseMs', null, (name) =>
      fields.orNull(name, (key) => fields.count(key))
    ),
    pauseMs: fields.withDefault('pauseMs', 0, (key) => fields.count(key)),
    restarts: fields.withDefault('restarts', true, (key) => fields.flag(key)),
    shadow: fields.withDefault('shadow', 'off', (key) => fields.oneOf(key, CHECK_POLICIES)),
    phoneHome: fields.withDefault('phoneHome', 'off', (key) => fields.oneOf(key, CHECK_POLICIES)),
    verdicts: fields.withDefault('verdicts', null, (key) =>
      fields.orNull(key, () => checkVerdicts(fields.raw(key)))
    ),
    loss: fields.withDefault('loss', false, (key) => fields.flag(key)),
    warm: fields.flag('warm'),
    boots: fields.count('boots'),
    rehearsals: fields.count('rehearsals'),
    tries: fields.count('tries'),
    turn: fields.oneOf('turn', ['no', 'shadow', 'go']),
    deadline: fields.orNull('deadline', (key) => fields.count(key)),
    reason: fields.orNull('reason', (key) => fields.text(key)),
    next: fields.orNull('next', (key) => checkPointer(fields.raw(key))),
    undo: fields.orNull('undo', (key) => fields.release(key)),
    undoAt: fields.orNull('undoAt', (key) => fields.count(key)),
    undoWhy: fields.orNull('undoWhy', (key) => fields.text(key))
  }
}

function checkVerdicts(value: unknown): VerdictsLine {
  const fields = new Fields(asRecord(value))
  return {
    shadow: fields.oneOf('shadow', VERDICTS),
    phoneHome: fields.oneOf('phoneHome', VERDICTS)
  }
}

const QUARANTINE_REASONS = ['host', 'own', 'fleet'] as const
const HANDOVERS = ['overlap', 'exclusive'] as const
const ROLLBACK_MODES = ['code', 'snapshot', 'none'] as const
const CHECK_POLICIES = ['off', 'prefer', 'require'] as const
const VERDICTS = ['off', 'unavailable', 'pass', 'fail'] as const

/** Typed access to the fields of a JSON object. */
class Fields {
  readonly #fields: Readonly<Record<string, unknown>>

  constructor(fields: Readonly<Record<string, unknown>>) {
    this.#fields = fields
  }

  raw(key: string): unknown {
    return this.#fields[key]
  }

  count(key: string): number {
    return asCount(this.#fields[key])
  }

  flag(key: string): boolean {
    const value = this.#fields[key]
    if (typeof value !== 'boolean') throw invalidField(key)
    return value
  }

  text(key: string): string {
    const value = this.#fields[key]
    if (typeof value !== 'string') throw invalidField(key)
    return value
  }

  release(key: string): ReleaseName {
    const value = this.#fields[key]
    if (!isReleaseName(value)) throw invalidField(key)
    return value
  }

  oneOf<const T extends readonly string[]>(key: string, choices: T): T[number] {
    const found = choices.find((choice) => choice === this.#fields[key])
    if (found === undefined) throw invalidField(key)
    return found
  }

  /** 0, 1 or 2; 0 where an earlier version wrote none. */
  level(key: string): 0 | 1 | 2 {
    const value = this.#fields[key] ?? 0
    if (value !== 0 && value !== 1 && value !== 2) throw invalidField(key)
    return value
  }

  /** A field that earlier versions did not write. */
  withDefault<T>(key: string, fallback: T, read: (key: string) => T): T {
    return this.#fields[key] === undefined ? fallback : read(key)
  }

  orNull<T>(key: string, read: (key: string) => T): T | null {
    return this.#fields[key] === null ? null : read(key)
  }
}

function invalidField(field: string): OtaError {
  return new OtaError('JOURNAL_DAMAGED', `the journal line has no valid field "${field}"`)
}
