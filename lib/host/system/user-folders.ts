import { homedir } from 'node:os'
import { posix, win32 } from 'node:path'

export type Environment = Readonly<Record<string, string | undefined>>

/** The user's folders for settings and for state. Empty variables count as unset. */
export function userFolders(
  env: Environment,
  platform = process.platform
): { readonly config: string; readonly state: string } {
  const isWindows = platform === 'win32'
  // Only some Windows shells set HOME, and APPDATA is copied to other machines in a domain.
  const home = env[isWindows ? 'USERPROFILE' : 'HOME'] || homedir()
  const local = isWindows ? env['LOCALAPPDATA'] || win32.join(home, 'AppData', 'Local') : null
  return {
    config: env['XDG_CONFIG_HOME'] || (local ?? posix.join(home, '.config')),
    state: env['XDG_STATE_HOME'] || (local ?? posix.join(home, '.local', 'state'))
  }
}

/** The folder of the programs that come with Windows. */
export function windowsPrograms(): string {
  return win32.join(process.env['SystemRoot'] ?? 'C:\\Windows', 'System32')
}
