import { OtaError, type ErrorOptions } from './errors.ts'
import type { Code } from './error-codes.ts'

/**
 * An error whose hint has commands for another person, machine or process. A terminal shows those
 * without the flags that select this home.
 */
export class DelegatingError extends OtaError {
  /** The names of those commands, such as `sign`. */
  readonly forOthers: readonly string[]

  constructor(
    code: Code,
    message: string,
    options: ErrorOptions & { forOthers: readonly string[] }
  ) {
    super(code, message, options)
    this.forOthers = options.forOthers
  }
}

/** The commands in an error's hint that are not for the user who sees it. */
export function commandsForOthers(error: OtaError): readonly string[] {
  return error instanceof DelegatingError ? error.forOthers : []
}
