/**
 * Starts the helper programs of this folder, each as root in a mount namespace of its own. One of them
 * starts the container.
 */
import { existsSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { EXIT } from '../../core/base/error-codes.ts'
import { isOtaError } from '../../core/base/errors.ts'
import { systemPath } from '../sandbox/jail/system-mounts.ts'
import type { Command, Environment } from '../sandbox/privileges/app-user.ts'
import { errnoOf } from '../system/system-errors.ts'
import type { ContainerJob } from './job.ts'

/** Nothing of an app's environment may affect a program that runs as root. */
export const helperEnv = { PATH: systemPath } as const

/** Its mounts vanish when it and its descendants have exited, however they end. */
export function helperArgv(
  script: 'starter' | 'layer-main' | 'check-main',
  args: readonly string[]
): readonly string[] {
  const path = fileURLToPath(new URL(`./${script}.js`, import.meta.url))
  // A package upgrade may have removed the running Node.
  const node = existsSync(process.execPath) ? process.execPath : `/proc/${process.pid}/exe`
  // Without --, Node would act on an --env-file in the app's command.
  return ['unshare', '--mount', '--propagation', 'slave', node, '--', path, ...args]
}

/** Runs the main function of a helper. An expected error becomes one line and an exit code. */
export async function runHelper(prefix: string, main: () => Promise<void> | void): Promise<void> {
  try {
    await main()
  } catch (error) {
    const errno = errnoOf(error)
    if (!(error instanceof Error) || (!isOtaError(error) && errno === null)) throw error
    process.stderr.write(`${prefix}${error.message}\n`)
    const isFull = errno === 'ENOSPC' || errno === 'EDQUOT'
    process.exit(EXIT[isOtaError(error) ? error.code : isFull ? 'NO_SPACE' : 'INTERNAL'])
  }
}

/** Carries the app's variables through the starter, whatever their names, without affecting it. */
const variablePrefix = 'OTA_CONTAINER_VARIABLE_'

/** A host command that behaves like `argv` in a new container. Call `removeContainer` after it. */
export function containerCommand(
  job: ContainerJob,
  argv: readonly string[],
  env: Environment
): Command {
  const carried = Object.entries(env).map(
    ([name, value], index) => [`${variablePrefix}${index}`, `${name}=${value}`] as const
  )
  return {
    argv: helperArgv('starter', [JSON.stringify(job), ...argv]),
    env: { ...helperEnv, ...Object.fromEntries(carried) }
  }
}

/** The variables that `containerCommand` has put into the starter's environment. */
export function appVariables(env: NodeJS.ProcessEnv): Environment {
  const lines = Object.entries(env).flatMap(([key, line = '']) =>
    key.startsWith(variablePrefix) ? [line] : []
  )
  return Object.fromEntries(
    lines.map((line) => [line.slice(0, line.indexOf('=')), line.slice(line.indexOf('=') + 1)])
  )
}
