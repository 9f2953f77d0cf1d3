import type { Bytes } from '../../core/base/bytes.ts'
import { escapeText } from '../../core/base/format-text.ts'
import { toZ32, toShortZ32 } from '../../core/trust/z32.ts'
import type { HintCompleter } from './command-hints.ts'

/** The `data` of an NDJSON line. Bytes are written as z-base-32. */
export type OutputValue =
  | null
  | boolean
  | number
  | string
  | Bytes
  | readonly OutputValue[]
  | { readonly [key: string]: OutputValue | undefined }

/** The part of stdout or stderr that the CLI uses. */
export interface OutputStream extends Screen {
  once?(event: 'error', listener: () => void): unknown
  readonly isTTY?: boolean | undefined
}

export interface OutputOptions {
  readonly program: string
  readonly json: boolean
  readonly long: boolean
  readonly quiet: boolean
  readonly verbose: boolean
  /** False with `--no-progress`. */
  readonly progress: boolean
  /** Adds this invocation's home and network flags to the commands in a text. */
  readonly completeHints?: HintCompleter
}

/** The last line of every `--json` command. */
export interface FinalResult {
  readonly ok: boolean
  readonly code: string | null
  readonly exit: number
  readonly message: string
  readonly hint: string | null
  readonly data: OutputValue
}

const FRAME_MS = 250

/**
 * A command's output. Results go to stdout, diagnostics and progress to stderr. With `--json`,
 * stdout carries only NDJSON: one `{"tag","data"}` per line, ending with `final`.
 */
export class Output {
  readonly #out: OutputStream
  readonly #err: OutputStream
  readonly options: OutputOptions
  readonly #live: LiveLines
  readonly #loggedPhases = new Set<string>()
  #shownAtMs = 0
  #phase = ''

  constructor(out: OutputStream, err: OutputStream, options: OutputOptions) {
    this.#out = out
    this.#err = err
    this.options = options
    this.#live = new LiveLines(err)
  }

  /** Prints `text`, or `{tag, data}` with `--json`. Pass null text for a JSON-only result. */
  result(tag: string, data: OutputValue, text: string | readonly string[] | null): void {
    this.clear()
    if (this.options.json) this.#out.write(`${stringify({ tag, data })}\n`)
    else if (text !== null) for (const line of [text].flat()) this.#out.write(`${line}\n`)
  }

  /** Prints a result, and returns it as that of the command. */
  conclude(tag: string, data: OutputValue, text: string | readonly string[]) {
    this.result(tag, data, text)
    return { data }
  }

  /** Prints information to stderr, unless `--quiet` or `--json` is set. */
  note(text: string, forOthers?: readonly string[]): void {
    if (this.options.quiet || this.options.json) return
    this.clear()
    this.#err.write(`${this.completeHints(text, forOthers)}\n`)
  }

  /** Prints to stderr even with `--quiet`, and adds a `warning` line with `--json`. */
  warn(text: string, forOthers?: readonly string[]): void {
    this.clear()
    if (this.options.json) this.#out.write(`${stringify({ tag: 'warning', data: { text } })}\n`)
    this.warnOnStderr(text, forOthers)
  }

