/** The fuzz target interface and helpers for reporting outcomes. */
import type { Bytes } from '../../../lib/core/base/bytes.ts'
import type { Code } from '../../../lib/core/base/error-codes.ts'
import { isOtaError } from '../../../lib/core/base/errors.ts'
import type { FuzzRandom } from './random.ts'

/** The result of one run. */
export interface Outcome {
  /** Error codes; empty if the input was accepted. */
  readonly codes: readonly Code[]
  /** Alarms raised for accepted input (S22, S42). */
  readonly alarms?: readonly Code[]
  /** Whether the input was accepted. */
  readonly taken: boolean
  /** The violated invariant, if any. */
  readonly fault: string | null
}

/** The current input, recorded for failure reports. */
export interface FuzzInput {
  bytes: Bytes
  what: string
}

/** Generates one kind of mutated input and passes it to the code under test. */
export interface Target {
  readonly name: string
  /** Relative frequency. */
  readonly weight: number
  /** Throws unless valid input is accepted; otherwise rejections would prove nothing. */
  readonly sanity: () => void | Promise<void>
  readonly run: (random: FuzzRandom, offered: FuzzInput) => Outcome | Promise<Outcome>
}

export const refusedWith = (code: Code): Outcome => ({ codes: [code], taken: false, fault: null })

export const taken = (fault: string | null): Outcome => ({ codes: [], taken: true, fault })

/** Runs `read`. An `OtaError` is a rejection; an accepted value is checked with `validate`. */
export async function attempt<T>(
  read: () => T | Promise<T>,
  validate: (value: T) => string | null | Promise<string | null>
): Promise<Outcome> {
  let value: T
  try {
    value = await read()
  } catch (error) {
    if (!isOtaError(error)) throw error
    return refusedWith(error.code)
  }
  return taken(await validate(value))
}

/** Returns the encoded bytes, or null if the encoder rejects the value. */
export function tryEncode(write: () => Bytes): Bytes | null {
  try {
    return write()
  } catch (error) {
    if (isOtaError(error)) return null
    throw error
  }
}

/** Assertion for `sanity` checks. */
export function assertSanity(condition: boolean, label: string): void {
  if (!condition) throw new Error(`fuzz sanity check failed: ${label}`)
}
