import { OtaError } from '../../core/base/errors.ts'
import type { UpdateOptions, UpdaterOptions } from './types.ts'

const optionTypes = {
  network: 'string',
  folder: 'string',
  bundled: 'string',
  version: 'string',
  running: 'string',
  invite: 'string',
  background: 'boolean',
  runValidation: 'boolean',
  ignoreActivate: 'boolean',
  validate: 'function'
} as const

/** Throws `USAGE`. Callers in JavaScript have no type checks. */
export function checkOptions(options: UpdaterOptions | undefined): void {
  for (const name of ['network', 'folder'] as const) {
    if (!options?.[name]) throw new OtaError('USAGE', `the option "${name}" is required`)
  }
  const values: Readonly<Record<string, unknown>> = { ...options }
  for (const [name, type] of Object.entries(optionTypes)) {
    const found = typeof values[name]
    if (found !== 'undefined' && found !== type) {
      throw new OtaError('USAGE', `the option "${name}" must be a ${type}, found ${found}`)
    }
  }
  checkTimeouts(options ?? {})
}

export function checkTimeouts(options: UpdateOptions): void {
  for (const name of ['timeoutMs', 'downloadMs'] as const) {
    const value = options[name]
    if (value !== undefined && !(typeof value === 'number' && value > 0)) {
      throw new OtaError('USAGE', `the option "${name}" must be a positive number, found ${value}`)
    }
  }
}
