/** Compares check results from before and after a migration to detect lost data. */
import { createHash } from 'node:crypto'
import type { CheckResult } from '../../../core/records/ota-json/hook-result.ts'
import type { StateRules } from '../../../core/records/ota-json/types.ts'

/** A version's state rules and the result of its check. */
export interface CheckedState {
  readonly rules: StateRules
  /** Null where that version has no check. */
  readonly found: CheckResult | null
}

/**
 * A digest that is equal on all nodes with the same state, whatever its layout on disk. Null if the
 * check reports only counts.
 */
export function checkResultDigest(found: CheckResult | null): string | null {
  const kinds = [...(found?.kinds ?? [])].toSorted(([a], [b]) => (a < b ? -1 : 1))
  if (found === null || kinds.every(([, { hash }]) => hash === null)) return null
  const lines = kinds.map(([name, { count, hash }]) => `${name} ${count} ${hash ?? '-'}\n`)
  return createHash('sha256')
    .update(`${found.schema}\n${lines.join('')}`)
    .digest('hex')
}

/** The reason a check result is invalid, or null. */
export function checkResultProblem({ rules, found }: CheckedState): string | null {
  if (found === null) return null
  if (found.schema !== rules.schema) {
    return `the check found schema ${found.schema}, the version has ${rules.schema}`
  }
  for (const name of found.kinds.keys()) {
    if (!rules.kinds.has(name)) return `the check found kind "${name}", which is not declared`
  }
  for (const [name, { is }] of rules.kinds) {
    if (is === 'durable' && !found.kinds.has(name)) return `the check did not count kind "${name}"`
  }
  return null
}

/**
 * Describes the first durable kind that was lost, or returns null. The new version's rules say how
 * counts may change; `mayDrop` names the kinds that may disappear.
 */
export function findDataLoss(
  before: CheckedState,
  after: CheckedState,
  mayDrop: (name: string) => boolean
): string | null {
  for (const [name, old] of before.rules.kinds) {
    if (old.is !== 'durable' || mayDrop(name)) continue
    const rule = after.rules.kinds.get(name)
    if (rule === undefined) return `kind "${name}" is neither kept nor retired`
    if (rule.is === 'inPlace') continue
    const current = after.found?.kinds.get(name)
    if (current === undefined) return `kind "${name}" is gone`
    const previous = before.found?.kinds.get(name)
    if (previous === undefined || rule.count === 'any') continue
    const isFewer = current.count < previous.count
    if (isFewer || (rule.count === 'same' && current.count !== previous.count)) {
      return `kind "${name}" counted ${previous.count} before and ${current.count} after`
    }
    const comparesHash = rule.count === 'same' && previous.hash !== null && current.hash !== null
    if (comparesHash && previous.hash !== current.hash) return `kind "${name}" has a different hash`
  }
  return null
}
