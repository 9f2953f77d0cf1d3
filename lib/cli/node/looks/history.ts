import { unreachable } from '../../../base/assert.ts'
import type { Bytes } from '../../../base/bytes.ts'
import type { Code } from '../../../base/codes.ts'
import { EDGES } from '../../../cutover/edges/names.ts'
import { shadowOutcome, type ShadowReport } from '../../../host/shadow/report.ts'
import type { JournalLine } from '../../../records/journal-line.ts'
import { decodeJournal } from '../../../records/journal.ts'
import { reasonText } from '../words/reasons.ts'

/** One thing a node did, in words. */
export interface Deed {
  readonly atMs: number
  /** Whole z32 name, where it was about a release. */
  readonly release: string | null
  readonly what: string
  readonly text: string
}

/** What an edge means to whoever runs the machine. */
const edges: Readonly<Record<(typeof EDGES)[keyof typeof EDGES], string>> = {
  recovered: 'the daemon started anew: the release waits again',
  admitted: 'admitted, its bytes are fetched',
  fetched: 'all bytes are here',
  verified: 'every byte is what was signed',
  unpacked: 'its files are in place',
  waiting: 'ready, waits for its turn',
  go: 'its turn has come',
  snapshot: 'rehearsal: snapshot step',
  migrated: 'rehearsal: migration step',
  shadow: 'rehearsal: shadow step',
  checked: 'the rehearsal is over',
  shadowed: 'was tried in a shadow only, waits for its turn',
  cutover: 'the hand-over begins',
  flip: 'takes over',
  trial: 'is in charge, on trial',
  'warm-over': 'serves alone, the old version ends',
  committed: 'passed its trial',
  idle: 'stays',
  'local-failure': 'could not be had',
  'hash-differs': 'other bytes than signed: they are fetched again',
  'tree-rule': 'refused',
  superseded: 'dropped',
  halted: 'dropped',
  withheld: 'withheld, waits again',
  blocked: 'waits: what must be looked at before cannot be looked at now',
  'failed-check': 'failed its rehearsal',
  'rehearsal-loop': 'given up',
  'not-cut-over': 'did not take over, the old version goes on',
  'take-back': 'failed, the old version comes back',
  undo: 'is undone',
  'taken-back': 'the old version serves again',
  stuck: 'the old version does not serve either: look at it',
  unstuck: 'goes on',
  resumed: 'is no longer undone',
  noted: 'noted'
}

/** An edge of the upgrade machine in words; null: this version knows none of that number. */
export function edgeText(edge: number): string | null {
  return Object.hasOwn(EDGES, edge) ? edges[EDGES[edge as keyof typeof EDGES]] : null
}

/** A journal as people read it: notes of other rooms are left out, they are no deeds. */
export function historyOf(
  bytes: Bytes,
  reports: readonly ShadowReport[]
): {
  readonly rows: readonly Deed[]
  readonly fault: Code | null
} {
  const { lines, fault } = decodeJournal(bytes)
  return { rows: lines.flatMap((line) => deedOf(line, reports) ?? []), fault }
}

/** The journal has one value for skipped and inconclusive; the report tells them apart. */
function shadowText(
  { op, verdicts }: Extract<JournalLine, { tag: 'edge' }>,
  reports: readonly ShadowReport[]
): string {
  if (verdicts === null) return ''
  const report = reports.find((one) => one.op === op)
  if (verdicts.shadow === 'unavailable' && !report) return ': shadow skipped or inconclusive'
  return `: shadow ${shadowOutcome(verdicts.shadow, report?.inconclusive ?? false)}`
}

function deedOf(line: JournalLine, reports: readonly ShadowReport[]): Deed | null {
  const { ts: atMs } = line
  switch (line.tag) {
    case 'edge': {
      const { release, edge, state, reason } = line
      const what = Object.hasOwn(EDGES, edge) ? EDGES[edge as keyof typeof EDGES] : `edge ${edge}`
      const shadow = what === 'checked' ? shadowText(line, reports) : ''
      const why = reason === null ? shadow : `: ${reasonText(reason)}`
      return { atMs, release, what, text: `${edgeText(edge) ?? state}${why}` }
    }
    case 'exec':
      return {
        atMs,
        release: line.release,
        what: 'start',
        text: line.boots === 1 ? 'is started' : `is started again, ${line.boots} starts by now`
      }
    case 'quarantine': {
      const { release, why, code, active } = line
      if (!active) return null
      const text = `in quarantine (${why}): ${reasonText(code)}`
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
      return { atMs, release: line.release, what: 'gc', text: 'the version before is let go' }
    case 'base':
      return {
        atMs,
        release: line.pointer?.release ?? null,
        what: 'base',
        text: 'the journal begins here, with what was so far'
      }
    case 'note':
      return null
    default:
      return unreachable(line)
  }
}
