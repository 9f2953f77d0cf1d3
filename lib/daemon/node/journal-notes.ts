/**
 * Reads and writes the node's durable state as notes: JSON values under fixed keys in the journal. The keys
 * are a stored format, so some differ from the names in the code.
 */
import * as json from '../../core/records/json-format.ts'
import {
  causeFormat,
  rolloutMemoryFormat,
  ownUpgradeFormat
} from '../../core/rollout/state/memory-format.ts'
import { emptyMemory } from '../../core/rollout/state/memory.ts'
import { eraMemoryFormat } from '../../core/rollout/eras/memory-format.ts'
import { noEras } from '../../core/rollout/eras/state-machine.ts'
import { noOverrides, type OperatorOverrides, type HoldOptions } from './operator/overrides.ts'
import type {
  PreInstallRecord,
  PersistedState,
  RestartRecord,
  ShadowRecord
} from './persisted-state.ts'

/** A value that the journal stores as JSON text under a fixed key. */
interface Note<T> {
  readonly key: string
  /** Throws `JOURNAL_DAMAGED` for an invalid note: a default could silently drop a pin. */
  readonly read: (notes: ReadonlyMap<string, string>) => T
  readonly encode: (value: T) => string
}

function note<T>(key: string, format: json.Format<T>, absent: NoInfer<T>): Note<T> {
  return {
    key,
    read: (notes) => {
      const text = notes.get(key)
      return text === undefined ? absent : json.parse(format, text, `journal note "${key}"`)
    },
    encode: (value) => json.stringify(format, value)
  }
}

const releases = json.array(json.string)
const verdict = json.oneOf('off', 'unavailable', 'pass', 'fail')

const hold = json.object<HoldOptions>({
  untilMs: ['untilMs', json.nullable(json.number)],
  reason: ['reason', json.string]
})

const overrides = json.object<OperatorOverrides>({
  hold: ['hold', json.withDefault(json.nullable(hold), null)],
  pinned: ['pinned', json.withDefault(json.nullable(json.string), null)],
  skipped: ['skipped', json.withDefault(releases, [])],
  now: ['now', json.withDefault(releases, [])],
  skipWindow: ['skipWindow', json.withDefault(releases, [])],
  labels: ['labels', json.withDefault(json.record(json.string), {})]
})

const checks = json.object<PreInstallRecord>({
  release: ['release', json.string],
  shadow: ['shadow', verdict],
  egress: ['phoneHome', verdict]
})

const shadowResult = json.object<ShadowRecord>({
  release: ['release', json.string],
  resume: ['resume', json.number],
  result: ['result', json.oneOf('ok', 'fail', 'unable')],
  cause: ['cause', causeFormat]
})

const restart = json.object<RestartRecord>({
  op: ['op', json.number],
  atMs: ['atMs', json.number],
  state: ['state', json.oneOf('running', 'failed', 'kept')],
  cause: ['cause', causeFormat]
})

export const rolloutNote = note('rollout', rolloutMemoryFormat, emptyMemory)
export const erasNote = note('eras', eraMemoryFormat, noEras)
export const overridesNote = note('words', overrides, noOverrides)

const stateNotes: { readonly [K in keyof PersistedState]: Note<PersistedState[K]> } = {
  ownUpgrade: note('treatment', json.nullable(ownUpgradeFormat), null),
  attempts: note('attempts', json.record(json.number), {}),
  failedUnder: note('failedUnder', json.record(json.number), {}),
  obeyed: note(
    'obeyed',
    json.record(json.struct({ resume: json.number, widenedMs: json.number })),
    {}
  ),
  cores: note('cores', releases, []),
  applied: note('applied', releases, []),
  fixes: note('fixes', releases, []),
  checks: note('checks', json.nullable(checks), null),
  shadowed: note('shadowed', json.nullable(shadowResult), null),
  migration: note(
    'migration',
    json.nullable(json.struct({ release: json.string, isDone: json.boolean })),
    null
  ),
  restarted: note('restarted', json.nullable(restart), null),
  switched: note(
    'switched',
    json.nullable(json.struct({ release: json.string, ground: json.string })),
    null
  )
}

/** Reads the notes that `changedNotes` produced. No note can authorize an install. */
export function readPersistedState(notes: ReadonlyMap<string, string>): PersistedState {
  return {
    ownUpgrade: stateNotes.ownUpgrade.read(notes),
    attempts: stateNotes.attempts.read(notes),
    failedUnder: stateNotes.failedUnder.read(notes),
    obeyed: stateNotes.obeyed.read(notes),
    cores: stateNotes.cores.read(notes),
    applied: stateNotes.applied.read(notes),
    fixes: stateNotes.fixes.read(notes),
    checks: stateNotes.checks.read(notes),
    shadowed: stateNotes.shadowed.read(notes),
    migration: stateNotes.migration.read(notes),
    restarted: stateNotes.restarted.read(notes),
    switched: stateNotes.switched.read(notes)
  }
}

/** The notes that changed, as key and text. */
export function changedNotes(
  before: PersistedState,
  after: PersistedState
): readonly (readonly [string, string])[] {
  const encode = <K extends keyof PersistedState>(field: K, value: PersistedState[K]) =>
    [stateNotes[field].key, stateNotes[field].encode(value)] as const
  // The type of `stateNotes` has exactly these keys.
  const fields = Object.keys(stateNotes) as (keyof PersistedState)[]
  return fields
    .filter((field) => before[field] !== after[field])
    .map((field) => encode(field, after[field]))
}
