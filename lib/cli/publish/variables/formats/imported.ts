/** What the reader of a file format yields. No message quotes a value or a malformed line. */
import type { LineError } from '../../../../host/config/env-file.ts'

export interface ImportedVariable {
  readonly name: string
  readonly value: string
  readonly line: number | null
  /** Whether the node fills in placeholders such as `{state}`. */
  readonly expands?: boolean
}

export interface Imported {
  readonly variables: readonly ImportedVariable[]
  readonly warnings: readonly LineError[]
  readonly error?: LineError
}

export function refusal(line: number | null, text: string): Imported {
  return { variables: [], warnings: [], error: { line, text } }
}

/** The remedy for a value that an export does not write exactly. */
export const useJson = 'a JSON export has no such doubt'
