import { COMMON_FLAGS, splitAtTerminator } from '../shared/flag-spec.ts'
import { runMain } from '../shared/run-main.ts'
import { nodeProgram } from './program.ts'

const commandGraceMs = 60_000
/** The launcher enforces `stop.timeout` itself; this exceeds the longest one plus the drain. */
const launcherGraceMs = 3_690_000

/** Runs `ota-node` in this process. */
export async function nodeMain(): Promise<void> {
  const start = commandOfExec(process.argv.slice(2))
  if (start !== null) process.argv.splice(2 + start, 0, '--')
  const isLauncher = process.argv.includes('run')
  const graceMs = isLauncher ? launcherGraceMs : commandGraceMs
  if (process.env['SYSTEMD_EXEC_PID'] === String(process.pid) && isLauncher) {
    // A unit without SuccessExitStatus=143 would count a requested stop as a failure.
    process.once('exit', (code) => {
      if (code === 143) process.exitCode = 0
    })
  }
  await runMain(nodeProgram(), graceMs)
}

/** Where the command of `exec` begins, if no `--` marks that. The flags after it are its own. */
function commandOfExec(argv: readonly string[]): number | null {
  const flags = { ...COMMON_FLAGS, ...nodeProgram().flags }
  const { own } = splitAtTerminator(argv)
  const isValue = (index: number) => flags[own[index - 1]?.split(/^--/)[1] ?? '']?.type === 'text'
  const [name = -1, start = null] = own.flatMap((word, index) =>
    word.startsWith('-') || isValue(index) ? [] : [index]
  )
  return own[name] === 'exec' ? start : null
}
