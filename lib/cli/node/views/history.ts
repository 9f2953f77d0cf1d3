/** Turns journal lines into the entries of `ota-node history`. */
import { unreachable } from '../../../core/base/assert.ts'
import type { Bytes } from '../../../core/base/bytes.ts'
import type { Code } from '../../../core/base/error-codes.ts'
import { EDGES } from '../../../core/cutover/edges/edge-numbers.ts'
import { shadowOutcome, type ShadowReport } from '../../../host/deploy/shadow/report.ts'
import { describeKill, type Kill } from '../../../host/launcher/logs.ts'
import { describeGround } from '../../../core/grounds/switch-rule.ts'
import type { EdgeLine, JournalLine } from '../../../core/records/journal-line.ts'
import { decodeJournal } from '../../../core/records/journal.ts'
import { describeFailureReason } from '../../../core/cutover/failure-reasons.ts'

export interface HistoryEntry {
  readonly atMs: number
  /** The full z-base-32 id, if the entry concerns a release. */
  readonly release: string | null
  readonly what: string
  readonly text: string
  /** The ground of the switch to another release that this entry begins. */
  readonly ground?: string
}

/** Descriptions of the upgrade state machine's transitions. */
const edgeDescriptions: Readonly<Record<(typeof EDGES)[keyof typeof EDGES], string>> = {
  recovered: 'daemon restarted, waiting again',
  admitted: 'admitted, downloading',
  fetched: 'downloaded',
  verified: 'verified',
  unpacked: 'unpacked',
  waiting: 'ready, waiting for its turn',
  go: 'upgrade started',
  snapshot: 'rehearsal: snapshot step',
  migrated: 'rehearsal: migration step',
  shadow: 'rehearsal: shadow step',
  checked: 'rehearsal finished',
  shadowed: 'shadow-only run finished, waiting for its turn',
  cutover: 'hand-over started',
  flip: 'takes over',
  trial: 'is in charge, on trial',
  'warm-over': 'serving alone, stopping the previous version',
  committed: 'passed its trial',
  idle: 'stays',
  'local-failure': 'could not be downloaded or prepared',
  'hash-differs': 'hash mismatch, downloading again',
  'tree-rule': 'refused',
  superseded: 'dropped',
  halted: 'dropped',
  withheld: 'withheld, waiting again',
  blocked: 'blocked: a required check cannot run',
  'failed-check': 'failed its rehearsal',
  'rehearsal-loop': 'abandoned',
  'not-cut-over': 'did not take over; the previous version keeps running',
  'take-back': 'failed, rolling back',
  undo: 'being reverted',
  'taken-back': 'rolled back to the previous version',
  stuck: 'the previous version also failed: operator action required',
  unstuck: 'no longer stuck',
  resumed: 'revert cancelled',
  noted: 'noted'
}

/** Describes a transition. Returns null for a number that this version does not know. */
export function describeEdge(edge: number, state: unknown): string | null {
  if (!Object.hasOwn(EDGES, edge)) return null
  const what = EDGES[edge as keyof typeof EDGES]
  if (what === 'take-back' && state === 'stuck') return 'failed, with no version to roll back to'
  return edgeDescriptions[what]
}

/** Decodes a journal into history entries. Notes hold internal state and are skipped. */
export function parseHistory(
  bytes: Bytes,
  reports: readonly ShadowReport[]
): {
  readonly rows: readonly HistoryEntry[]
  readonly fault: Code | null
} {
  const { lines, fault } = decodeJournal(bytes)
  // A later base line only restates the state, as after a clock jump.
  const shown = lines.filter(({ tag }, index) => tag !== 'base' || index === 0)
  return { rows: shown.flatMap((line) => toEntry(line, reports) ?? []), fault }
}

/** Inserts entries by their time. The journal keeps its order, even where the clock was set back. */
export function withEntries(
  rows: readonly HistoryEntry[],
  entries: readonly HistoryEntry[]
): readonly HistoryEntry[] {
  const merged = [...rows]
  for (const entry of entries)
    merged.splice(merged.findLastIndex((row) => row.atMs <= entry.atMs) + 1, 0, entry)
  return merged
}

export function withKills(
  rows: readonly HistoryEntry[],
  kills: readonly Kill[]
): readonly HistoryEntry[] {
  return withEntries(rows, kills.map(killEntry))
}

function killEntry(kill: Kill): HistoryEntry {
  return { atMs: kill.atMs, release: kill.release, what: 'killed', text: describeKill(kill) }
}

/** The journal has one value for skipped and inconclusive; the report tells them apart. */
function shadowText(
  { op, verdicts }: Extract<JournalLine, { tag: 'edge' }>,
  reports: readonly ShadowReport[]
): string {
  if (verdicts === null) return ''
  const report = reports.find((candidate) => candidate.op === op)
  if (verdicts.shadow === 'unavailable' && !report) return ': shadow skipped or inconclusive'
  return `: shadow ${shadowOutcome(verdicts.shadow, report?.inconclusive ?? false)}`
}

/** Every later line of the op repeats the ground. */
function beginsSwitch({ state, next }: EdgeLine, what: string): boolean {
  if (what === 'stuck') return next !== null
  return what === 'go' || (state === 'back' && what !== 'noted' && what !== 'recovered')
}

function toEntry(line: JournalLine, reports: readonly ShadowReport[]): HistoryEntry | null {
  const { ts: atMs } = line
  switch (line.tag) {
    case 'edge': {
      const { release, edge, state, reason } = line
      const what = Object.hasOwn(EDGES, edge) ? EDGES[edge as keyof typeof EDGES] : `edge ${edge}`
      const shadow = what === 'checked' ? shadowText(line, reports) : ''
      const why = reason === null ? shadow : `: ${describeFailureReason(reason)}`
      const text = `${describeEdge(edge, state) ?? state}${why}`
      const ground = beginsSwitch(line, what) ? line.ground : undefined
      if (ground === undefined) return { atMs, release, what, text }
      return { atMs, release, what, text: `${text} (ground: ${describeGround(ground)})`, ground }
    }
    case 'exec':
      return {
        atMs,
        release: line.release,
        what: 'start',
        text: line.boots === 1 ? 'started' : `restarted, ${line.boots} starts so far`
      }
    case 'quarantine': {
      const { release, why, code, active } = line
      if (!active) return null
      const text = `in quarantine (${why}): ${describeFailureReason(code)}`
      return { atMs, release, what: 'quarantine', text }
    }
    case 'unquarantine': {
      const { release, why, by } = line
      return { atMs, release, what: 'unquarantine', text: `quarantine ${why} ended by ${by}` }
    }
    case 'completed':
      return { atMs, release: line.release, what: line.how, text: `${line.how} in the fleet` }
    case 'hold': {
      const text = line.on ? 'held by the operator' : 'hold ended'
      return { atMs, release: null, what: 'hold', text }
    }
    case 'gc':
      return { atMs, release: line.release, what: 'gc', text: 'previous version removed' }
    case 'base':
      return {
        atMs,
        release: line.pointer?.release ?? null,
        what: 'base',
        text: 'start of the journal; earlier entries were compacted'
      }
    case 'note':
      return null
    default:
      return unreachable(line)
  }
}
