/** Reads the app's environment variables from `[app] envFile`. */
import { stat } from 'node:fs/promises'
import { dirname, resolve } from 'node:path'
import type { Bytes } from '../../core/base/bytes.ts'
import { textProblem } from '../../core/base/command-limits.ts'
import { isOtaError } from '../../core/base/errors.ts'
import { envFileVariablesMax, userFileBytesMax } from '../../core/base/limits.ts'
import { decodeUserText } from '../../core/base/user-text.ts'
import { isReservedEnv, pathPlaceholders } from '../../core/records/ota-json/commands.ts'
import { readBounded } from '../system/read-bounded.ts'

/** The characters that can precede a single `=`, whose last two bits are zero. */
const beforePadding = /[AEIMQUYcgkosw048]$/
/** Programs wrap base64 after 60 to 76 characters, of which the name may take some. */
const unfinished = /(?<![\w+/-])[\w+/-]{32,}$/
/** As in `DEBUG`, `S3_HOST`, `db_pass` and `smtpUser`. Random text rarely has these forms. */
const usualNames = [
  /^[A-Z]{4,}$|^[A-Z\d]*_[A-Z\d_]*$/,
  /^[a-z][a-z\d]*(?:_+[a-z\d]+)+$/,
  /^(?=.{4})[A-Za-z][a-z]+(?:_*[A-Z][a-z]{2,})*$/
]

/** Whether `line` continues a secret. `previous` is the unquoted value on the line above, or empty. */
function continuesSecret(line: string, previous: string): boolean {
  const [, text, padding] = /^\s*([\w+/-]+)(={0,2})\s*$/.exec(line) ?? []
  if (text === undefined) return false
  const start = unfinished.exec(previous)?.[0] ?? ''
  if (padding !== '=') return start !== '' || (padding === '==' && isMixed(text))
  const isUsualName = usualNames.some((form) => form.test(text))
  if (isUsualName || !beforePadding.test(text)) return false
  const isWhole = (length: number): boolean => (length + text.length + 1) % 4 === 0
  // A hexadecimal token or a UUID is no base64, which has letters of both cases.
  if (/[a-z]/.test(start) && /[A-Z]/.test(start) && (isWhole(start.length) || isWhole(0)))
    return true
  return text.length >= 16 && isWhole(0) && isMixed(text)
}

function isMixed(text: string): boolean {
  return /[a-z]/.test(text) && /[A-Z\d]/.test(text)
}

/** These never quote a value or a malformed line, either of which may be a secret. */
export interface LineError {
  readonly line: number | null
  readonly text: string
}

export interface EnvFile {
  readonly env: Readonly<Record<string, string>>
  readonly errors: readonly LineError[]
  /** The variables with placeholders that follow `# upswell: literal`. */
  readonly literal?: readonly string[]
  /** Values that may not be read as they were meant. `env` has them as every version has. */
  readonly ambiguities: readonly (LineError & Ambiguity)[]
  readonly isMissing?: boolean
}

interface Ambiguity {
  readonly text: string
  /** The value keeps characters that were almost certainly meant as syntax. */
  readonly isMisread?: boolean
}

export interface EnvEntry {
  readonly name: string
  readonly value: string
  /** The value as the file has it, with its quotes and comment. */
  readonly written: string
  /** Whether it has a placeholder and follows `# upswell: literal`. */
  readonly isLiteral: boolean
}

/** An assignment, a line that is left out with a warning, or the error that ends the file. */
type ScannedLine = { readonly line: number } & (
  | ({ readonly ambiguities: readonly Ambiguity[] } & (EnvEntry | { readonly isLeftOut: true }))
  | { readonly error: string }
)

/** A value, and the number of characters that it takes in the file. */
export interface QuotedValue {
  readonly value: string
  readonly length: number
  /** How programs differ on it, with the remedy. */
  readonly ambiguity?: Ambiguity | null
}

/** A comment, so that dotenv, systemd and older nodes still read the file. */
const directive = /^\s*#\s*upswell:\s*(literal|expand)\s*$/i
const portPlaceholder = /\$\{PORT(?:_[A-Z0-9_]+)?\}/
const assignment = /^\s*(?:export\s+)?([A-Za-z_]\w*)\s*=/
const quoted = /^\s*(?:'([^']*)'|"((?:[^"\\]|\\[^])*)")[^\S\n]*(#[^\n]*)?(?=\n|$)/
const escapes: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t' }

