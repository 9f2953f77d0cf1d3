/** z-base-32, the text form of ids and keys. */
import z32 from 'z32'
import { plain, type Bytes } from '../base/bytes.ts'
import { OtaError } from '../base/errors.ts'
import { escapeText } from '../base/format-text.ts'

/** Encodes an id or key. 32 bytes become 52 characters. */
export function toZ32(bytes: Bytes): string {
  return z32.encode(bytes)
}

/** The first eight characters, for terminals. */
export function toShortZ32(bytes: Bytes): string {
  return toZ32(bytes).slice(0, 8)
}

/** Reads 32 bytes of z-base-32; throws `USAGE` for any other text. */
export function fromZ32(text: string): Bytes {
  let bytes: Bytes
  try {
    bytes = plain(z32.decode(text))
  } catch (cause) {
    throw new OtaError('USAGE', `"${text}" is not a z-base-32 id`, { cause })
  }
  if (bytes.byteLength !== 32 || z32.encode(bytes) !== text) {
    throw new OtaError('USAGE', `"${text}" is not an id of 32 bytes`)
  }
  return bytes
}

/**
 * Decodes z-base-32 of any length, ignoring whitespace added by pasting. Returns null for empty or
 * invalid text.
 */
export function tryDecodeZ32(text: string): Bytes | null {
  const compact = text.replaceAll(/\s/g, '')
  if (compact === '') return null
  try {
    const bytes = plain(z32.decode(compact))
    return z32.encode(bytes) === compact ? bytes : null
  } catch (error) {
    if (error instanceof Error) return null
    throw error
  }
}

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
