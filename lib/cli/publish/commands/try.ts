import { OtaError } from '../../../core/base/errors.ts'
import { pluralize } from '../../../core/base/format-text.ts'
import { SECOND } from '../../../core/base/units.ts'
import type { OtaJson } from '../../../core/records/ota-json/types.ts'
import { isReservedEnv } from '../../../core/records/ota-json/commands.ts'
import { detailLines, printable } from '../../../daemon/status/failure-details.ts'
import type { TriedCheck } from '../../../publisher/operations/try-checks.ts'
import { tryRelease } from '../../../publisher/operations/try-release.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { noteExcluded, warnOfSecrets } from '../output/pack.ts'

const defaultPatienceMs = 15 * SECOND
const portMax = 65_535
const checkWidth = 'verify.peer.address'.length

/** `try`: starts a folder's app as a node would, and shows the result of each check. */
export async function tryFolder(context: CommandContext): Promise<CommandResult> {
  const { out, args, flags } = context
  if (process.platform === 'win32')
    throw new OtaError(
      'HOST_UNSUPPORTED',
      'nodes do not run on Windows, so an app cannot be tried here'
    )
  const results: TriedCheck[] = []
  let skipped: readonly string[] = []
  await tryRelease(context, {
    input: args[0] ?? '',
    exclude: flags.list('exclude'),
    env: readVariables(context),
    listen: Object.fromEntries(flags.list('listen').map(readListen)),
    patienceMs: context.timeoutMs ?? defaultPatienceMs,
    onScanned({ otaJson, excluded, secrets }) {
      noteExcluded(out, excluded)
      warnOfSecrets(out, secrets)
      skipped = notRun(otaJson)
      if (skipped.length > 0) out.note(`not run: ${skipped.join(', ')}`)
    },
    onResult(result) {
      results.push(result)
      out.result('check', checkData(result), checkLines(result))
    },
    onOutput: (line) => out.detail(`| ${printable(line)}`)
  })
  context.signal.throwIfAborted()
  if (context.dryRun) return { message: 'would start the app' }
  const data = { checks: results.map(checkData), skipped }
  const mistakes = results.filter(({ ok }) => !ok).map(({ check }) => check)
  if (mistakes.length === 0) return out.conclude('try', data, 'no mistakes found')
  const message = `${pluralize(mistakes.length, 'mistake')}: ${mistakes.join(', ')}`
  return { code: 'FAULTS_FOUND', message, data }
}

function notRun({ release, processes = [] }: OtaJson): readonly string[] {
  return [
    ...(release === undefined ? [] : ['the release command']),
    ...processes.map(({ name }) => `process ${name}`)
  ]
}

function checkData({ check, ok, text, value, probe, output }: TriedCheck) {
  return { check, ok, text, value, probe, output }
}

function checkLines(result: TriedCheck): readonly string[] {
  const { check, ok, text } = result
  const head = `${ok ? 'ok  ' : 'FAIL'}  ${check.padEnd(checkWidth)}  ${printable(text)}`
  return [head, ...detailLines(result).map((line) => `      ${line}`)]
}

function readVariables({ flags, terminal }: CommandContext): Record<string, string> {
  const entries = flags.list('env').map((text) => {
    const [, name, given] = /^([A-Za-z_]\w*)(?:=(.*))?$/s.exec(text) ?? []
    // The text may hold a secret, so no message quotes more than its name.
    if (name === undefined) throw new OtaError('USAGE', '--env must be NAME=VALUE or NAME')
    if (isReservedEnv(name)) throw new OtaError('USAGE', `--env: ${name} is reserved`)
    const value = given ?? terminal.env[name]
    if (value === undefined) throw new OtaError('USAGE', `--env: ${name} is not set in this shell`)
    return [name, value] as const
  })
  return Object.fromEntries(entries)
}

function readListen(text: string): readonly [string, string] {
  const [, name, address, port] = /^([^=]+)=tcp:(.+:(\d{1,5}))$/.exec(text) ?? []
  if (name !== undefined && address !== undefined && Number(port) <= portMax) return [name, address]
  throw new OtaError('USAGE', `--listen must be NAME=tcp:HOST:PORT, got "${text}"`)
}
