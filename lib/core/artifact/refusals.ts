/** Collects the entries that break the tree rules, so that all can be reported at once. */
import { isOtaError, OtaError, attempt } from '../base/errors.ts'
import { ancestorFolders } from './path-rules.ts'

/** Its message stays short enough for a node's log; `ota-publish` prints the whole list. */
export class RefusedPaths extends OtaError {
  readonly errors: readonly OtaError[]

  constructor(first: OtaError, errors: readonly OtaError[]) {
    super('BAD_TREE', `${first.message}, and ${errors.length - 1} more refused`, {
      ...(first.hint !== null && { hint: first.hint }),
      facts: { ...first.facts, refused: errors.length }
    })
    this.errors = errors
  }
}

export class Refusals {
  readonly #byPath = new Map<string, OtaError>()

  get isEmpty(): boolean {
    return this.#byPath.size === 0
  }

  /** Takes an error of `badPath`. Keeps one per path, and none below a refused folder. */
  add(error: OtaError): void {
    const path = String(error.facts['path'])
    if ([...ancestorFolders(path), path].some((name) => this.#byPath.has(name))) return
    this.#byPath.set(path, error)
  }

  /** Returns null if `check` refuses a path. */
  attempt<T>(check: () => T): T | null {
    const result = attempt(check, 'BAD_TREE')
    if (!isOtaError(result)) return result
    this.add(result)
    return null
  }

  throwIfAny(): void {
    const errors = [...this.#byPath.values()]
    const [first] = errors
    if (first !== undefined) throw errors.length === 1 ? first : new RefusedPaths(first, errors)
  }
}
