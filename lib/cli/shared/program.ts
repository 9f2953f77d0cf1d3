/** Command dispatch for both programs: finds the command, runs it and reports the result. */
import { setImmediate } from 'node:timers/promises'
import { EXIT, type Code } from '../../core/base/error-codes.ts'
import {
  commandsForOthers,
  errorMessage,
  errorStack,
  firstError,
  isOtaError,
  OtaError
} from '../../core/base/errors.ts'
import { COMMON_FLAGS, splitAtTerminator, type FlagTable } from './flag-spec.ts'
import { parseFlags, type Flags } from './flags.ts'
import type { CommandHelp } from './help.ts'
import { createHintCompleter } from './command-hints.ts'
import { Output, type OutputStream, type OutputValue } from './output.ts'
import type { InputStream } from './prompt.ts'
import { passphraseExample } from '../../core/base/shell.ts'
import { suggest } from '../../core/base/suggest.ts'

/** The process environment of a program. Tests supply their own. */
export interface Terminal {
  readonly argv: readonly string[]
  readonly env: Readonly<Record<string, string | undefined>>
  readonly stdin: InputStream
  readonly stdout: OutputStream
  readonly stderr: OutputStream
  /** Aborted with the signal's name as reason. */
  readonly signal: AbortSignal
  /** Whether another job has the terminal, so that a prompt would suspend this process. */
  readonly isInBackground?: () => Promise<boolean>
  /** Opens the terminal's keyboard, for a command whose standard input is a pipe. */
  readonly openKeyboard?: () => Promise<InputStream | null>
}

/** The arguments, output and abort signal passed to a command. */
export interface CommandContext {
  readonly terminal: Terminal
  readonly flags: Flags
  readonly args: readonly string[]
  /** The arguments after `--`, or null if there is no `--`. */
  readonly rest: readonly string[] | null
  readonly out: Output
  readonly signal: AbortSignal
  readonly yes: boolean
  readonly dryRun: boolean
  /** `--timeout` in milliseconds, or null. */
  readonly timeoutMs: number | null
  /** `--home` as typed, or null. */
  readonly home: string | null
  /** `--config` as typed, or null. */
  readonly config: string | null
  /** Asks for confirmation unless `-y` is set. Throws `USAGE` without a terminal. */
  readonly confirm: (question: string, patienceMs?: number) => Promise<boolean>
  /** Prompts for a secret. Without a terminal, throws `USAGE` and suggests `flag`. */
  readonly secret: (question: string, flag: string, patienceMs?: number) => Promise<Uint8Array>
}

/** A command's result. `data` goes into the `final` line; `code` fails without throwing. */
export interface CommandResult {
  readonly data?: OutputValue
  readonly code?: Code
  /** The exit code of another program, which this one passes on. */
  readonly exit?: number
  /** Describes the failure, or what a dry run would do. */
  readonly message?: string
  readonly hint?: string
  /** The commands in `hint` that are for another person or machine. */
  readonly forOthers?: readonly string[]
}

/** The allowed number of positional arguments, and their description for errors. */
export interface Positionals {
  readonly min: number
  readonly max: number
  readonly what: string
}

export interface Command extends CommandHelp {
  /** Defaults to none. */
  readonly args?: Positionals
  /** Whether arguments after `--` are accepted. */
  readonly rest?: boolean
  readonly run: (context: CommandContext) => Promise<CommandResult | void>
}

export interface Program {
  readonly name: string
  readonly version: string
  /** The list of commands for `help --all`. */
  readonly overview: string
  /** The daily commands, for the top-level help page. Without it, that page has all of them. */
  readonly summary?: string
  readonly commands: readonly Command[]
  /** Flags that every command of this program takes, besides the common ones. */
  readonly flags?: FlagTable
  /** Maps an alias such as `rollout status` to the arguments it expands to. */
  readonly aliases?: Readonly<Record<string, readonly string[]>>
}

