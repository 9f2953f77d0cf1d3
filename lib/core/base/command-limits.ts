/** What a program can be started with. Linux refuses a string of 128 KiB, and 2 MiB in total. */
import { argumentsMax, commandTextMax } from './limits.ts'
import { KIB } from './units.ts'

/** Leaves room for the name of a variable that carries the text past a wrapper. */
const stringBytesMax = 127 * KIB

/** The bytes of UTF-8, without encoding the text. */
function byteLength(text: string): number {
  return text.length + count(text, /[^\0-\x7f]/g) + count(text, /[^\0-\u07ff\ud800-\udfff]/g)
}

function count(text: string, pattern: RegExp): number {
  return text.length - text.replaceAll(pattern, '').length
}

/** Why the text cannot be an argument, or the value of the variable `name`; null if it can. */
export function textProblem(text: string, name = ''): string | null {
  if (text.includes('\0') || name.includes('\0')) return 'has a zero byte'
  const isLong = Math.max(text.length, name.length) > commandTextMax
  return isLong || byteLength(name + text) > stringBytesMax ? 'is too long: at most 64 KiB' : null
}

/** Why no program can be started with these arguments; null if one can. */
export function argumentsProblem(argv: readonly string[]): string | null {
  if ((argv[0] ?? '') === '') return 'no program is named'
  if (argv.length > argumentsMax) return `${argv.length} arguments, at most ${argumentsMax}`
  const problem = argv.map((text) => textProblem(text)).find((found) => found !== null)
  return problem === undefined ? null : `an argument ${problem}`
}

/** The space that the variables take on their way to a program, where a shell reads them quoted. */
export function environmentBytes(env: Readonly<Record<string, string>>): number {
  const text = Object.entries(env).flat().join('=')
  return byteLength(text) + 3 * count(text, /'/g)
}

export function argumentBytes(argv: readonly string[]): number {
  return byteLength(argv.join(' '))
}
