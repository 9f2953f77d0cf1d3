/** Reads names and values from the command line, a prompt, a file or a pipe. No error quotes a value. */
import type { Bytes } from '../../../core/base/bytes.ts'
import { textProblem } from '../../../core/base/command-limits.ts'
import { OtaError } from '../../../core/base/errors.ts'
import { userFileBytesMax } from '../../../core/base/limits.ts'
import { decodeUserText } from '../../../core/base/user-text.ts'
import { isReservedEnv } from '../../../core/records/ota-json/commands.ts'
import { parseEnvFile } from '../../../host/config/env-file.ts'
import type { PublisherContext } from '../../../publisher/context.ts'
import type { Assignment } from '../../../publisher/variables/draft-change.ts'
import type { CommandContext } from '../../shared/program.ts'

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
    throw new OtaError('USAGE', `the value of ${name} is not text`, {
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

/** The file is read as a server reads its own environment file. */
export function parseAssignments(
  { out }: Pick<CommandContext, 'out'>,
  bytes: Bytes,
  path: string
): readonly Assignment[] {
  const { env, errors, ambiguities, literal = [] } = parseEnvFile(bytes)
  const source = path === '-' ? 'standard input' : path
  const located = ({ line, text }: (typeof errors)[number]): string =>
    `${source}${line === null ? '' : `:${line}`}: ${text}`
  const [error] = [...errors, ...ambiguities.filter(({ isMisread }) => isMisread)]
  if (error !== undefined) throw new OtaError('USAGE', located(error))
  for (const ambiguity of ambiguities) out.warn(located(ambiguity))
  if (Object.keys(env).length === 0) throw new OtaError('USAGE', `${source} sets no variable`)
  return Object.entries(env).map(([name, value]) => ({
    name: checkName(name),
    value,
    action: value.includes('{') && !literal.includes(name) ? 'expand' : 'set'
  }))
}
