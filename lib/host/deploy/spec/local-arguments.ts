/** Adds the operator's `[app] args` to a start command. */
import { basename, resolve } from 'node:path'
import { orNull } from '../../../core/base/errors.ts'
import type { Disk } from '../../../core/base/ports.ts'
import { KIB } from '../../../core/base/units.ts'
import { toText } from '../../../core/base/bytes.ts'
import type { RunSpec } from './runspec-format.ts'

const shell = /^(?:ba|da|a|k|z)?sh$/
const shellScriptHead = /^#!.*[/ ](?:ba|da|a|k|z)?sh\b/
const readsArguments = /\$\{?[@*1-9]/
const scriptBytesMax = 256 * KIB

/** The command with `args` at its end. */
export function withArguments(argv: readonly string[], args: readonly string[]): readonly string[] {
  if (args.length === 0 || argv.length === 0) return argv
  const [program = '', subcommand = ''] = argv
  // A shell takes the first word after an inline script as its own name, `$0`.
  if (inlineScriptIndex(argv) === argv.length - 1) return [...argv, program, ...args]
  // npm keeps the flags before `--` for itself.
  const isNpmScript = basename(program) === 'npm' && /^(?:start|run|run-script)$/.test(subcommand)
  return [...argv, ...(isNpmScript && !argv.includes('--') ? ['--'] : []), ...args]
}

/** Whether the release starts a shell script that never reads its arguments. */
export async function ignoresArguments(disk: Disk, spec: RunSpec, tree: string): Promise<boolean> {
  const { argv, args, runner } = spec
  if (args === undefined || runner !== undefined) return false
  const inline = inlineScriptIndex(argv)
  if (inline !== null) return !readsArguments.test(argv[inline] ?? '')
  const [program = ''] = argv
  const isShell = shell.test(basename(program))
  const file = isShell ? (argv[scriptIndex(argv)] ?? '') : program
  const path = resolve(tree, file.replace('{tree}', tree))
  const bytes = await orNull(() => disk.read(path, scriptBytesMax))
  if (bytes === null) return false
  const text = toText(bytes)
  return (isShell || shellScriptHead.test(text)) && !readsArguments.test(text)
}

/** The position of SCRIPT in `sh -c SCRIPT`; null for another command. */
function inlineScriptIndex(argv: readonly string[]): number | null {
  if (!shell.test(basename(argv[0] ?? ''))) return null
  const index = scriptIndex(argv)
  const isInline = argv.slice(1, Math.max(1, index)).some((word) => /^-[a-z]*c[a-z]*$/.test(word))
  return isInline ? index : null
}

/** The position of a shell's first argument that is no option, nor the value of `-o`. */
function scriptIndex(argv: readonly string[]): number {
  return argv.findIndex(
    (word, at) => at > 0 && !/^[-+]/.test(word) && !/^[-+][a-z]*[oO]$/.test(argv[at - 1] ?? '')
  )
}
