/** Combines changes of variables into the values that an app gets. */
import { compareText } from '../base/bytes.ts'
import type { VariableEdit } from '../records/authority/variables.ts'

export interface Variable {
  readonly name: string
  readonly value: string
  /** Whether placeholders such as `{state}` stay as they are. */
  readonly isLiteral: boolean
}

export interface OpenedChange {
  readonly ref: string
  readonly edits: readonly VariableEdit[]
  /** In the order of the edits. Null if this node cannot decrypt them. */
  readonly values: readonly string[] | null
}

/** The result of some changes. */
export interface VariableSet {
  /** Their references, oldest first. */
  readonly changes: readonly string[]
  /** Sorted by name. */
  readonly variables: readonly Variable[]
}

export const noVariables: VariableSet = { changes: [], variables: [] }

/** Applies changes in their order. Null if a value that remains cannot be decrypted. */
export function applyChanges(changes: readonly OpenedChange[]): VariableSet | null {
  const byName = new Map<string, Variable | null>()
  for (const { edits, values } of changes) {
    for (const [index, { name, action }] of edits.entries()) {
      const value = values?.[index]
      if (action === 'unset') byName.delete(name)
      else
        byName.set(name, value === undefined ? null : { name, value, isLiteral: action === 'set' })
    }
  }
  const variables = [...byName.values()].filter((variable) => variable !== null)
  if (variables.length < byName.size) return null
  return {
    changes: changes.map(({ ref }) => ref),
    variables: variables.toSorted((a, b) => compareText(a.name, b.name))
  }
}

export function haveSameValues(a: readonly Variable[], b: readonly Variable[]): boolean {
  return (
    a.length === b.length &&
    a.every(({ name, value, isLiteral }, i) => {
      const other = b[i]
      return other?.name === name && other.value === value && other.isLiteral === isLiteral
    })
  )
}

/** Those that the server's own settings leave in force. */
export function withoutOverridden(
  variables: readonly Variable[],
  own: Readonly<Record<string, string>>
): readonly Variable[] {
  return variables.filter(({ name }) => !Object.hasOwn(own, name))
}
