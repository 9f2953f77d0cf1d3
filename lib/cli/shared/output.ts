import { createRequire } from 'node:module'
import { styleText } from 'node:util'
import type { createLogUpdate } from 'log-update'
import type wrapAnsi from 'wrap-ansi'
import type { Bytes } from '../../core/base/bytes.ts'
import { escapeText } from '../../core/base/format-text.ts'
import { toZ32, toShortZ32 } from '../../core/trust/z32.ts'
import type { Tone } from '../../publisher/fleet/types.ts'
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
export interface OutputStream {
  write(text: string): unknown
  /** Of a terminal. They are 0 if it does not know its size. */
  readonly columns?: number | undefined
  readonly rows?: number | undefined
  /** Of a terminal. It follows `NO_COLOR`, `FORCE_COLOR` and `TERM`. */
  hasColors?(): boolean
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
/** A log gets the progress of long work at this interval. Other phases appear in it once. */
const LOG_MS = 10_000

const colours = { good: 'green', busy: 'cyan', warn: 'yellow', bad: 'red', muted: 'dim' } as const

/** The libraries for terminals are loaded on first use, which most commands never reach. */
const require = createRequire(import.meta.url)

/**
 * A command's output. Results go to stdout, diagnostics and progress to stderr. With `--json`,
 * stdout carries only NDJSON: one `{"tag","data"}` per line, ending with `final`.
 */
export class Output {
  readonly #out: OutputStream
  readonly #err: OutputStream
  readonly options: OutputOptions
  #redraw: ReturnType<typeof createLogUpdate> | null = null
  /** When each phase was last written to a log. */
  readonly #loggedMs = new Map<string, number>()
  #shownAtMs = 0
  #phase = ''

  constructor(out: OutputStream, err: OutputStream, options: OutputOptions) {
    this.#out = out
    this.#err = err
    this.options = options
  }

  /** Prints `text`, or `{tag, data}` with `--json`. Pass null text for a JSON-only result. */
  result(tag: string, data: OutputValue, text: string | readonly string[] | null): void {
    this.print([text ?? []].flat())
    if (this.options.json) this.#out.write(`${stringify({ tag, data })}\n`)
  }

  /** Prints lines that have no counterpart with `--json`. */
  print(lines: readonly string[]): void {
    this.clear()
    if (!this.options.json) for (const line of lines) this.#out.write(`${line}\n`)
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
  progress(phase: string, text: string, isLong = false): void {
    if (!this.#showsProgress()) return
    if (this.#err.isTTY !== true) {
      const loggedMs = this.#loggedMs.get(phase)
      if (loggedMs === undefined) this.#err.write(`${phase}\n`)
      else if (isLong && Date.now() >= loggedMs + LOG_MS) this.#err.write(`${phase} ${text}\n`)
      else return
      this.#loggedMs.set(phase, Date.now())
      return
    }
    const nowMs = Date.now()
    if (nowMs - this.#shownAtMs < FRAME_MS && phase === this.#phase) return
    this.#phase = phase
    this.#shownAtMs = nowMs
    this.#draw([`${phase} ${text}`])
  }

  /** The size of the terminal that gets the results; null if they go elsewhere. */
  get terminalSize(): { readonly columns: number; readonly rows: number } | null {
    return this.#out.isTTY === true ? sizeOf(this.#out) : null
  }

  /** Whether `status` can redraw lines in place. */
  get isLive(): boolean {
    return this.#showsProgress() && this.#out.isTTY === true && this.#err.isTTY === true
  }

  /**
   * Shows a status that the next output replaces. Returns false and shows nothing unless results go
   * to a terminal; the caller then prints changes with `result`.
   */
  status(lines: readonly string[]): boolean {
    if (!this.isLive) return false
    this.#phase = ''
    this.#draw(lines)
    return true
  }

  /** Colours a part of a result, if that goes to a terminal which wants colours. */
  paint(tone: Tone, text: string): string {
    if (this.#out.hasColors?.() !== true) return text
    return styleText(colours[tone], text, { validateStream: false })
  }

  /** Erases the progress or status, if one is shown. */
  clear(): void {
    this.#phase = ''
    this.#redraw?.clear()
  }

  /** If the lines do not fit, the first ones stay. The cursor stays visible, so no exit has to restore it. */
  #draw(lines: readonly string[]): void {
    const err = this.#err
    const terminal = {
      isTTY: true,
      write: (text: string) => err.write(text),
      get columns() {
        return sizeOf(err).columns
      },
      get rows() {
        return sizeOf(err).rows
      }
    }
    const library = require('log-update') as { readonly createLogUpdate: typeof createLogUpdate }
    // Cast: the library uses only these members of a stream.
    this.#redraw ??= library.createLogUpdate(terminal as NodeJS.WriteStream, { showCursor: true })
    const rows = lines.flatMap((line) => wrapText(line, terminal.columns))
    this.#redraw(rows.slice(0, terminal.rows - 1).join('\n'))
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

function sizeOf({ columns, rows }: OutputStream): { columns: number; rows: number } {
  return { columns: columns || 80, rows: rows || 24 }
}

/** Breaks a line at spaces, and within a word that is wider than `columns`. */
export function wrapText(line: string, columns: number): readonly string[] {
  // No character takes more than two columns.
  if (2 * line.length <= columns) return [line]
  const { default: wrap } = require('wrap-ansi') as { readonly default: typeof wrapAnsi }
  // A line that fits stays as it is, also with colour codes before its indentation.
  if (!wrap(line, Math.max(1, columns), { hard: true, trim: false }).includes('\n')) return [line]
  const indent = ' '.repeat(line.length - line.trimStart().length)
  return (indent + wrap(line, Math.max(1, columns - indent.length), { hard: true })).split('\n')
}
