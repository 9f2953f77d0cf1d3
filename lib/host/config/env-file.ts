/** Reads the app's environment variables from `[app] envFile`. */
import { stat } from 'node:fs/promises'
import { dirname, resolve } from 'node:path'
import type { Bytes } from '../../core/base/bytes.ts'
import { decodeUserText } from '../../core/base/user-text.ts'
import { KIB } from '../../core/base/units.ts'
import { isReservedEnv } from '../../core/records/ota-json/commands.ts'
import { readBounded } from '../system/read-bounded.ts'
import { isOtaError } from '../../core/base/errors.ts'
import { userFileBytesMax } from '../../core/base/limits.ts'

/** These never quote a value or a malformed line, either of which may be a secret. */
export interface LineError {
  readonly line: number | null
  readonly text: string
}

export interface EnvFile {
  readonly env: Readonly<Record<string, string>>
  readonly errors: readonly LineError[]
  /** Values that dotenv and systemd read differently. `env` has them as every version has. */
  readonly ambiguities: readonly (LineError & Ambiguity)[]
  readonly isMissing?: boolean
}

interface Ambiguity {
  readonly text: string
  /** The value keeps characters that were almost certainly meant as syntax. */
  readonly isMisread?: boolean
}

/** The launcher accepts 256 variables, including the release's 64 and its own. */
const variablesMax = 160
const valueLengthMax = 64 * KIB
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
  const lines = text.split('\n')
  const env = new Map<string, string>()
  const ambiguities: (LineError & Ambiguity)[] = []
  for (let index = 0; index < lines.length; index++) {
    const line = lines[index] ?? ''
    if (/^\s*(?:[#;]|$)/.test(line)) continue
    const fail = (why: string): EnvFile => ({ ...failure(index + 1, why), ambiguities })
    const [start = '', name] = assignment.exec(line) ?? []
    if (name === undefined) return fail('expected NAME=value')
    if (isReservedEnv(name)) return fail(`the variable ${name} is reserved`)
    const parsed = parseValue(line.slice(start.length), lines.slice(index + 1))
    if (typeof parsed === 'string') return fail(`the value of ${name} ${parsed}`)
    if (parsed.value.includes('\0') || parsed.value.length > valueLengthMax) {
      return fail(`the value of ${name} has a zero byte or exceeds 64 KiB`)
    }
    if (parsed.ambiguity !== null) {
      const why = `the value of ${name} ${parsed.ambiguity.text}`
      ambiguities.push({ ...parsed.ambiguity, line: index + 1, text: why })
    }
    env.set(name, parsed.value)
    if (env.size > variablesMax) return fail(`more than ${variablesMax} variables`)
    index += parsed.extraLines
  }
  return { env: Object.fromEntries(env), errors: [], ambiguities }
}

interface Value {
  readonly value: string
  readonly extraLines: number
  /** How dotenv and systemd differ on it, with the remedy. */
  readonly ambiguity: Ambiguity | null
}

/** A string result describes a syntax error. */
function parseValue(text: string, following: readonly string[]): Value | string {
  if (/^\s*[“”„‘’«]/.test(text)) return 'starts with a typographic quote; use " or \''
  if (!/^\s*["']/.test(text)) {
    const value = text.replace(/\s#.*/, '').trim()
    return { value, extraLines: 0, ambiguity: unquotedAmbiguity(text) }
  }
  const found = quoted.exec([text, ...following].join('\n'))
  if (found === null) return 'has no closing quote, or text after it'
  const [all, single, double = '', comment] = found
  const value =
    single ?? double.replaceAll(/\\([nrt"\\$])/g, (_, key: string) => escapes[key] ?? key)
  const ambiguity = escapeAmbiguity(double) ?? (comment === undefined ? null : commented)
  return { value, extraLines: all.split('\n').length - 1, ambiguity }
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
