import type { Bytes } from '../base/bytes.ts'
import { OtaError } from '../base/errors.ts'
import { escapeText } from '../base/format-text.ts'
import { toZ32 } from './z32.ts'

const MIN_PREFIX_LENGTH = 6

/**
 * Finds the candidate whose z-base-32 id starts with `text` (six characters or more). Throws
 * `USAGE` unless exactly one matches. `kind`, such as "release", is used in errors.
 */
export function findByIdPrefix(text: string, candidates: readonly Bytes[], kind: string): Bytes {
  const names = new Map(candidates.map((bytes) => [toZ32(bytes), bytes] as const))
  const exact = names.get(text)
  if (exact !== undefined) return exact
  if (text.length < MIN_PREFIX_LENGTH) {
    throw new OtaError('USAGE', `"${text}" is too short for the id of a ${kind}`, {
      hint: `give at least ${MIN_PREFIX_LENGTH} characters`
    })
  }
  const matches = [...names].filter(([name]) => name.startsWith(text))
  const first = matches[0]
  if (first === undefined) throw new OtaError('USAGE', `no ${kind} "${escapeText(text)}" is known`)
  if (matches.length > 1) {
    throw new OtaError('USAGE', `${kind} id "${text}" is ambiguous: ${matches.length} matches`, {
      hint: 'give more characters of the id'
    })
  }
  return first[1]
}
