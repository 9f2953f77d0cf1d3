/** A variable without whose right value payments fail, and the person who changes it. */
import { isOtaError } from '../../../../lib/core/base/errors.ts'
import { changeToUndo } from '../../../../lib/publisher/variables/undo.ts'
import { VariablesTeam } from '../variables-team.ts'
import type { Env } from '../variables-wiring.ts'
import type { SecretAction, WordsWorld } from './types.ts'

export const secretName = 'PAYMENT_KEY'
/** Part of every value, and of no other text. */
export const secretMark = 'hunter'

export function isWrong(env: Env | null | undefined): boolean {
  return env?.[secretName]?.startsWith('wrong') === true
}

export class Secret {
  /** Oldest first. */
  readonly changes: {
    readonly value: string
    readonly isForced: boolean
    readonly atMs: number
  }[] = []
  readonly #world: WordsWorld
  readonly #team: VariablesTeam

  constructor(world: WordsWorld) {
    this.#world = world
    this.#team = new VariablesTeam(world.network)
  }

  async change(action: SecretAction, isForced = action === 'forced-wrong-secret'): Promise<void> {
    const kind = action === 'right-secret' ? 'right' : 'wrong'
    await this.#set(`${kind}-${secretMark}-${this.changes.length}`, isForced)
  }

  /** What `env undo` has against it, or null. */
  get refusal(): string | null {
    const { team, network } = this.#world
    const { authority, pool } = team.laptop.process!
    const fleet = { trustState: authority.trustState, trials: pool.trials, nowMs: network.nowMs }
    try {
      changeToUndo(fleet, 'stable')
      return null
    } catch (error) {
      if (!isOtaError(error)) throw error
      return error.message
    }
  }

  async undo(isForced: boolean): Promise<void> {
    const before = this.changes.at(-2)
    if (before !== undefined) await this.#set(before.value, isForced)
  }

  async #set(value: string, isForced: boolean): Promise<void> {
    const { team, network } = this.#world
    this.#world.log(`the secret is set to ${value}${isForced ? ', with --force' : ''}`)
    this.changes.push({ value, isForced, atMs: network.nowMs })
    const statement = this.#team.draft({ [secretName]: value }, team.laptop, isForced)
    await team.commit(team.laptop, statement)
  }
}
