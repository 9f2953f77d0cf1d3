import { readsSchema } from '../authority/data-format.ts'
import type { StateRules } from './types.ts'

/** The existing state that a release would take over. */
export interface StateBefore {
  readonly schema: number
  /** Null if only the schema is known. */
  readonly rules: StateRules | null
}

/**
 * Lists the reasons why a release cannot take over the existing state. It may add kinds of data,
 * but must list removed kinds in `retired` and a different source schema in `from`.
 */
export function stateIncompatibilities(before: StateBefore, after: StateRules): readonly string[] {
  const problems: string[] = []
  const { schema } = before
  if (after.class !== 'none' && readsSchema(after, schema) !== true) {
    const from = after.from.length === 0 ? 'none' : after.from.join(', ')
    problems.push(`state schema ${schema} is not listed in state.from (${from})`)
  }
  for (const [name, { is }] of before.rules?.kinds ?? []) {
    if (is === 'ephemeral' || after.retired.includes(name)) continue
    const kind = after.kinds.get(name)
    if (kind === undefined) problems.push(`kind "${name}" of the state is neither kept nor retired`)
    else if (kind.is === 'ephemeral') problems.push(`kind "${name}" of the state becomes ephemeral`)
  }
  return problems
}
