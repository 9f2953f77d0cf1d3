/** Reads names and values from the command line, a prompt, a file or a pipe. No error quotes a value. */
import type { Bytes } from '../../../core/base/bytes.ts'
import { textProblem } from '../../../core/base/command-limits.ts'
import { envFileVariablesMax, userFileBytesMax } from '../../../core/base/limits.ts'
import { OtaError } from '../../../core/base/errors.ts'
import { decodeUserText } from '../../../core/base/user-text.ts'
import { isReservedEnv } from '../../../core/records/ota-json/commands.ts'
import type { LineError } from '../../../host/config/env-file.ts'
import type { PublisherContext } from '../../../publisher/context.ts'
import type { Assignment } from '../../../publisher/variables/draft-change.ts'
import type { CommandContext } from '../../shared/program.ts'
import { isColumns, isJson, readColumnExport, readJsonExport } from './formats/exports.ts'
import { readEnvLines } from './formats/env-lines.ts'
import { isPlaceholder, placeholderWarning, refusal, type Imported } from './formats/imported.ts'
import { isYaml, readYamlExport } from './formats/yaml-export.ts'

const sources = 'type it at the prompt, or give a file, or - for a pipe'

export function checkName(name: string): string {
  if (name.includes('=')) {
    throw new OtaError('USAGE', "a value on the command line would stay in the shell's history", {
      hint: `give only the name, and ${sources}`
    })
  }
  if (!/^[A-Za-z_]\w{0,127}$/.test(name))
    throw new OtaError(
      'USAGE',
      'a name has up to 128 letters, digits and underscores, and starts with no digit'
    )
  if (isReservedEnv(name)) throw new OtaError('USAGE', `the variable ${name} is reserved`)
  return name
}

/** A single line loses its line ending, which `echo` and most editors add. */
export async function readValue(
  context: CommandContext,
  publisher: PublisherContext
): Promise<Assignment> {
  const [given = '', path = context.terminal.stdin.isTTY === true ? null : '-'] = context.args
  const name = checkName(given)
  const bytes =
    path === null
      ? await context.secret(`value of ${name}: `, '')
      : await publisher.disk.read(path, userFileBytesMax)
  if (bytes === null) {
    throw new OtaError('USAGE', 'the argument after the name is not a file', {
      hint: `for the value, ${sources}`
    })
  }
  const text = decodeUserText(bytes)
  bytes.fill(0)
  if (typeof text !== 'string')
    throw new OtaError('USAGE', `the value of ${name} is not UTF-8, or has a zero byte`, {
      hint: 'encode it, for example with base64'
    })
  const value = /^[^\n]*\n$/.test(text) ? text.slice(0, -1) : text
  // A secrets manager that fails prints nothing.
  if (value === '') {
    throw new OtaError('USAGE', `the value of ${name} is empty`, {
      hint: `to remove it, run: ota-publish env unset ${name}; to set it to nothing, import the line ${name}=`
    })
  }
  const problem = textProblem(value, name)
  if (problem !== null) throw new OtaError('USAGE', `the value of ${name} ${problem}`)
  return { name, value, action: 'set' }
}

/** What 1Password, vals, Vault, the secret managers of clouds, dotenvx and SOPS resolve at a start. */
const secretReference =
  /^(?:op:\/\/|ref\+\w+:\/\/|(?:sm|berglas):\/\/|\{\{\s*(?:op|resolve):|encrypted:|ENC\[|EV\[\d+:|@Microsoft\.KeyVault\(|vault:\S+#)/

function readAnyFormat(bytes: Bytes): Imported {
  const text = decodeUserText(bytes)
  if (typeof text !== 'string') return refusal(text.line, `${text.reason}; ${text.hint}`)
  if (isJson(text)) return readJsonExport(text)
  if (isColumns(text)) return readColumnExport(text)
  return isYaml(text) ? readYamlExport(text) : readEnvLines(text)
}

/** Reads an environment file, or the export of a hosting service or a secrets manager. */
export function parseAssignments(
  { out }: { readonly out: Pick<CommandContext['out'], 'warn'> },
  bytes: Bytes,
  path: string
): readonly Assignment[] {
  const { variables, warnings, error } = readAnyFormat(bytes)
  const source = path === '-' ? 'standard input' : path
  const located = ({ line, text }: LineError): string =>
    `${source}${line === null ? '' : `:${line}`}: ${text}`
  if (error !== undefined) throw new OtaError('USAGE', located(error))
  for (const warning of warnings) out.warn(located(warning))
  const assignments = new Map<string, Assignment>()
  for (const { name, value, line, expands } of variables) {
    const warn = (text: string): void => out.warn(located({ line, text }))
    if (isReservedEnv(name)) {
      warn(`${name} is left out, because the name is reserved for the node`)
      continue
    }
    if (isPlaceholder(name, value)) {
      warn(placeholderWarning(checkName(name)))
      continue
    }
    const problem = textProblem(value, name)
    if (problem !== null)
      throw new OtaError(
        'USAGE',
        located({ line, text: `the value of ${name.slice(0, 64)} ${problem}` })
      )
    if (secretReference.test(value))
      warn(`the value of ${name} refers to a secret, and the app gets that text, not the secret`)
    if ((assignments.get(name)?.value ?? value) !== value)
      warn(`${name} has several values, of which the last is imported`)
    assignments.set(name, { name: checkName(name), value, action: expands ? 'expand' : 'set' })
  }
  if (assignments.size === 0) throw new OtaError('USAGE', `${source} sets no variable`)
  if (assignments.size > envFileVariablesMax)
    throw new OtaError('USAGE', `${source}: more than ${envFileVariablesMax} variables`)
  return [...assignments.values()]
}
