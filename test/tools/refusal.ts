import type { Code } from '../../lib/base/codes.ts'
import { isOtaError } from '../../lib/base/errors.ts'

/** The code with which something is refused, or null where it is not; other failures are thrown. */
export function refusalOf(run: () => unknown): Code | null {
  try {
    run()
    return null
  } catch (error) {
    return coded(error)
  }
}

/** The same of a deed that takes its time. */
export async function codeOf(deed: Promise<unknown>): Promise<Code | null> {
  try {
    await deed
    return null
  } catch (error) {
    return coded(error)
  }
}

function coded(error: unknown): Code {
  if (isOtaError(error)) return error.code
  throw error
}
