import { join } from 'node:path'
import { isOtaError } from '../../base/errors.ts'
import type { Disk, Log } from '../../base/ports.ts'
import { pointerIn } from '../../cutover/fold.ts'
import type { State } from '../../cutover/state.ts'
import type { JournalDraft } from '../../records/journal-line.ts'
import { decodePointer, type Pointer } from '../../records/pointer.ts'

export interface FoundPointer {
  /** Null: nothing was ever installed here. */
  readonly found: Pointer | null | 'damaged'
  readonly fault: State['fault']
}

/** What the file `current` says; one that a newer version wrote counts as its journal tells it. */
export async function findPointer(
  disk: Disk,
  log: Log,
  home: string,
  lines: readonly JournalDraft[]
): Promise<FoundPointer> {
  const path = join(home, 'current')
  const bytes = await disk.read(path)
  if (bytes === null) return { found: null, fault: null }
  try {
    return { found: decodePointer(bytes), fault: null }
  } catch (error) {
    log('pointer-damaged', { path })
    if (isOtaError(error, 'JOURNAL_DAMAGED')) return { found: 'damaged', fault: null }
    if (!isOtaError(error, 'JOURNAL_NEWER')) throw error
    return { found: pointerIn(lines), fault: 'JOURNAL_NEWER' }
  }
}
