import type { Manifest } from '../artifact/manifest.ts'
import type { OtaJson } from '../records/ota-json/types.ts'

/** Endings by which an argument is a program, and not a word for one. */
const scripts = /\.(c?js|mjs|py|sh|rb|pl|php|jar|wasm)$/

/**
 * The file that `start` names and the tree does not have: the program itself where it is a path, or
 * the script that an interpreter is given first. Null where all is there, or nobody can tell.
 */
export function missingProgram({ start }: Pick<OtaJson, 'start'>, tree: Manifest): string | null {
  const [program = '', ...args] = start
  const script = args.find((arg) => !arg.startsWith('-')) ?? ''
  const named = program.includes('/') ? program : scripts.test(script) ? script : ''
  const path = named.replace(/^(\.|\{tree\})\//, '')
  if (path === '' || /^\/|\.\.|[{$]/.test(path)) return null
  return tree.entries.some((entry) => entry.path === path) ? null : path
}
