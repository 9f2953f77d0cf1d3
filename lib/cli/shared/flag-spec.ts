/** Flag declarations. The parser and the help pages both read them. */

export interface FlagSpec {
  /** `text` takes a value once, `list` any number of times, `switch` none. */
  readonly type: 'text' | 'list' | 'switch'
  /** The placeholder for the value in help, such as `FILE`. */
  readonly value?: string
  readonly short?: string
  readonly help: string
  /** The heading under which help lists the flag. */
  readonly section?: string
  /** Accepted but left out of help, because it has no use with this command. */
  readonly isHidden?: boolean
}

export type FlagTable = Readonly<Record<string, FlagSpec>>

/** A flag that takes one value. */
export function option(value: string, help: string): FlagSpec {
  return { type: 'text', value, help }
}

/** A flag that takes a value and may be repeated. */
export function repeatable(value: string, help: string): FlagSpec {
  return { type: 'list', value, help }
}

/** A flag that takes no value. */
export function toggle(help: string): FlagSpec {
  return { type: 'switch', help }
}

/** The declaration of `-o, --output`. */
export function outputFlag(value: string, help: string): FlagSpec {
  return { ...option(value, help), short: 'o' }
}

export function section(title: string, flags: FlagTable): FlagTable {
  return extend(flags, { section: title })
}

export function hidden(flags: FlagTable): FlagTable {
  return extend(flags, { isHidden: true })
}

function extend(flags: FlagTable, fields: Partial<FlagSpec>): FlagTable {
  return Object.fromEntries(
    Object.entries(flags).map(([name, spec]) => [name, { ...spec, ...fields }])
  )
}

/** Separates a program's own arguments from those after `--`. `rest` is null without one. */
export function splitAtTerminator(argv: readonly string[]) {
  const end = argv.indexOf('--')
  return end < 0
    ? { own: argv, rest: null }
    : { own: argv.slice(0, end), rest: argv.slice(end + 1) }
}

/** Flags every command of both programs takes. A command may redeclare one to give its own help. */
export const COMMON_FLAGS: FlagTable = {
  home: option('DIR', 'the folder for keys and state'),
  config: option('FILE', 'the configuration file'),
  json: toggle('print JSON lines'),
  long: toggle('print details and whole ids'),
  quiet: { ...toggle('print only results and errors'), short: 'q' },
  verbose: { ...toggle('print diagnostics'), short: 'v' },
  'no-progress': toggle('do not show progress'),
  yes: { ...toggle('do not ask for confirmation'), short: 'y' },
  'dry-run': toggle('show what would be done'),
  timeout: option('D', 'how long to wait, such as 30s or 10m'),
  help: { ...toggle('print help'), short: 'h' },
  version: toggle('print the version')
}
