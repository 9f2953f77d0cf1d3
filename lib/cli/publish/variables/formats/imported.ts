/**
 * What the reader of a file of variables yields, and the placeholders that services export instead of a
 * secret. No message quotes a value or a malformed line, which may be a secret.
 */
import type { LineError } from '../../../../host/config/env-file.ts'

export interface ImportedVariable {
  readonly name: string
  readonly value: string
  readonly line: number | null
  /** Whether the node fills in placeholders such as `{state}`. */
  readonly expands?: boolean
}

export interface Imported {
  readonly variables: readonly ImportedVariable[]
  readonly warnings: readonly LineError[]
  readonly error?: LineError
}

export function refusal(line: number | null, text: string): Imported {
  return { variables: [], warnings: [], error: { line, text } }
}

/** The remedy for a value that an export does not write exactly. */
export const useJson = 'a JSON export has no such doubt'

const withheld = 'sensitive|redacted|restricted|hidden|masked|concealed|encrypted|filtered'
const word = `(?:${withheld}|secret|secure|sealed|removed|omitted|protected)`
const placeholders = [
  new RegExp(
    String.raw`^[[<(*_]+ ?(?:value (?:is )?)?${word}(?:[ _-](?:value|secret)|[ -]by[ -][\w -]+)? ?[\]>)*_]+$`,
    'i'
  ),
  /^(?:REDACTED|[*•●∙]{3,})$/,
  // Some leave the first or last characters readable.
  /^[\w-]{0,12}[*•●]{6,}[^\s*•●]{0,6}$/,
  // In a URL, only the password is withheld.
  new RegExp(
    String.raw`^[\w+:-]+://[^\s:/@]*:(?:[*•●]{3,}|xxxxx|REDACTED|[[<][a-z _-]+[\]>])@`,
    'i'
  )
]
/** An ordinary setting could have such a value, but no secret does. */
const secretPlaceholders = [
  new RegExp(`^(?:${withheld})(?: value)?$`, 'i'),
  /^[[<(][a-z][a-z :_-]*[\]>)]$/i,
  /^[\w-]{0,12}(?:[*•●]{4,}|\.\.\.|…)\w{0,6}$/
]
/** A setting for the text with which the app itself hides something. */
const maskSetting = /(?:^|_)(?:MASK|REDACT|CENSOR|PLACEHOLDER|REPLACEMENT|FILTER|SEPARATOR)/i

export function isSecretName(name: string): boolean {
  return /SECRET|PASSWORD|(?:PASS|TOKEN|KEY|SALT|DSN|DATABASE_URL)$/i.test(name)
}

export function isPlaceholder(name: string, value: string): boolean {
  const isMeant = maskSetting.test(name) && !isSecretName(name) && value !== '[SENSITIVE]'
  const patterns = [...placeholders, ...(isSecretName(name) ? secretPlaceholders : [])]
  return !isMeant && patterns.some((pattern) => pattern.test(value.trim()))
}

export function placeholderWarning(name: string): string {
  return `${name} is left out, because the file has only a placeholder for its value; set it with: ota-publish env set ${name}`
}
