/**
 * Decides at startup which release is installed. The pointer (the file `current`) names that release and its
 * generation, a folder of app data. A crash can leave the pointer and the journal in disagreement.
 */

import type { EdgeLine, JournalDraft } from '../records/journal-line.ts'
import type { Pointer } from '../records/current-pointer.ts'
import { edgeNumbers } from './edges/edge-numbers.ts'

/** The independent records of what is installed. Any of them can be missing or outdated. */
export interface PointerRecords {
  /** Content of `current`; null if it is missing or unreadable. */
  readonly stored: Pointer | null
  readonly lines: readonly JournalDraft[]
  /** Target of `state/live`, which is updated after `current` and so is never ahead of it. */
  readonly live: string | null
  /** Generations that were rolled back from. */
  readonly rejected: readonly string[]
}

export interface JournalPointers {
  /** The last pointer known to have been written. */
  readonly confirmed: Pointer | null
  /** A later pointer that may or may not have been written. */
  readonly proposed: Pointer | null
}

/**
 * Chooses the pointer to continue from, out of the file `current` and the journal. Returns null if
 * neither names the data that the app last used.
 */
export function choosePointer(records: PointerRecords): Pointer | null {
  const { stored, lines, live } = records
  const { confirmed, proposed } = journalPointers(lines)
  const newest = isNewer(confirmed, stored) ? confirmed : stored
  if (newest === null || !isOutdated(newest, records)) return newest
  return proposed?.gen === live ? proposed : null
}

/**
 * Finds the last pointer writes in a journal. The journal announces each write beforehand, and a
 * later line confirms the write. An announced write that was abandoned does not count.
 */
export function journalPointers(lines: readonly JournalDraft[]): JournalPointers {
  let confirmed: Pointer | null = null
  let proposal: EdgeLine | null = null
  for (const line of lines) {
    if (line.tag === 'base') {
      confirmed = line.pointer
      proposal = null
    } else if (line.tag === 'gc') confirmed = withoutPrevious(confirmed, line.release)
    else if (line.tag === 'edge') {
      if (proposal !== null && confirms(line, proposal)) confirmed = proposal.next
      proposal = line.next === null ? null : line
    }
  }
  return { confirmed, proposed: proposal?.next ?? null }
}

function confirms({ op, state, edge }: EdgeLine, proposal: EdgeLine): boolean {
  // The switch of versions after a failed rollback ends with another edge if it is abandoned.
  if (proposal.state === 'stuck') return edge === edgeNumbers.rollbackFailed
  if (proposal.state === 'cutover') {
    return op === proposal.op && (state === 'trial' || state === 'committed')
  }
  // A commit or rollback retries its write until it succeeds.
  return state !== 'committed' && state !== 'back'
}

function withoutPrevious(pointer: Pointer | null, removed: string | null): Pointer | null {
  if (pointer === null || pointer.prev?.release !== removed) return pointer
  return { ...pointer, seq: pointer.seq + 1, prev: null }
}

/** Compares `op` as well, because `seq` starts again after a reinstall. */
function isNewer(pointer: Pointer | null, than: Pointer | null): boolean {
  return pointer !== null && (than === null || (pointer.seq > than.seq && pointer.op >= than.op))
}

function isOutdated({ gen }: Pointer, { live, rejected }: PointerRecords): boolean {
  if (live === null || live === gen || rejected.includes(live)) return false
  return genNumber(live) > genNumber(gen) || rejected.includes(gen)
}

/** Generations are numbered in order of creation. */
export function genNumber(gen: string): number {
  return Number(gen.split('-')[1])
}