  /** For a warning that would come before a result which scripts read from the first JSON line. */
  warnOnStderr(text: string, forOthers?: readonly string[]): void {
    this.clear()
    this.#err.write(
      `${this.options.program}: warning: ${withoutControls(this.completeHints(text, forOthers))}\n`
    )
  }

  /** Details for `--verbose`. */
  detail(text: string): void {
    if (!this.options.verbose) return
    this.clear()
    this.#err.write(`${text}\n`)
  }

  /**
   * Shows progress. A terminal gets one line, redrawn at most four times a second; other streams
   * get each `phase` once.
   */
  progress(phase: string, text: string): void {
    if (!this.#showsProgress()) return
    if (this.#err.isTTY !== true) {
      if (!this.#loggedPhases.has(phase)) this.#err.write(`${phase}\n`)
      this.#loggedPhases.add(phase)
      return
    }
    const nowMs = Date.now()
    if (nowMs - this.#shownAtMs < FRAME_MS && phase === this.#phase) return
    this.#phase = phase
    this.#shownAtMs = nowMs
    this.#live.draw([`${phase} ${text}`])
  }

  /**
   * Shows a status that the next output replaces. Returns false and shows nothing unless results go
   * to a terminal; the caller then prints changes with `result`.
   */
  status(lines: readonly string[]): boolean {
    if (!this.#showsProgress() || this.#out.isTTY !== true || this.#err.isTTY !== true) return false
    this.#phase = ''
    this.#live.draw(lines)
    return true
  }

  /** Erases the progress or status, if one is shown. */
  clear(): void {
    this.#phase = ''
    this.#live.clear()
  }

  #showsProgress(): boolean {
    const { quiet, json, progress } = this.options
    return progress && !quiet && !json
  }

  /** Formats an id: eight characters, or in full with `--long`. */
  id(bytes: Bytes): string {
    return this.options.long ? toZ32(bytes) : toShortZ32(bytes)
  }

  /** Makes the commands in a result work when pasted. Notes, warnings and errors need no call. */
  completeHints(text: string, forOthers?: readonly string[]): string {
    return this.options.completeHints?.(text, forOthers) ?? text
  }

  /** Ends the command: the error and its hint on stderr, and the `final` line with `--json`. */
  end(result: FinalResult, forOthers?: readonly string[]): void {
    this.clear()
    const final = { ...result, hint: result.hint && this.completeHints(result.hint, forOthers) }
    const { program, json } = this.options
    if (final.code !== null && final.message !== '') {
      this.#err.write(`${program}: error: ${withoutControls(this.completeHints(final.message))}\n`)
      if (final.hint !== null) this.#err.write(`${program}: hint: ${withoutControls(final.hint)}\n`)
    }
    if (json) this.#out.write(`${stringify({ tag: 'final', ...final })}\n`)
  }
}

/** A message may quote an argument or a file, which must not steer the terminal. */
function withoutControls(text: string): string {
  // oxlint-disable-next-line messages/no-matching -- It only escapes characters.
  return text.replaceAll(/(?![\n\t])[\p{Cc}\p{Bidi_Control}]/gu, escapeText)
}

/** Encodes bytes up front, because `Buffer.toJSON` would run before a replacer. */
function toJsonValue(value: OutputValue | undefined): unknown {
  if (value instanceof Uint8Array) return toZ32(value)
  if (typeof value !== 'object' || value === null) return value
  if (isList(value)) return value.map(toJsonValue)
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, toJsonValue(item)]))
}

function isList(value: object): value is readonly OutputValue[] {
  return Array.isArray(value)
}

function stringify(value: { readonly [key: string]: OutputValue | undefined }): string {
  return JSON.stringify(toJsonValue(value))
}

/** The part of a terminal that `LiveLines` uses. */
interface Screen {
  write(text: string): unknown
  readonly columns?: number | undefined
  readonly rows?: number | undefined
}

const DEFAULT_COLUMNS = 80
const DEFAULT_ROWS = 24
const ERASE_LINE = '\r\u001b[K'
const CURSOR_UP = '\u001b[A'

/** The last lines of a terminal, which are redrawn in place. */
class LiveLines {
  readonly #terminal: Screen
  #rows: readonly string[] = []

  constructor(terminal: Screen) {
    this.#terminal = terminal
  }

  /** Replaces the lines. Long ones are wrapped here, so that their height is known. */
  draw(lines: readonly string[]): void {
    const width = Math.max(1, (this.#terminal.columns || DEFAULT_COLUMNS) - 1)
    const height = Math.max(1, (this.#terminal.rows || DEFAULT_ROWS) - 1)
    const rows = lines.flatMap((line) => wrap(line, width)).slice(0, height)
    if (rows.join('\n') === this.#rows.join('\n')) return
    const erase = this.#rows.map(() => ERASE_LINE).join(CURSOR_UP)
    this.#terminal.write(erase + rows.join('\n'))
    this.#rows = rows
  }

  clear(): void {
    this.draw([])
  }
}

/** Breaks at a space where possible. A character outside Latin scripts may take two columns. */
function wrap(line: string, width: number): readonly string[] {
  const rows: string[] = []
  let row = ''
  for (const char of line) {
    if (row !== '' && columnsOf(row + char) > width) {
      const cut = row.lastIndexOf(' ') + 1 || row.length
      rows.push(row.slice(0, cut).trimEnd())
      row = row.slice(cut)
    }
    row += char
  }
  return [...rows, row]
}

function columnsOf(text: string): number {
  return text.replace(/[\u1100-\u{10ffff}]/gu, '..').length
}
