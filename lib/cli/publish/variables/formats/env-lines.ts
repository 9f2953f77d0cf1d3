/**
 * Reads `NAME=value` lines. A value that a server's environment file accepts means the same here.
 * The forms that only Dokku and Vercel write are tried for the others.
 */
import {
  scanEnvText,
  type EnvEntry,
  type LineError,
  type QuotedValue
} from '../../../../host/config/env-file.ts'
import {
  isSecretName,
  placeholderWarning,
  refusal,
  useJson,
  type Imported,
  type ImportedVariable
} from './imported.ts'

const vercelHeader = /^\s*(?:[#;].*\n\s*)*# Created by Vercel CLI/
/** Dokku's format `docker-args` has this before each assignment. */
const dockerFlag = /^\s*--env[= ]/
/** A shell word between single quotes, with `'\''` or `'"'"'` for each quote in it. */
const shellWord = /^\s*'([^']*(?:'(?:\\'|"'")'[^']*)*)'/
const shellQuote = /'(?:\\'|"'")'/g
const nextAssignment = /^[^\S\n]+(?:--env[= ])?(?=[A-Za-z_]\w*=')/
const reference = /(?<!\\)\$(?!\{PORT(?:_\w+)?\})(?:[{(]|[A-Za-z_])/

export function readEnvLines(text: string): Imported {
  const variables: ImportedVariable[] = []
  const warnings: LineError[] = []
  const isVercel = vercelHeader.test(text)
  for (const entry of scanEnvText(text.replace(dockerFlag, ''), readExportedValue)) {
    const { line } = entry
    if ('error' in entry) return refusal(line, entry.error)
    const misread = entry.ambiguities.find(({ isMisread }) => isMisread)
    if (misread !== undefined) return refusal(line, misread.text)
    warnings.push(...entry.ambiguities.map((ambiguity) => ({ line, text: ambiguity.text })))
    if (!('name' in entry)) continue
    const { name, value, isLiteral } = entry
    // Earlier versions of Vercel export a sensitive value as an empty one.
    if (isVercel && value === '' && isSecretName(name)) {
      warnings.push({ line, text: placeholderWarning(name) })
      continue
    }
    for (const doubt of doubtsOf(entry, isVercel))
      warnings.push({ line, text: `the value of ${name} ${doubt}` })
    variables.push({ name, value, line, expands: value.includes('{') && !isLiteral })
  }
  return { variables, warnings }
}

/** `text` runs from the value's start to the end of the file. */
function readExportedValue(text: string): QuotedValue | null {
  const [word, inner] = shellWord.exec(text) ?? []
  if (word !== undefined && inner !== undefined) {
    const after = text.slice(word.length)
    const gap = (nextAssignment.exec(after) ?? /^[^\S\n]*(?=\n|$)/.exec(after))?.[0]
    if (gap === undefined) return null
    return { value: inner.replaceAll(shellQuote, "'"), length: word.length + gap.length }
  }
  const [line, raw] = /^"([^\n]*)"[^\S\n]*(?=\n|$)/.exec(text) ?? []
  if (line === undefined || raw === undefined || /" [A-Za-z_]\w*="/.test(raw)) return null
  const ambiguity = {
    text: 'has quotes or a backslash that are not escaped, as Vercel writes them; it is imported up to the last quote of its line'
  }
  return { value: withLineBreaks(raw), length: line.length, ambiguity }
}

/** Vercel writes a line break as `\n`, and leaves the `\n` within a string of a JSON value as it is. */
function withLineBreaks(raw: string): string {
  const pattern = /^[[{]/.test(raw) ? /"(?:[^"\\]|\\.)*"|\\[nr]/g : /\\[nr]/g
  return raw.replaceAll(pattern, (found) => ({ '\\n': '\n', '\\r': '\r' })[found] ?? found)
}

/** Where the programs that write and read such files disagree, beyond what a server warns of. */
function doubtsOf({ written, value }: EnvEntry, isVercel: boolean): readonly string[] {
  const quote = /^\s*(["']?)/.exec(written)?.[1]
  const text = quote === '' ? value : written.replace(/(?<=["'])\s*#[^\n"']*$/, '')
  const unescaped = text.replaceAll('\\\\', '')
  const doubts = [
    quote !== "'" &&
      !isVercel &&
      reference.test(unescaped) &&
      "contains $, where Compose, Kamal and a shell insert a variable or a command's output, but Upswell does not; write the result, or put the text between single quotes",
    quote === '"' &&
      /\\[!`]/.test(unescaped) &&
      `has a backslash before ! or \`, which stays, but which Dokku and Heroku add to their exports; remove it if so; ${useJson}`,
    quote === "'" &&
      text.includes('\\\\') &&
      `has two backslashes, which both stay, but which "heroku config --shell" writes for one; ${useJson}`,
    quote === '' &&
      value !== '' &&
      /^[^#]*\s$/.test(written) &&
      'ends with a space, which is dropped, but which Docker keeps; remove it, or put the value between single quotes',
    isVercel && value === '' && 'is empty, as Vercel exports a sensitive value; set it again if so'
  ]
  return doubts.filter((doubt) => doubt !== false)
}