export async function readEnvFile(path: string): Promise<EnvFile> {
  try {
    return parseEnvFile(await readBounded(path, userFileBytesMax))
  } catch (error) {
    if (isOtaError(error)) return failure(null, error.message)
    if (!(error instanceof Error && 'code' in error)) throw error
    const isMissing = error.code === 'ENOENT'
    return { ...failure(null, `the file cannot be read (${String(error.code)})`), isMissing }
  }
}

/** Warns if every user may read the file. The home does not hide it once `[app] user` is set. */
export async function envFileWarnings(
  configFile: string,
  envFile: string | null
): Promise<readonly string[]> {
  if (envFile === null) return []
  const path = resolve(dirname(configFile), envFile)
  const { mode } = await stat(path)
  return (mode & 0o004) === 0 ? [] : [`app.envFile ${path} is world-readable; set its mode to 600`]
}

/**
 * Parses `NAME=value` lines. `util.parseEnv` and `dotenv` are not used because they skip malformed
 * lines and cut a password at `#`, both silently.
 */
export function parseEnvFile(bytes: Bytes): EnvFile {
  const text = decodeUserText(bytes)
  if (typeof text !== 'string') return failure(text.line, `${text.reason}; ${text.hint}`)
  const env = new Map<string, string>()
  const ambiguities: (LineError & Ambiguity)[] = []
  const literal = new Set<string>()
  for (const entry of scanEnvText(text)) {
    const { line } = entry
    const fail = (why: string): EnvFile => ({ ...failure(line, why), ambiguities })
    if ('error' in entry) return fail(entry.error)
    if ('name' in entry) {
      const { name, value, isLiteral } = entry
      if (isReservedEnv(name)) return fail(`the variable ${name} is reserved`)
      const problem = textProblem(value, name)
      if (problem !== null) return fail(`the value of ${name.slice(0, 64)} ${problem}`)
      if (isLiteral) literal.add(name)
      else literal.delete(name)
      env.set(name, value)
    }
    ambiguities.push(...entry.ambiguities.map((ambiguity) => ({ ...ambiguity, line })))
    if (env.size > envFileVariablesMax) return fail(`more than ${envFileVariablesMax} variables`)
  }
  const marked = literal.size > 0 && { literal: [...literal] }
  return { env: Object.fromEntries(env), ...marked, errors: [], ambiguities }
}

