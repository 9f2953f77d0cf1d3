/** Reads the app's environment variables from `[app] envFile`. */
import { stat } from 'node:fs/promises'
import { dirname, resolve } from 'node:path'
import type { Bytes } from '../base/bytes.ts'
import { decodeUserText } from '../base/user-text.ts'
import { KIB } from '../base/units.ts'
import { isReservedEnv } from '../records/ota-json/commands.ts'
import { readBounded } from '../host/system/read-bounded.ts'
import { isOtaError } from '../base/errors.ts'
import { userFileBytesMax } from '../base/limits.ts'

export interface EnvFile {
  readonly env: Readonly<Record<string, string>>
  /** These never quote a value or a malformed line, either of which may be a secret. */
  readonly errors: readonly { readonly line: number | null; readonly text: string }[]
}

/** The launcher accepts 256 variables, including the release's 64 and its own. */
const variablesMax = 160
const valueLengthMax = 64 * KIB
const assignment = /^\s*(?:export\s+)?([A-Za-z_]\w*)\s*=/
const quoted = /^\s*(?:'([^']*)'|"((?:[^"\\]|\\[^])*)")[^\S\n]*(?:#[^\n]*)?(?=\n|$)/
const escapes: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t' }

export async function readEnvFile(path: string): Promise<EnvFile> {
  try {
    return parseEnvFile(await readBounded(path, userFileBytesMax))
  } catch (error) {
    if (isOtaError(error)) return failure(null, error.message)
    if (!(error instanceof Error && 'code' in error)) throw error
    return failure(null, `the file cannot be read (${String(error.code)})`)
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
  for (let index = 0; index < lines.length; index++) {
    const line = lines[index] ?? ''
    if (/^\s*(?:[#;]|$)/.test(line)) continue
    const [start = '', name] = assignment.exec(line) ?? []
    if (name === undefined) return failure(index + 1, 'expected NAME=value')
    if (isReservedEnv(name)) return failure(index + 1, `the variable ${name} is reserved`)
    const parsed = parseValue(line.slice(start.length), lines.slice(index + 1))
    if (typeof parsed === 'string') return failure(index + 1, `the value of ${name} ${parsed}`)
    if (parsed.value.includes('\0') || parsed.value.length > valueLengthMax) {
      return failure(index + 1, `the value of ${name} has a zero byte or exceeds 64 KiB`)
    }
    env.set(name, parsed.value)
    if (env.size > variablesMax) return failure(index + 1, `more than ${variablesMax} variables`)
    index += parsed.extraLines
  }
  return { env: Object.fromEntries(env), errors: [] }
}

/** A string result describes a syntax error. */
function parseValue(
  text: string,
  following: readonly string[]
): { readonly value: string; readonly extraLines: number } | string {
  if (/^\s*[“”„‘’«]/.test(text)) return 'starts with a typographic quote; use " or \''
  if (!/^\s*["']/.test(text)) return { value: text.replace(/\s#.*/, '').trim(), extraLines: 0 }
  const found = quoted.exec([text, ...following].join('\n'))
  if (found === null) return 'has no closing quote, or text after it'
  const [all, single, double = ''] = found
  const value =
    single ?? double.replaceAll(/\\([nrt"\\$])/g, (_, key: string) => escapes[key] ?? key)
  return { value, extraLines: all.split('\n').length - 1 }
}

function failure(line: number | null, text: string): EnvFile {
  return { env: {}, errors: [{ line, text }] }
}
