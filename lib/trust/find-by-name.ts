import type { Bytes } from '../base/bytes.ts'
import { OtaError } from '../base/errors.ts'
import { escapeText } from '../cli/frame/text.ts'
import { toName } from './names.ts'

const PREFIX_LEAST = 6

/**
 * The one candidate whose z32 name begins with `text`; a prefix needs six characters. Throws
 * `USAGE` when none or several match, and names `what` (for example "release").
 */
export function findByName(text: string, candidates: readonly Bytes[], what: string): Bytes {
  const names = new Map(candidates.map((bytes) => [toName(bytes), bytes] as const))
  const exact = names.get(text)
  if (exact !== undefined) return exact
  if (text.length < PREFIX_LEAST) {
    throw new OtaError('USAGE', `"${text}" is too short for the id of a ${what}`, {
      hint: `give at least ${PREFIX_LEAST} characters`
    })
  }
  const matches = [...names].filter(([name]) => name.startsWith(text))
  const first = matches[0]
  if (first === undefined) throw new OtaError('USAGE', `no ${what} "${escapeText(text)}" is known`)
  if (matches.length > 1) {
    throw new OtaError('USAGE', `"${text}" names ${matches.length} of a ${what}`, {
      hint: 'give more characters of the id'
    })
  }
  return first[1]
}
