/** Validates the updater's options, and finds the platform's conventional folder for an app's updates. */

import { homedir } from 'node:os'
import { isAbsolute, join } from 'node:path'
import { OtaError } from '../../core/base/errors.ts'
import { isBare, isPlainNode } from '../../host/system/packaged-host.ts'
import { checkOptionNames, subscribeOptionNames } from '../subscribe/option-names.ts'
import type { UpdateOptions, UpdaterOptions } from './types.ts'

const optionTypes = {
  network: 'string',
  folder: 'string',
  bundled: 'string',
  version: 'string',
  running: 'string',
  invite: 'string',
  allowDowngrade: 'boolean',
  runValidation: 'boolean',
  ignoreActivate: 'boolean',
  paused: 'boolean',
  validate: 'function',
  relaunch: 'function'
} as const

const optionNames = [
  ...subscribeOptionNames,
  ...Object.keys(optionTypes),
  'background',
  'intervalMs',
  'timeoutMs'
]

/** Throws `USAGE`. Callers in JavaScript have no type checks. */
export function checkOptions(options: UpdaterOptions | undefined): void {
  for (const name of ['network', 'folder'] as const) {
    if (!options?.[name]) throw new OtaError('USAGE', `the option "${name}" is required`)
  }
  const values: Readonly<Record<string, unknown>> = { ...options }
  checkOptionNames(values, optionNames)
  for (const [name, type] of Object.entries(optionTypes)) {
    const found = typeof values[name]
    if (found !== 'undefined' && found !== type) {
      throw new OtaError('USAGE', `the option "${name}" must be a ${type}, found ${found}`)
    }
  }
  checkDurations(values)
  const { background = true } = values
  if (background === 'detached') checkDetached(values)
  else if (typeof background !== 'boolean') {
    throw new OtaError('USAGE', 'the option "background" must be true, false or "detached"')
  }
}

export function staysOnline({ background = true }: UpdaterOptions): boolean {
  return background === true
}

export function checkUpdateOptions(options: UpdateOptions): void {
  checkOptionNames(options, ['timeoutMs', 'downloadMs'])
  checkDurations({ ...options })
}

function checkDurations(values: Readonly<Record<string, unknown>>): void {
  for (const name of ['timeoutMs', 'downloadMs', 'intervalMs']) {
    const value = values[name]
    if (value !== undefined && !(typeof value === 'number' && value > 0)) {
      const found = typeof value === 'number' ? value : typeof value
      throw new OtaError('USAGE', `the option "${name}" must be a positive number, found ${found}`)
    }
  }
}

function checkDetached(values: Readonly<Record<string, unknown>>): void {
  const hint = 'leave out "background", and call close() when the program ends'
  const local = ['validate', 'store', 'swarm'].find((name) => values[name] !== undefined)
  if (local !== undefined) {
    const message = `the option "${local}" cannot be passed to a detached process`
    throw new OtaError('USAGE', message, { hint })
  }
  // Another executable might start the app again instead of a script.
  if (!isPlainNode()) {
    const message = `background "detached" needs a plain Node.js, not ${isBare() ? 'Bare' : 'a packaged program'}`
    throw new OtaError('HOST_UNSUPPORTED', message, { hint })
  }
}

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
