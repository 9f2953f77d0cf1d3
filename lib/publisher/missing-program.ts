import type { Manifest } from '../core/artifact/manifest.ts'
import type { OtaJson } from '../core/records/ota-json/types.ts'

/** Extensions that identify an argument as a script. */
const scripts = /\.(c?js|mjs|py|sh|rb|pl|php|jar|wasm)$/

/**
 * Returns the program or script in `start` that is missing from the tree. Returns null if it exists
 * or cannot be determined.
 */
export function missingProgram({ start }: Pick<OtaJson, 'start'>, tree: Manifest): string | null {
  const [program = '', ...args] = start
  const script = args.find((arg) => !arg.startsWith('-')) ?? ''
  const named = program.includes('/') ? program : scripts.test(script) ? script : ''
  const path = named.replace(/^(\.|\{tree\})\//, '')
  if (path === '' || /^\/|\.\.|[{$]/.test(path)) return null
  const isFound = tree.entries.some(
    (entry) => entry.path === path || (entry.tag === 'link' && path.startsWith(`${entry.path}/`))
  )
  return isFound ? null : path
}