/** The `version` command of a program. */
export function versionCommand(program: string, version: string): Command {
  return {
    name: 'version',
    description: 'Prints the version.',
    run: async ({ out }) => out.conclude('version', { version }, `${program} ${version}`)
  }
}

const INTERRUPTED = 130
const TERMINATED = 143
/** Used when the stream reports no width, as with a pipe. */
const DEFAULT_COLUMNS = 80
/** Longer lines are hard to read. */
const MAX_COLUMNS = 100

/** Runs one command line and returns the exit code. User errors are reported, not thrown. */
export async function runProgram(program: Program, terminal: Terminal): Promise<number> {
  const out = createOutput(program, terminal)
  try {
    const invocation = parseInvocation(program, terminal.argv)
    if (invocation.tag === 'help') {
      const page = await helpText(program, invocation.words)
      const text = `${await wrapPage(page, MAX_COLUMNS)}\n`
      out.result('usage', { text }, await wrapPage(page, terminal.stdout.columns))
      return finish(out, {})
    }
    if (invocation.tag === 'none') {
      out.note(`${await wrapPage(program.summary ?? program.overview, terminal.stderr.columns)}\n`)
      throw new OtaError('USAGE', 'no command given')
    }
    if (invocation.tag === 'version') {
      const { name, version } = program
      return finish(out, out.conclude('version', { version }, `${name} ${version}`))
    }
    const context = createContext(program, invocation, terminal, out)
    const outcome = (await invocation.command.run(context)) ?? {}
    if (terminal.signal.aborted) return reportSignal(out, terminal.signal)
    const { code, message } = outcome
    if (context.dryRun && code === undefined && message !== undefined && !out.options.json)
      out.result('dry-run', {}, message)
    return finish(out, outcome)
  } catch (error) {
    if (terminal.signal.aborted) return reportSignal(out, terminal.signal)
    return reportError(out, await withRemedy(firstError(error)))
  }
}

type Invocation =
  | { readonly tag: 'none' }
  | { readonly tag: 'help'; readonly words: readonly string[] }
  | { readonly tag: 'version' }
  | { readonly tag: 'run'; readonly command: Command; readonly words: readonly string[] }

function parseInvocation(program: Program, argv: readonly string[]): Invocation {
  const { before, words } = leadingFlags(argv, { ...COMMON_FLAGS, ...program.flags })
  const { flags } = parseFlags(before, program.flags ?? {}, `see: ${program.name} help`)
  const [first] = words
  if (flags.has('version')) return { tag: 'version' }
  if (first === 'help') return { tag: 'help', words: words.slice(1) }
  if (flags.has('help') || wantsHelp(words)) return { tag: 'help', words }
  if (first === undefined) return { tag: 'none' }
  const found = findCommand(program, words)
  return { tag: 'run', command: found.command, words: [...before, ...found.words] }
}

function wantsHelp(words: readonly string[]): boolean {
  return splitAtTerminator(words).own.some((word) => word === '--help' || word === '-h')
}

/** Splits off the common flags that precede the command name. */
function leadingFlags(argv: readonly string[], table: FlagTable) {
  const before: string[] = []
  let index = 0
  for (; index < argv.length; index++) {
    const word = argv[index] ?? ''
    if (!word.startsWith('-') || word === '-' || word === '--') break
    before.push(word)
    const spec = table[word.slice(2)]
    if (spec?.type === 'text' && index + 1 < argv.length) before.push(argv[++index] ?? '')
  }
  return { before, words: argv.slice(index) }
}

function findCommand(program: Program, input: readonly string[]) {
  const words = expandAlias(program, input)
  for (const size of [2, 1]) {
    const name = words.slice(0, size).join(' ')
    const command = program.commands.find((candidate) => candidate.name === name)
    if (command !== undefined) return { command, words: words.slice(size) }
  }
  throw unknownCommand(program, words)
}

