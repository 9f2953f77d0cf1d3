/** Flag parsing on top of `util.parseArgs`, with typed accessors and usage errors. */
import { parseArgs, type ParseArgsConfig } from 'node:util'
import { assert } from '../../core/base/assert.ts'
import { OtaError } from '../../core/base/errors.ts'
import { suggest } from '../../core/base/suggest.ts'
import { parseCount, parseDuration, parseShare } from '../../core/base/quantities.ts'
import { COMMON_FLAGS, splitAtTerminator, type FlagTable } from './flag-spec.ts'

type Values = Readonly<Record<string, unknown>>

/** The parsed flags of one invocation. Reading an undeclared flag is a programming error. */
export class Flags {
  readonly #table: FlagTable
  readonly #values: Values
  readonly #help: string

  /** `help` is the hint shown when a required flag is missing. */
  constructor(table: FlagTable, values: Values, help: string) {
    this.#table = table
    this.#values = values
    this.#help = help
  }

  has(name: string): boolean {
    return this.#value(name) !== undefined
  }

  /** Like `has`, for code that also serves commands without this flag. */
  isGiven(name: string): boolean {
    return name in this.#table && this.has(name)
  }

  text(name: string): string | null {
    const value = this.#value(name)
    return typeof value === 'string' ? value : null
  }

  /** Returns the value of a required flag, or throws `USAGE`. */
  required(name: string): string {
    const value = this.text(name)
    if (value !== null) return value
    throw new OtaError('USAGE', `--${name} is missing`, { hint: this.#help })
  }

  list(name: string): readonly string[] {
    const value = this.#value(name)
    return Array.isArray(value) ? value.filter((item) => typeof item === 'string') : []
  }

  /** The values of a repeatable flag that also takes them separated by commas. */
  commaList(name: string): readonly string[] {
    return this.list(name).flatMap((list) => list.split(','))
  }

  /** Milliseconds. */
  duration(name: string): number | null {
    const text = this.text(name)
    return text === null ? null : parseDuration(text, `--${name}`)
  }

  /** Parts per million. */
  share(name: string): number | null {
    const text = this.text(name)
    return text === null ? null : parseShare(text, `--${name}`)
  }

  count(name: string, min: number, max: number): number | null {
    const text = this.text(name)
    return text === null ? null : parseCount(text, `--${name}`, { min, max })
  }

  /** Returns one of `choices`, or null if the flag is absent. */
  choice<T extends string>(name: string, choices: readonly T[]): T | null {
    const text = this.text(name)
    if (text === null) return null
    const found = choices.find((arg) => arg === text)
    if (found !== undefined) return found
    throw new OtaError('USAGE', `--${name} must be one of ${choices.join(', ')}, got "${text}"`)
  }

  #value(name: string): unknown {
    assert(name in this.#table, `the command declares --${name}`)
    return this.#values[name]
  }
}

export interface ParsedArgs {
  readonly flags: Flags
  readonly args: readonly string[]
  /** The arguments after `--`, or null if there is no `--`. */
  readonly rest: readonly string[] | null
}

/**
 * Parses the arguments of one command. Throws `USAGE` with a suggestion for a misspelled flag, and
 * with `help` as the hint otherwise.
 */
export function parseFlags(argv: readonly string[], table: FlagTable, help: string): ParsedArgs {
  const all: FlagTable = { ...COMMON_FLAGS, ...table }
  const { own, rest } = splitAtTerminator(argv)
  try {
    const parsed = parseArgs({
      args: attachDashedValues(own, all),
      options: toParseOptions(all),
      strict: true,
      allowPositionals: true
    })
    rejectRepeats(own, all)
    return { flags: new Flags(all, parsed.values, help), args: parsed.positionals, rest }
  } catch (cause) {
    throw toUsageError(cause, own, all, help)
  }
}

/** `parseArgs` takes text such as "- fixes a crash" for a flag unless it follows an equals sign. */
function attachDashedValues(argv: readonly string[], table: FlagTable): string[] {
  const args: string[] = []
  for (const arg of argv) {
    const flag = args.at(-1) ?? ''
    const takesValue =
      flag.startsWith('--') && (table[flag.slice(2)]?.type ?? 'switch') !== 'switch'
    if (takesValue && /^-[^=\s]*\s/.test(arg)) args[args.length - 1] = `${flag}=${arg}`
    else args.push(arg)
  }
  return args
}

function toParseOptions(table: FlagTable): NonNullable<ParseArgsConfig['options']> {
  const options: NonNullable<ParseArgsConfig['options']> = {}
  for (const [name, spec] of Object.entries(table)) {
    options[name] = {
      type: spec.type === 'switch' ? 'boolean' : 'string',
      multiple: spec.type === 'list',
      ...(spec.short === undefined ? {} : { short: spec.short })
    }
  }
  return options
}

/** Rejects a repeated `text` flag; `parseArgs` would silently keep the last value. */
function rejectRepeats(argv: readonly string[], table: FlagTable): void {
  for (const [name, spec] of Object.entries(table)) {
    if (spec.type !== 'text') continue
    const occurrences = argv.filter((arg) => arg === `--${name}` || arg.startsWith(`--${name}=`))
    if (occurrences.length > 1)
      throw new OtaError('USAGE', `--${name} is given ${occurrences.length} times`)
  }
}

function toUsageError(
  cause: unknown,
  argv: readonly string[],
  table: FlagTable,
  help: string
): unknown {
  if (!(cause instanceof TypeError) || !('code' in cause)) return cause
  if (cause.code === 'ERR_PARSE_ARGS_UNKNOWN_OPTION') {
    // oxlint-disable-next-line messages/no-matching -- The message is Node's.
    const flag = /'(--?[^' ]*)/.exec(cause.message)?.[1] ?? argv.join(' ')
    const known = Object.keys(table).map((name) => `--${name}`)
    const suggestion = suggest(flag, known)
    const hint = suggestion === null ? help : `did you mean ${suggestion}?`
    return new OtaError('USAGE', `unknown flag ${flag}`, { hint, cause })
  }
  if (cause.code !== 'ERR_PARSE_ARGS_INVALID_OPTION_VALUE') return cause
  // oxlint-disable-next-line messages/no-matching -- The message is Node's.
  const name = /--([a-z-]+)/.exec(cause.message)?.[1] ?? ''
  const message =
    table[name]?.type === 'switch' ? `--${name} takes no value` : `--${name} needs a value`
  return new OtaError('USAGE', message, { hint: help, cause })
}
