import type { Code } from '../../lib/core/base/error-codes.ts'
import { isOtaError } from '../../lib/core/base/errors.ts'

/** The code of the `OtaError` that `run` throws, or null. Other errors are rethrown. */
export function refusalOf(run: () => unknown): Code | null {
  try {
    run()
    return null
  } catch (error) {
    return codeOrThrow(error)
  }
}

/** Like `refusalOf`, for a promise. */
export async function codeOf(promise: Promise<unknown>): Promise<Code | null> {
  try {
    await promise
    return null
  } catch (error) {
    return codeOrThrow(error)
  }
}

function codeOrThrow(error: unknown): Code {
  if (isOtaError(error)) return error.code
  throw error
}
