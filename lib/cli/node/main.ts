import { runMain } from '../shared/run-main.ts'
import { nodeProgram } from './program.ts'

const commandGraceMs = 60_000
/** The launcher enforces `stop.timeout` itself; this exceeds the longest one plus the drain. */
const launcherGraceMs = 3_690_000

/** Runs `ota-node` in this process. */
export async function nodeMain(): Promise<void> {
  const isLauncher = process.argv.includes('run')
  const graceMs = isLauncher ? launcherGraceMs : commandGraceMs
  if (process.env['SYSTEMD_EXEC_PID'] === String(process.pid) && isLauncher) {
    // A unit without SuccessExitStatus=143 would count a requested stop as a failure.
    process.once('exit', (code) => {
      if (code === 143) process.exitCode = 0
    })
  }
  await runMain(nodeProgram(), { graceMs })
}
