/** Runs the programs of this folder, each as root in a mount namespace of its own. */
import { existsSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { EXIT } from '../../core/base/error-codes.ts'
import { isOtaError } from '../../core/base/errors.ts'
import { systemPath } from '../sandbox/jail/system-mounts.ts'
import { errnoOf } from '../system/system-errors.ts'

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
