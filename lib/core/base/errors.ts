/** The error class for operational failures, and helpers for inspecting thrown values. */
import { EXIT, type Code } from './error-codes.ts'

/** Machine-readable details of an error: numbers, names and ids, never sentences. */
export type Facts = Readonly<Record<string, string | number | boolean | null>>

export interface ErrorOptions {
  readonly hint?: string
  readonly facts?: Facts
  readonly cause?: unknown
}

/**
 * An operational error, caused by something outside the process such as input, a peer or a disk.
 * `message` is one lower-case sentence without a full stop that names the object, what was expected
 * and what was found. `hint` suggests a remedy. Broken invariants use `assert` instead.
 */
export class OtaError extends Error {
  override readonly name = 'OtaError'
  readonly code: Code
  readonly hint: string | null
  readonly facts: Facts

  constructor(code: Code, message: string, options: ErrorOptions = {}) {
    super(withoutSecrets(message), options.cause === undefined ? {} : { cause: options.cause })
    this.code = code
    this.hint = options.hint === undefined ? null : withoutSecrets(options.hint)
    this.facts = Object.fromEntries(
      Object.entries(options.facts ?? {}).map(([name, value]) => [
        name,
        typeof value === 'string' ? withoutSecrets(value) : value
      ])
    )
  }

  /** The exit status of a command that fails with this error. */
  get exit(): number {
    return EXIT[this.code]
  }
}

/** One long line of z-base-32, or several wrapped ones. Keys and ids have only 52 characters. */
const encodedFile = /[a-km-uw-z13-9]{60,}(?:\s+[a-km-uw-z13-9]{60,})*(?:\n[a-km-uw-z13-9]+)?/gi

/** Hides the contents of an invite or key file that were given in place of its name. */
function withoutSecrets(text: string): string {
  // oxlint-disable-next-line messages/no-matching -- It hides a secret that a user has passed.
  return text.replace(encodedFile, (found) =>
    found.length < 200 || new Set(found).size < 20 ? found : '[file contents, not shown]'
  )
}

/** Whether `error` is an `OtaError`, optionally with the given code. */
export function isOtaError(error: unknown, code?: Code): error is OtaError {
  return error instanceof OtaError && (code === undefined || error.code === code)
}

/**
 * The result of `action`, or the `OtaError` that it throws or rejects with. Other errors are thrown
 * again, including an `OtaError` whose code differs from a given `code`.
 */
export function attempt<T>(action: () => Promise<T>, code?: Code): Promise<T | OtaError>
export function attempt<T>(action: () => T, code?: Code): T | OtaError
export function attempt(action: () => unknown, code?: Code): unknown {
  return recover(action, code, (error) => error)
}

/** Like `attempt`, but with null in place of the error. */
export function orNull<T>(action: () => Promise<T>, code?: Code): Promise<T | null>
export function orNull<T>(action: () => T, code?: Code): T | null
export function orNull(action: () => unknown, code?: Code): unknown {
  return recover(action, code, () => null)
}

function recover(
  action: () => unknown,
  code: Code | undefined,
  replace: (error: OtaError) => unknown
): unknown {
  const onError = (thrown: unknown): unknown => {
    const error = firstError(thrown)
    if (!isOtaError(error, code)) throw error
    return replace(error)
  }
  try {
    const result = action()
    return result instanceof Promise ? result.catch(onError) : result
  } catch (error) {
    return onError(error)
  }
}

/**
 * If the disposal of a `using` fails while an error is being thrown, a `SuppressedError` without a code
 * replaces both. This returns the first error, which is the cause of the failure.
 */
export function firstError(error: unknown): unknown {
  return error instanceof Error && 'suppressed' in error ? firstError(error.suppressed) : error
}

/** The message of any thrown value. */
export function errorMessage(thrown: unknown): string {
  const error = firstError(thrown)
  return withoutSecrets(error instanceof Error ? error.message : String(error))
}

/** The stack trace of any thrown value, or its message if it has none. */
export function errorStack(error: unknown): string {
  return withoutSecrets((error instanceof Error ? error.stack : null) ?? errorMessage(error))
}

/** The `code` of a system, library or Upswell error; null if it has none. */
export function errorCode(thrown: unknown): string | null {
  const error = firstError(thrown)
  return error instanceof Error && 'code' in error ? String(error.code) : null
}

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
