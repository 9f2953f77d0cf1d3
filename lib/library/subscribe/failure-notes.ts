/** What a program says about its failures, kept for the signers who ask. */
import { OtaError } from '../../core/base/errors.ts'
import type { FailureCause } from './subscribe-types.ts'

export interface FailureNote {
  readonly release: string
  readonly cause: FailureCause
  readonly atMs: number
  readonly message?: string | undefined
}

const notesMax = 5
const messageLengthMax = 2_048

/** An error contributes its stack. Other values are ignored, as all were by earlier versions. */
export function failureMessage(value: unknown): string | undefined {
  const text = value instanceof Error ? stackOf(value) : value
  return typeof text === 'string' && text !== '' ? text.slice(0, messageLengthMax) : undefined
}

function stackOf(error: Error): string {
  const { message, stack } = error
  if (error instanceof OtaError || typeof stack !== 'string') return message
  return stack.includes(message) ? stack : `${message}\n${stack}`
}

/** Oldest first. A repetition replaces the note before it. */
export function withNote(notes: readonly FailureNote[], note: FailureNote): readonly FailureNote[] {
  const isSame = ({ release, cause, message }: FailureNote): boolean =>
    release === note.release && cause === note.cause && message === note.message
  return [...notes.filter((other) => !isSame(other)), note].slice(-notesMax)
}
