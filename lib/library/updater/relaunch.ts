/** Ends this process, and starts the program again with the same arguments. */
import { spawn } from 'node:child_process'
import { createRequire } from 'node:module'
import { OtaError } from '../../core/base/errors.ts'
import { noop } from '../../core/base/noop.ts'
import { isBare, isElectron, isSingleExecutable } from '../../host/system/packaged-host.ts'
import { bestEffort } from '../../host/system/system-errors.ts'

interface Electron {
  readonly app: { relaunch(): void; quit(): void }
}

const detached = { detached: true, stdio: 'inherit' } as const
/** Starts its arguments in the background, with the shell's own input. */
const backgroundScript = 'exec 3<&0; "$0" "$@" <&3 3<&- &'

/** `cwd` is the working folder at the program's start, to which its paths may be relative. */
export async function relaunch(cwd: string | null): Promise<void> {
  if (cwd !== null) bestEffort(() => process.chdir(cwd))
  if (isElectron() && !process.env['ELECTRON_RUN_AS_NODE']) {
    const { app } = createRequire(process.execPath)('electron') as Electron
    app.relaunch()
    return app.quit()
  }
  const { execPath, execArgv, argv } = process
  const args = isSingleExecutable() ? argv.slice(2) : [...execArgv, ...argv.slice(1)]
  if (isBare()) await startOrphan([execPath, ...args])
  else {
    // Added last, so that the app's own listeners have cleaned up by then.
    process.on('exit', () => {
      // The process keeps its id, so a supervisor or a shell sees no exit.
      if (process.platform !== 'win32') process.execve?.(execPath, [execPath, ...args])
      spawn(execPath, args, detached).on('error', noop)
    })
  }
  process.exit(0)
}

/** Bare ends its children when it exits, even detached ones. */
async function startOrphan(command: readonly string[]): Promise<void> {
  if (process.platform === 'win32')
    throw new OtaError(
      'HOST_UNSUPPORTED',
      'on Windows, Bare needs the option "relaunch" to restart'
    )
  await new Promise((resolve, reject) => {
    const shell = spawn('sh', ['-c', backgroundScript, ...command], detached)
    shell.on('error', reject).on('exit', resolve)
  })
}
