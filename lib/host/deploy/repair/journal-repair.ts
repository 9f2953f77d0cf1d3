import { join } from 'node:path'
import { alloc, concat, equal, type Bytes } from '../../../core/base/bytes.ts'
import { isOtaError } from '../../../core/base/errors.ts'
import type { Disk, Log } from '../../../core/base/ports.ts'
import { inBackground } from '../../../core/base/resource.ts'
import { compactLines } from '../../../core/cutover/journal-replay.ts'
import type { CutoverState } from '../../../core/cutover/state.ts'
import type { JournalDraft, JournalLine } from '../../../core/records/journal-line.ts'
import {
  decodeJournal,
  encodeJournalLine,
  hasNewerLine,
  intactLines
} from '../../../core/records/journal.ts'
import { noteLines } from '../home/journal-file.ts'
import { damagedPath } from './set-aside.ts'

/** The note that has the operator's hold, pin, skips and labels. */
const overridesKey = 'words'
const lineFeed = 10

/**
 * Rebuilds a damaged or lost journal from its intact lines. What forbids an install cannot be
 * learned from peers again, so `journal.holds` keeps a second copy of it.
 */
export class JournalRepair {
  readonly #disk: Disk
  readonly #log: Log
  readonly #home: string
  readonly #copyPath: string
  #saved: Bytes | null = null

  constructor(disk: Disk, log: Log, home: string) {
    this.#disk = disk
    this.#log = log
    this.#home = home
    this.#copyPath = join(home, 'journal.holds')
  }

  /** Call it before opening the journal. If the disk refuses, the journal stays as it is. */
  async run(): Promise<void> {
    const disk = this.#disk
    const path = join(this.#home, 'journal')
    const bytes = (await disk.read(path)) ?? alloc(0)
    const { fault, torn, goodBytes } = decodeJournal(bytes)
    if ((fault === null && !torn && goodBytes > 0) || hasNewerLine(bytes)) return
    const copy = intactLines((await disk.read(this.#copyPath)) ?? alloc(0))
    // Part of one last line is what a power cut leaves.
    const isDamaged = bytes.includes(lineFeed, goodBytes)
    if (!isDamaged && copy.length === 0) return
    const intact = intactLines(bytes)
    const ts = intact.at(-1)?.ts ?? 0
    const lines = [...intact, ...copy.map((line) => ({ ...line, ts }))]
    try {
      if (isDamaged) await disk.writeDurable(await damagedPath(disk, this.#home, path), bytes)
      await disk.writeDurable(path, concat(lines.map(renumber)))
      this.#log('file-repaired', { path, text: 'rebuilt from its intact lines and journal.holds' })
    } catch (error) {
      if (!isOtaError(error)) throw error
      this.#log('journal-not-repaired', { message: error.message })
    }
  }

  /** Updates the copy after a write to the journal. */
  async save(state: CutoverState, notes: ReadonlyMap<string, string>): Promise<void> {
    if (state.fault !== null) return
    const overrides = notes.get(overridesKey)
    const hold: JournalDraft = { tag: 'hold', on: state.held }
    const lines = [
      ...compactLines(state).filter(({ tag }) => tag === 'quarantine'),
      ...(state.held || overrides !== undefined ? [hold] : []),
      ...(overrides === undefined ? [] : noteLines(overridesKey, overrides))
    ]
    const bytes = concat(lines.map((line, index) => encodeJournalLine(line, index + 1, 0)))
    if (this.#saved !== null && equal(bytes, this.#saved)) return
    this.#saved = null
    try {
      if (lines.length === 0) await this.#disk.remove(this.#copyPath)
      else await this.#disk.writeDurable(this.#copyPath, bytes)
      this.#saved = bytes
    } catch (error) {
      if (!isOtaError(error)) throw error
      // An outdated copy could undo a later hold.
      await this.#disk.remove(this.#copyPath).catch(inBackground)
    }
  }
}

function renumber(line: JournalLine, index: number): Bytes {
  const numbered = { ...line, seq: index + 1 }
  return encodeJournalLine(numbered, numbered.seq, line.ts)
}
