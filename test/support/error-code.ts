import type { Code } from '../../lib/core/base/error-codes.ts'
import { isOtaError } from '../../lib/core/base/errors.ts'

/** The code of the `OtaError` that `run` throws, or null. Other errors are rethrown. */
export function refusalOf(run: () => unknown): Code | null {
  try {
    run()
    return null
  } catch (error) {
    if (isOtaError(error)) return error.code
    throw error
  }
}

/** The code with which the work fails, or null. An error without a code is returned as text. */
export async function codeOf(work: Promise<unknown> | (() => unknown)): Promise<string | null> {
  try {
    await (typeof work === 'function' ? work() : work)
    return null
  } catch (error) {
    const code = error instanceof Error && 'code' in error ? error.code : null
    return typeof code === 'string' ? code : String(error)
  }
}
