/**
 * A second copy of the statements in force. Losing one changes decisions, and an offline node
 * cannot fetch it again: without a resume, for example, the abort that it lifted applies.
 */
import { concat, equal, fromText, toText } from '../base/bytes.ts'
import { isOtaError } from '../base/errors.ts'
import type { Disk, Log } from '../base/ports.ts'
import { SerialQueue } from '../base/queue.ts'
import { inBackground, type Closable } from '../base/resource.ts'
import { encodeStatement } from '../records/authority/statement.ts'
import type { TrustState } from '../trust/state/trust-state.ts'
import { toZ32, tryDecodeZ32 } from '../trust/z32.ts'
import type { Authority } from './authority.ts'
import { writeOrder } from './statement-store.ts'

interface BackupDeps {
  readonly disk: Disk
  readonly log: Log
  readonly authority: Pick<Authority, 'trustState' | 'intake' | 'onChange'>
}

/** Submits the copies that differ from the stored statements. They are verified like any other. */
export async function restoreStatements(
  { disk, log, authority }: BackupDeps,
  path: string
): Promise<void> {
  const before = authority.trustState
  const stored = new Set(encodeLines(before))
  try {
    const lines = toText((await disk.read(path)) ?? new Uint8Array()).split('\n')
    const copies = lines.filter((line) => line !== '' && !stored.has(line)).map(tryDecodeZ32)
    await Promise.all(copies.flatMap((bytes) => (bytes ? authority.intake(bytes, path) : [])))
  } catch (error) {
    if (!isOtaError(error)) throw error
    log('statement-backup-failed', { path, message: error.message })
  }
  if (encodeLines(authority.trustState).every((line) => stored.has(line))) return
  log('file-repaired', { path, text: 'lost statements were restored from this copy' })
}

/** Keeps the copy up to date until it is closed. */
export function backUpStatements({ disk, log, authority }: BackupDeps, path: string): Closable {
  const queue = new SerialQueue()
  let saved: TrustState | null = null
  const save = async (): Promise<void> => {
    const { trustState } = authority
    if (trustState === saved) return
    const bytes = concat(encodeLines(trustState).map((line) => fromText(`${line}\n`)))
    try {
      if (!equal(bytes, (await disk.read(path)) ?? new Uint8Array())) {
        await disk.writeDurable(path, bytes)
      }
      saved = trustState
    } catch (error) {
      if (!isOtaError(error)) throw error
      log('statement-backup-failed', { path, message: error.message })
    }
  }
  const schedule = (): void => void queue.run(save).catch(inBackground)
  const unsubscribe = authority.onChange(schedule)
  schedule()
  return {
    close: async () => {
      unsubscribe()
      await queue.idle()
    }
  }
}

/** One line for each statement, so that damage to one leaves the others readable. */
function encodeLines({ held }: TrustState): readonly string[] {
  return [...held.values()]
    .filter(({ settled }) => settled)
    .toSorted((a, b) => writeOrder(a.parsed, b.parsed))
    .map(({ parsed }) => toZ32(encodeStatement(parsed.known.statement)))
}