function expandAlias(program: Program, words: readonly string[]): readonly string[] {
  for (const size of [2, 1]) {
    const to = program.aliases?.[words.slice(0, size).join(' ')]
    if (to !== undefined && words.length >= size) return [...to, ...words.slice(size)]
  }
  return words
}

function unknownCommand(program: Program, words: readonly string[]): OtaError {
  const names = [...program.commands.map((c) => c.name), ...Object.keys(program.aliases ?? {})]
  const first = words[0] ?? ''
  const group = names.filter((name) => name.startsWith(`${first} `))
  const second = words[1]
  if (group.length > 0 && (second === undefined || second.startsWith('-'))) {
    const subcommands = group.map((name) => name.slice(first.length + 1)).join(' | ')
    return new OtaError('USAGE', `${first} needs one of: ${subcommands}`)
  }
  const input = group.length > 0 ? `${first} ${second ?? ''}` : first
  const suggestion = suggest(input, [...names, ...names.map((name) => name.split(' ')[0] ?? name)])
  const hint = suggestion === null ? `see: ${program.name} help` : `did you mean "${suggestion}"?`
  return new OtaError('USAGE', `unknown command "${input}"`, { hint })
}

/** Returns the help for a command, a command group or the whole program. */
async function helpText(program: Program, words: readonly string[]): Promise<string> {
  const { commandPage, dailyPage, overviewPage } = await import('./help.ts')
  const end = words.findIndex((word) => word.startsWith('-'))
  const topic = end < 0 ? words : words.slice(0, end)
  if (topic.length === 0) {
    const summary = words.includes('--all') ? undefined : program.summary
    return summary ?? overviewPage(program.overview, program.flags)
  }
  const group = program.commands.filter((c) => c.name.startsWith(`${topic[0]} `))
  const isGroup = topic.length === 1 && group.length > 0
  const commands = isGroup ? group : [findCommand(program, topic).command]
  const page = words.includes('--all') ? commandPage : dailyPage
  return commands.map((command) => page(program.name, command)).join('\n')
}

function createContext(
  { name, flags: common }: Program,
  { command, words }: Extract<Invocation, { tag: 'run' }>,
  terminal: Terminal,
  out: Output
): CommandContext {
  const hint = `see: ${name} help ${command.name}`
  const { flags, args, rest } = parseFlags(words, { ...common, ...command.flags }, hint)
  const { min, max, what } = command.args ?? { min: 0, max: 0, what: 'nothing' }
  if (args.length < min) throw new OtaError('USAGE', `${command.name} needs ${what}`, { hint })
  if (args.length > max) {
    const extra = args.slice(max).join(' ')
    const takes = max === 0 ? 'takes no arguments' : `takes only ${what}`
    throw new OtaError('USAGE', `${command.name} ${takes}, got "${extra}"`, { hint })
  }
  if (rest !== null && command.rest !== true) {
    throw new OtaError('USAGE', `${command.name} takes no arguments after --`)
  }
  const yes = flags.has('yes')
  const { signal } = terminal
  return {
    terminal,
    flags,
    args,
    rest,
    out,
    yes,
    signal,
    dryRun: flags.has('dry-run'),
    timeoutMs: flags.duration('timeout'),
    home: flags.text('home'),
    config: flags.text('config'),
    ...createPrompts(terminal, out, yes)
  }
}

/** For a command that has read a pipe: lets it prompt on the terminal that shows its output. */
export async function withKeyboard(context: CommandContext): Promise<CommandContext> {
  const { terminal, out, yes } = context
  const isPiped = terminal.stdin.isTTY !== true && terminal.stderr.isTTY === true
  const stdin = isPiped ? await terminal.openKeyboard?.() : null
  if (!stdin) return context
  return {
    ...context,
    terminal: { ...terminal, stdin },
    ...createPrompts({ ...terminal, stdin }, out, yes)
  }
}

