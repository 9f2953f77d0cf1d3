/** Builds the command lines shown in hints, so that they can be pasted into a shell. */

import { shellJoin } from '../../core/base/shell.ts'
import { splitAtTerminator, type FlagTable } from './flag-spec.ts'

/** Flags that select the home. */
const homeFlagNames = ['home', 'config', 'service']

/** An id, a path or a placeholder, but no ordinary word or closing punctuation. */
const argument = String.raw` (?=[a-z]{8}\b(?! [a-z])|[\w-]*(?:[A-Z\d]|\.?\/|\.\w))[\w./][\w./:@%+=,-]*(?:\w|\.{3})`
/** Flags go after these, but before a leading placeholder, which the reader has to replace. */
const argumentsPattern = `(?:(?! [A-Z])(?:${argument})+)?`

interface HintedProgram {
  readonly name: string
  readonly commands: readonly { readonly name: string; readonly flags?: FlagTable }[]
  readonly aliases?: Readonly<Record<string, readonly string[]>>
}

interface Invocation {
  readonly argv: readonly string[]
  readonly env: Readonly<Record<string, string | undefined>>
}

/** `forOthers` names the commands in `text` that are about another person, machine or process. */
export type HintCompleter = (text: string, forOthers?: readonly string[]) => string

/**
 * Returns a function that makes the commands in a text work where it is printed: they get the home
 * and network flags of this invocation, and `npx` if it was used. `--home DIR` is a placeholder.
 * Commands that name another home stay as they are, and so do those listed in `forOthers`.
 */
export function createHintCompleter(
  program: HintedProgram,
  { argv, env }: Invocation
): HintCompleter {
  const { commands, aliases = {} } = program
  const names = [...commands.map(({ name }) => name), ...Object.keys(aliases)]
  const choices = names.toSorted((a, b) => b.length - a.length).join('|')
  const pattern = `\\b${program.name} (${choices})(?![\\w-])(?! --home (?!DIR))(?: --home DIR)?(${argumentsPattern})`
  const networkFlags = (name: string | undefined): readonly string[] => {
    const command = commands.find((one) => one.name === (aliases[name ?? '']?.[0] ?? name))
    const flags = Object.entries(command?.flags ?? {})
    return flags.flatMap(([flag, { section }]) => (section === 'Network' ? [flag] : []))
  }
  const words = ` ${withoutFlags(argv, ['--home', '--config', '--service']).join(' ')}`
  const current = new RegExp(` (${choices})(?= |$)`).exec(words)?.[1]
  const prefix = env['npm_command'] === 'exec' ? 'npx ' : ''
  return (text, forOthers = []) =>
    text.replaceAll(new RegExp(pattern, 'g'), (match: string, name: string, args: string) => {
      if (forOthers.includes(name)) return match
      const shared = networkFlags(name).filter((flag) => networkFlags(current).includes(flag))
      return `${prefix}${program.name} ${name}${args}${repeatFlags(argv, [...homeFlagNames, ...shared])}`
    })
}

/** Returns the given flags of `argv` as shell text, such as ` --home /srv/demo`, or "". */
function repeatFlags(argv: readonly string[], names: readonly string[]): string {
  const args = splitAtTerminator(argv).own
  const found = names.flatMap((name) =>
    args.flatMap((arg, index) => {
      const flag = `--${name}`
      if (arg.startsWith(`${flag}=`)) return [flag, arg.slice(flag.length + 1)]
      return arg === flag ? args.slice(index, index + 2) : []
    })
  )
  return found.length === 0 ? '' : ` ${shellJoin(found)}`
}

/** Removes the given flags and their values from `args`. */
export function withoutFlags(args: readonly string[], flags: readonly string[]): readonly string[] {
  const remaining: string[] = []
  for (let index = 0; index < args.length; index++) {
    const arg = args[index] ?? ''
    const flag = flags.find((name) => arg === name || arg.startsWith(`${name}=`))
    if (flag === undefined) remaining.push(arg)
    else if (arg === flag) index++
  }
  return remaining
}
