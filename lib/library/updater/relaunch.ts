/** Ends this process, and starts the program again with the same arguments. */
import { spawn } from 'node:child_process'
import { createRequire } from 'node:module'
import { noop } from '../../core/base/noop.ts'
import { isElectron, isSingleExecutable } from '../../host/system/packaged-host.ts'
import { bestEffort } from '../../host/system/system-errors.ts'

interface Electron {
  readonly app: { relaunch(): void; quit(): void }
}

/** `cwd` is the working folder at the program's start, to which its paths may be relative. */
export function relaunch(cwd: string | null): void {
  if (cwd !== null) bestEffort(() => process.chdir(cwd))
  if (isElectron() && !process.env['ELECTRON_RUN_AS_NODE']) {
    const { app } = createRequire(process.execPath)('electron') as Electron
    app.relaunch()
    return app.quit()
  }
  // Bare has no `execArgv`.
  const { execPath, execArgv = [], argv } = process
  const args = isSingleExecutable() ? argv.slice(2) : [...execArgv, ...argv.slice(1)]
  // Added last, so that the app's own listeners have cleaned up by then.
  process.on('exit', () => {
    // The process keeps its id, so a supervisor or a shell sees no exit.
    if (process.platform !== 'win32') process.execve?.(execPath, [execPath, ...args])
    spawn(execPath, args, { detached: true, stdio: 'inherit' }).on('error', noop)
  })
  process.exit(0)
}