function createPrompts(
  terminal: Terminal,
  out: Output,
  yes: boolean
): Pick<CommandContext, 'confirm' | 'secret'> {
  const { signal } = terminal
  return {
    confirm: async (question, patienceMs) => {
      const { askConfirmation } = await import('./prompt.ts')
      out.clear()
      return (
        yes || askConfirmation(terminal.stdin, terminal.stderr, question, { signal, patienceMs })
      )
    },
    secret: async (question, flag, patienceMs) => {
      if (terminal.stdin.isTTY !== true) {
        throw new OtaError('USAGE', 'a passphrase is needed and there is no terminal', {
          hint: `pass it on a file descriptor with --${flag} N, for example: ${passphraseExample}`
        })
      }
      const { askSecret } = await import('./prompt.ts')
      out.clear()
      return askSecret(terminal.stdin, terminal.stderr, question, { signal, patienceMs })
    }
  }
}

/** Reads the output flags before parsing, so that usage errors also honour `--json`. */
function createOutput(program: Program, terminal: Terminal): Output {
  const words = splitAtTerminator(terminal.argv).own
  const has = (...names: readonly string[]): boolean => names.some((name) => words.includes(name))
  return new Output(terminal.stdout, terminal.stderr, {
    program: program.name,
    completeHints: createHintCompleter(program, terminal),
    json: has('--json'),
    long: has('--long'),
    quiet: has('-q', '--quiet'),
    verbose: has('-v', '--verbose'),
    progress: !has('--no-progress')
  })
}

async function wrapPage(text: string, columns = DEFAULT_COLUMNS): Promise<string> {
  const { wrapHelp } = await import('./help.ts')
  return wrapHelp(text, Math.min(columns, MAX_COLUMNS))
}

function finish(out: Output, outcome: CommandResult): number {
  const code = outcome.code ?? null
  const exit = code === null ? 0 : EXIT[code]
  if (outcome.exit !== undefined) return outcome.exit
  const message = outcome.message ?? (code === null ? 'done' : '')
  const { data, hint = null, forOthers } = outcome
  out.end({ ok: code === null, code, exit, message, hint, data: data ?? {} }, forOthers)
  return exit
}

function reportSignal(out: Output, signal: AbortSignal): number {
  const name = String(signal.reason)
  const exit = name === 'SIGTERM' ? TERMINATED : INTERRUPTED
  out.end({ ok: false, code: null, exit, message: name, hint: null, data: {} })
  return exit
}

/** Explains an error that the machine caused. One that has a message of its own keeps it. */
async function withRemedy(error: unknown): Promise<unknown> {
  if (isOtaError(error) && (error.hint !== null || error.cause === undefined)) return error
  // Node reports a CommonJS package that fails to load a second time, as an unhandled rejection.
  const ignoreRepeat = (reason: unknown): void => {
    if (reason !== error) throw reason
  }
  process.on('unhandledRejection', ignoreRepeat)
  const { explainHostError } = await import('../../host/system/host-errors.ts')
  await setImmediate()
  process.off('unhandledRejection', ignoreRepeat)
  const explained = explainHostError(error)
  if (explained === null || !isOtaError(error)) return explained ?? error
  if (error.code === 'INTERNAL' && explained.code !== 'INTERNAL') return explained
  const { code, message, facts, cause } = error
  return new OtaError(code, message, { hint: explained.hint ?? '', facts, cause })
}

function reportError(out: Output, error: unknown): number {
  if (isOtaError(error)) {
    const { code, exit, message, hint, facts } = error
    out.end({ ok: false, code, exit, message, hint, data: facts }, commandsForOthers(error))
    if (out.options.verbose && error.cause !== undefined) out.detail(errorStack(error.cause))
    if (out.options.verbose && code === 'INTERNAL') out.detail(errorStack(error))
    return exit
  }
  const message = errorMessage(error)
  const hint = 'this is a bug: run the command again with --verbose and report the output'
  out.detail(errorStack(error))
  out.end({ ok: false, code: 'INTERNAL', exit: EXIT.INTERNAL, message, hint, data: {} })
  return EXIT.INTERNAL
}
