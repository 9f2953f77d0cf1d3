/** The variables that the signers have set for the node's channel, as each release is to get them. */
import type { VariablesMemory } from '../../../core/variables/state.ts'
import { haveSameValues, withoutOverridden, type Variable } from '../../../core/variables/values.ts'
import type { LocalApp } from './runspec.ts'
import type { CutoverState } from '../../../core/cutover/state.ts'
import { lateFailureOf } from '../../../core/cutover/failure-state.ts'

export interface AssignedVariables {
  /** The installed release, which may be trying values, or keep some that the fleet has replaced. */
  readonly release: string | null
  readonly running: readonly Variable[]
  /** For every other release. */
  readonly others: readonly Variable[]
}

export class ChannelVariables {
  #assigned: AssignedVariables
  #isInUse: boolean

  constructor(memory: VariablesMemory | null) {
    const { workingRelease: release = null, working, approved } = memory ?? {}
    this.#assigned = {
      release,
      running: working?.variables ?? [],
      others: approved?.variables ?? []
    }
    this.#isInUse = memory !== null
  }

  /** Whether the channel has ever had any. */
  get isInUse(): boolean {
    return this.#isInUse
  }

  /** Those of all releases. */
  get all(): readonly Variable[] {
    return [...this.#assigned.running, ...this.#assigned.others]
  }

  /** Returns whether the values of the `installed` release have changed. */
  assign(next: AssignedVariables, installed: string | null): boolean {
    const before = this.#of(installed)
    this.#assigned = next
    this.#isInUse = true
    return installed !== null && !haveSameValues(before, this.#of(installed))
  }

  /** A test of the previous version after a late failure would tell nothing if it had other values. */
  for(
    release: string,
    state: Pick<CutoverState, 'pointer' | 'failure'> | null
  ): readonly Variable[] {
    return this.#of((state && lateFailureOf(state) && state.pointer?.release) ?? release)
  }

  #of(release: string | null): readonly Variable[] {
    return release === this.#assigned.release ? this.#assigned.running : this.#assigned.others
  }
}

/** The operator's own variables win. */
export function withVariables(local: LocalApp, variables: readonly Variable[]): LocalApp {
  const added = withoutOverridden(variables, local.env)
  if (added.length === 0) return local
  // Marking only those that need it keeps older launchers working.
  const literal = added.filter(({ value, isLiteral }) => isLiteral && value.includes('{'))
  const literalEnv = [...(local.literalEnv ?? []), ...literal.map(({ name }) => name)]
  return {
    ...local,
    env: { ...Object.fromEntries(added.map(({ name, value }) => [name, value])), ...local.env },
    ...(literalEnv.length > 0 && { literalEnv })
  }
}