/** Reads the syntax alone. `readOther` may read a quoted value that is otherwise an error. */
export function scanEnvText(
  text: string,
  readOther: (rest: string) => QuotedValue | null = () => null
): readonly ScannedLine[] {
  const scanned: ScannedLine[] = []
  let mode: string | null = null
  let above: EnvEntry | null = null
  let line = 1
  for (let offset = 0; offset < text.length;) {
    const current = firstLine(text.slice(offset))
    const [start = '', name] = assignment.exec(current) ?? []
    let { length } = current
    let entry: EnvEntry | null = null
    mode = directive.exec(current)?.[1]?.toLowerCase() ?? mode
    if (continuesSecret(current, above?.written.trim() ?? '')) {
      const why = describeWrappedLine(above)
      if (name === undefined) return [...scanned, { line, error: `expected NAME=value: ${why}` }]
      scanned.push({
        line,
        isLeftOut: true,
        ambiguities: [{ text: `this line is left out: ${why}` }]
      })
    } else if (!/^\s*(?:[#;]|$)/.test(current)) {
      if (name === undefined) return [...scanned, { line, error: 'expected NAME=value' }]
      const rest = text.slice(offset + start.length)
      const own = parseValue(rest)
      const parsed = typeof own === 'string' ? (readOther(rest) ?? own) : own
      if (typeof parsed === 'string')
        return [...scanned, { line, error: `the value of ${name} ${parsed}` }]
      const isLiteral = mode === 'literal' && findPlaceholder(parsed.value) !== null
      entry = { name, value: parsed.value, written: rest.slice(0, parsed.length), isLiteral }
      scanned.push({ ...entry, line, ambiguities: ambiguitiesOf(name, parsed, mode) })
      length = start.length + parsed.length
    }
    above = entry
    if (text[offset + length] === '\n') length++
    line += text.slice(offset, offset + length).split('\n').length - 1
    offset += length
  }
  return scanned
}

function firstLine(text: string): string {
  const end = text.indexOf('\n')
  return end < 0 ? text : text.slice(0, end)
}

function describeWrappedLine(above: EnvEntry | null): string {
  const what = above === null ? 'part of a secret' : `the rest of the value of ${above.name}`
  return `it looks like ${what}; join the lines, or write an empty variable as NAME=""`
}

function ambiguitiesOf(name: string, parsed: QuotedValue, mode: string | null): Ambiguity[] {
  const { value, ambiguity } = parsed
  const placeholder = mode === null ? findPlaceholder(value) : null
  return [
    ...(ambiguity ? [{ ...ambiguity, text: `the value of ${name} ${ambiguity.text}` }] : []),
    ...(placeholder === null ? [] : [{ text: describePlaceholder(name, placeholder) }])
  ]
}

function findPlaceholder(value: string): string | null {
  return (value.match(pathPlaceholders) ?? portPlaceholder.exec(value))?.[0] ?? null
}

function describePlaceholder(name: string, placeholder: string): string {
  const meaning = placeholder.startsWith('$') ? "the app's port" : 'a path'
  return `the value of ${name} contains ${placeholder}, which the node replaces with ${meaning}; to keep the text, put the line "# upswell: literal" above it, and otherwise "# upswell: expand"`
}

/** Warns of an unusual name in `app.env`, and of a placeholder that does not begin a path. */
export function inlineWarning(name: string, value: string): string | null {
  if (!/^[A-Za-z_]\w*$/.test(name)) {
    return 'a shell drops this name, so only a container is sure to get the variable; use letters, digits and underscores'
  }
  const stray = [...value.matchAll(pathPlaceholders)].find(
    ({ 0: text, index }) => text !== value && value[index + text.length] !== '/'
  )
  if (stray === undefined) return null
  return `the value of ${name} contains ${stray[0]}, which the node replaces with a path; to keep the text, move it to app.envFile, below the line "# upswell: literal"`
}

/** `rest` runs to the end of the file. A string result describes a syntax error. */
function parseValue(rest: string): QuotedValue | string {
  const text = firstLine(rest)
  if (/^\s*[“”„‘’«]/.test(text)) return 'starts with a typographic quote; use " or \''
  if (!/^\s*["']/.test(text)) {
    const value = text.replace(/\s#.*/, '').trim()
    return { value, length: text.length, ambiguity: unquotedAmbiguity(text) }
  }
  const found = quoted.exec(rest)
  if (found === null) return 'has no closing quote, or text after it'
  const [all, single, double = '', comment] = found
  const value =
    single ?? double.replaceAll(/\\([nrt"\\$])/g, (_, key: string) => escapes[key] ?? key)
  const ambiguity = escapeAmbiguity(double) ?? (comment === undefined ? null : commented)
  return { value, length: all.length, ambiguity }
}

const commented = {
  text: 'is followed by a comment, which systemd adds to the value; give the comment its own line'
}
const continued =
  'continues after a backslash, which only systemd understands; write it on one line'

function unquotedAmbiguity(value: string): Ambiguity | null {
  if (/^\s*`/.test(value)) {
    const text = 'starts with a backtick, which only dotenv reads as a quote; use single quotes'
    return { text, isMisread: /^\s*`[^`]*`\s*(?:#.*)?$/.test(value) }
  }
  if (/\s#/.test(value)) {
    return {
      text: 'is followed by #, which only dotenv reads as a comment; put the value in single quotes'
    }
  }
  if (value.includes('#'))
    return { text: 'contains #, where dotenv ends it; put it in single quotes' }
  // Without a space before it, the backslash may well end a password or a Windows path.
  if (value.endsWith('\\')) return { text: continued, isMisread: /\s\\$/.test(value) }
  return value.includes('\\')
    ? { text: 'contains a backslash, which systemd removes; put it in single quotes' }
    : null
}

/** For the text between double quotes. Both programs keep a backslash before other characters. */
function escapeAmbiguity(value: string): Ambiguity | null {
  const keys = [...value.matchAll(/\\([\nnrt"\\$`])/g)].map(([, key]) => key)
  if (keys.includes('\n')) return { text: continued, isMisread: true }
  const [key] = keys
  if (key === undefined) return null
  const remedy = key === 'n' ? 'write a real line break' : 'write the plain characters'
  return {
    text: `contains \\${key}, which dotenv and systemd do not always read alike; ${remedy} between single quotes`
  }
}

function failure(line: number | null, text: string): EnvFile {
  return { env: {}, errors: [{ line, text }], ambiguities: [] }
}
