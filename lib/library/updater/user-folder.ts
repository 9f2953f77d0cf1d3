import { homedir } from 'node:os'
import { isAbsolute, join } from 'node:path'
import { OtaError } from '../../core/base/errors.ts'

/** The conventional place for an app's updates, which its user can write to on every platform. */
export function userFolder(app: string): string {
  if (typeof app !== 'string' || !/^[^\\/:.][^\\/:]*$/.test(app)) {
    throw new OtaError('USAGE', `userFolder needs the app's name, found "${app}"`)
  }
  return join(dataFolder(), app, 'updates')
}

function dataFolder(): string {
  if (process.platform === 'darwin') return join(homedir(), 'Library', 'Application Support')
  const isWindows = process.platform === 'win32'
  const chosen = process.env[isWindows ? 'LOCALAPPDATA' : 'XDG_DATA_HOME'] ?? ''
  if (isAbsolute(chosen)) return chosen
  return isWindows ? join(homedir(), 'AppData', 'Local') : join(homedir(), '.local', 'share')
}
