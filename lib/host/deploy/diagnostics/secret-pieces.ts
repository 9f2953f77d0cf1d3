/** Decides which texts give a variable's value away, in the forms in which apps print them. */
import { pathPlaceholders } from '../../../core/records/ota-json/commands.ts'

export interface SecretPiece {
  readonly text: string
  /** A password or token, whose start or end is also hidden if the rest is missing. */
  readonly isCredential: boolean
}

/** Shorter values are too common in ordinary text, unless their name says that they are secret. */
const lengthMin = 8
export const credentialLengthMin = 4

const credentialName = /(?:pass(?:word|wd|phrase)?|pwd|secret|token|key|pin|salt|credentials?)$/i
/** A setting within JSON, a query or a connection string. */
const nestedSetting = /(?<![\w-])([\w-]+)"?\s*[:=]\s*(?:"((?:[^"\\]|\\.)+)"|([^\s"&;,]+))/g
const urlPassword = /:\/\/[^\s:/@]*:(\S+?)@(?![^\s/]*@)/g
const longWord = /[\w+=-]{16,}/g
const lineBreak = /\r?\n|\\n/
const placeholder = new RegExp(String.raw`${pathPlaceholders.source}|\$\{PORT\w*\}`)

function looksRandom(text: string): boolean {
  return /^[\w+/=-]{16,}$/.test(text) && /\d/.test(text) && /[a-z]/i.test(text)
}

/** The value, each of its lines, and the credentials within it, also as JSON and URLs spell them. */
export function secretPieces(name: string, value: string): readonly SecretPiece[] {
  const pieces = new Map<string, boolean>()
  const add = (raw: string, isNamedSecret: boolean): void => {
    const text = raw.trim()
    const isShort = text.length < lengthMin
    if (isShort && (!isNamedSecret || text.length < credentialLengthMin)) return
    if (/^(?:true|false|null|none)$/i.test(text)) return
    const isCredential = (isNamedSecret && !text.includes('://')) || looksRandom(text)
    for (const form of spellingsOf(text))
      pieces.set(form, pieces.get(form) === true || isCredential)
  }
  const isNamedSecret = credentialName.test(name) || /password|secret/i.test(name)
  add(value, isNamedSecret)
  for (const line of value.split(lineBreak).flatMap((one) => one.split(placeholder)))
    if (line.trim().length >= lengthMin) add(line, isNamedSecret)
  for (const [, password = ''] of value.matchAll(urlPassword)) {
    add(password, true)
    add(percentDecoded(password), true)
  }
  for (const [, key = '', quoted, bare] of value.matchAll(nestedSetting))
    if (credentialName.test(key)) add(quoted ?? bare ?? '', true)
  for (const [word] of value.matchAll(longWord)) if (looksRandom(word)) add(word, false)
  return Array.from(pieces, ([text, isCredential]) => ({ text, isCredential }))
}

function spellingsOf(text: string): readonly string[] {
  // A lone surrogate cannot be percent-encoded, and reaches the app as a replacement character.
  const sent = Buffer.from(text).toString()
  return [sent, JSON.stringify(sent).slice(1, -1), encodeURIComponent(sent)]
}

function percentDecoded(text: string): string {
  try {
    return decodeURIComponent(text)
  } catch {
    return text
  }
}
