/** Runs `ota-node` commands in the test process. */
import { runProgram } from '../../../lib/cli/shared/program.ts'
import { nodeProgram } from '../../../lib/cli/node/program.ts'
import type { ServiceSource } from '../../../lib/cli/node/select-service.ts'
import { noop } from '../../../lib/core/base/noop.ts'

export interface Line {
  readonly tag: string
  readonly code?: string | null
  readonly exit?: number
  readonly message?: string
  readonly hint?: string | null
  readonly data: Readonly<Record<string, unknown>>
}

/** The result of one command. */
export interface NodeCliResult {
  readonly exit: number
  readonly stdout: string
  readonly stderr: string
  /** The lines of stdout as JSON, for `--json`. */
  readonly lines: readonly Line[]
  readonly final: Line | undefined
}

/** Runs a command with `env` as its entire environment, on a machine with these services. */
export async function runNodeCli(
  argv: readonly string[],
  env: Readonly<Record<string, string>> = {
    XDG_STATE_HOME: '/nowhere',
    XDG_CONFIG_HOME: '/nowhere'
  },
  services: ServiceSource = async () => await Promise.resolve([])
): Promise<NodeCliResult> {
  const stdout: string[] = []
  const stderr: string[] = []
  const exit = await runProgram(nodeProgram(process.platform, services), {
    argv,
    env,
    stdin: { on: noop, off: noop, resume: noop, pause: noop },
    stdout: { write: (text: string) => stdout.push(text) },
    stderr: { write: (text: string) => stderr.push(text) },
    signal: new AbortController().signal
  })
  const text = stdout.join('')
  const isJson = argv.includes('--json')
  const lines = isJson
    ? text
        .trim()
        .split('\n')
        .map((line) => JSON.parse(line) as Line)
    : []
  return { exit, stdout: text, stderr: stderr.join(''), lines, final: lines.at(-1) }
}
