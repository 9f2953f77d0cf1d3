import { alloc, concat, textBytes, type Bytes } from '../../../core/base/bytes.ts'
import { isOtaError, attempt } from '../../../core/base/errors.ts'
import { journalBytesMax, journalLineBytesMax } from '../../../core/base/limits.ts'
import type { Disk } from '../../../core/base/ports.ts'
import type { JournalDraft } from '../../../core/records/journal-line.ts'
import { decodeJournal, encodeJournalLine } from '../../../core/records/journal.ts'
import type { CutoverState } from '../../../core/cutover/state.ts'

/** Deleted when the disk is full, so that a rollback can still be journaled. */
const reserveBytes = 1_048_576
const notePartLength = 2_000
/** Leaves room in a line for its other fields. */
const notePartBytes = journalLineBytesMax - 256

/** Keyed texts that other modules persist in the journal. */
export type Notes = readonly (readonly [key: string, text: string])[]

type Decoded = ReturnType<typeof decodeJournal>

/** The append-only `journal` file. Every line is fsynced before it takes effect. */
export class JournalFile {
  readonly #disk: Disk
  readonly #folder: string
  readonly #nowMs: () => number
  readonly #notes: Map<string, string>
  #seq: number
  #bytes: number
  /** The lines read when the file was opened. */
  readonly lines: readonly JournalDraft[]
  readonly fault: CutoverState['fault']
  /** The time of the last line read when the file was opened, or 0. */
  readonly lastMs: number

  private constructor(disk: Disk, folder: string, nowMs: () => number, found: Decoded) {
    this.#disk = disk
    this.#folder = folder
    this.#nowMs = nowMs
    this.lines = found.lines
    this.#seq = found.lines.at(-1)?.seq ?? 0
    this.#bytes = found.goodBytes
    this.fault = found.fault
    this.lastMs = found.lines.at(-1)?.ts ?? 0
    this.#notes = readNotes(found.lines)
  }

  /** Reads `folder/journal`, truncates a torn write and creates the reserve file if missing. */
  static async open(disk: Disk, folder: string, nowMs: () => number): Promise<JournalFile> {
    await disk.remove(`${folder}/journal.tmp`)
    const bytes = (await disk.read(`${folder}/journal`)) ?? alloc(0)
    const found = decodeJournal(bytes)
    if (found.torn) await disk.truncate(`${folder}/journal`, found.goodBytes)
    const file = new JournalFile(disk, folder, nowMs, found)
    await file.#ensureReserve()
    return file
  }

  get notes(): ReadonlyMap<string, string> {
    return this.#notes
  }

  get isLong(): boolean {
    return this.#bytes > journalBytesMax
  }

  /**
   * Durably appends lines and notes in one write. Throws `NO_SPACE` if freeing the reserve is not
   * enough.
   */
  async append(lines: readonly JournalDraft[], notes: Notes = []): Promise<void> {
    const changed = notes.filter(([key, text]) => this.#notes.get(key) !== text)
    const drafts = [...lines, ...changed.flatMap(([key, text]) => noteLines(key, text))]
    if (drafts.length === 0) return
    const bytes = this.#encode(drafts)
    const path = `${this.#folder}/journal`
    try {
      await this.#disk.append(path, bytes)
    } catch (error) {
      await this.#truncatePartialWrite(path)
      if (!isOtaError(error, 'NO_SPACE')) throw error
      await this.#disk.remove(`${this.#folder}/reserve`)
      await this.#disk.append(path, bytes)
    }
    this.#seq += drafts.length
    this.#bytes += bytes.byteLength
    for (const [key, text] of changed) this.#notes.set(key, text)
  }

  /** Persists a note unless it is unchanged. */
  async note(key: string, text: string): Promise<void> {
    await this.append([], [[key, text]])
  }

  /** Replaces the file with `drafts` and the current notes. */
  async compact(drafts: readonly JournalDraft[]): Promise<void> {
    const notes = [...this.#notes].flatMap(([key, text]) => noteLines(key, text))
    const all = [...drafts, ...notes]
    const bytes = this.#encode(all)
    await this.#disk.writeDurable(`${this.#folder}/journal`, bytes)
    this.#seq += all.length
    this.#bytes = bytes.byteLength
    await this.#ensureReserve()
  }

  #encode(drafts: readonly JournalDraft[]): Bytes {
    const nowMs = Math.max(0, Math.floor(this.#nowMs()))
    return concat(drafts.map((draft, i) => encodeJournalLine(draft, this.#seq + 1 + i, nowMs)))
  }

  async #truncatePartialWrite(path: string): Promise<void> {
    const found = await this.#disk.stat(path)
    if (found !== null && found.size > this.#bytes) await this.#disk.truncate(path, this.#bytes)
  }

  async #ensureReserve(): Promise<void> {
    const path = `${this.#folder}/reserve`
    if ((await this.#disk.stat(path)) !== null) return
    const error = await attempt(
      () => this.#disk.create(path, alloc(reserveBytes), 0o600),
      'NO_SPACE'
    )
    // A disk that is full already has no room for a reserve; the next start tries again.
    if (isOtaError(error)) await this.#disk.remove(path)
  }
}

export function noteLines(key: string, text: string): readonly JournalDraft[] {
  const texts: string[] = []
  for (let rest = text; rest !== '' || texts.length === 0;) {
    let first = rest.slice(0, notePartLength)
    // In JSON, a character takes up to six bytes.
    while (textBytes(JSON.stringify(first)) > notePartBytes)
      first = first.slice(0, first.length / 2)
    texts.push(first)
    rest = rest.slice(first.length)
  }
  return texts.map((piece, part) => ({ tag: 'note', key, part, parts: texts.length, text: piece }))
}

/** The newest complete text of each key. An incomplete set of parts is ignored. */
function readNotes(lines: readonly JournalDraft[]): Map<string, string> {
  const complete = new Map<string, string>()
  let partial = { key: '', parts: 0, next: 0, text: '' }
  for (const line of lines) {
    if (line.tag !== 'note') continue
    const { key, part, parts, text } = line
    const follows = key === partial.key && parts === partial.parts && part === partial.next
    partial =
      part === 0
        ? { key, parts, next: 1, text }
        : { key, parts, next: follows ? part + 1 : -1, text: partial.text + text }
    if (partial.next === parts) complete.set(key, partial.text)
  }
  return complete
}
