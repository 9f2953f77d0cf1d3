/**
 * Some apps report a rising metric, such as the height of a blockchain's tip (its newest block). A node whose
 * value is far from the other members', for example while it syncs, could not tell whether a new release
 * keeps up. So it asks for their values before it upgrades first, and if it is `away`, lets another go first.
 */
import type { Clock } from '../../../core/base/ports.ts'
import type { ProgressAnswer } from '../../../core/rollout/analysis/checks/declared/peer-progress.ts'

interface TipCheckDeps {
  readonly clock: Clock
  readonly onChange: () => void
}

export interface TipQuestion {
  readonly release: string
  /** How long the node leaves the first place to others. They may be unable to take it. */
  readonly yieldMs: number
  /** Never rejects. */
  readonly ask: () => Promise<readonly ProgressAnswer[]>
  readonly isAway: (answers: readonly ProgressAnswer[]) => boolean
}

interface Check {
  readonly release: string
  state: 'asking' | 'away' | 'over'
}

export class TipCheck {
  readonly #deps: TipCheckDeps
  /** Each release is asked about once. */
  #last: Check | null = null
  #cancelTimer = (): void => undefined

  constructor(deps: TipCheckDeps) {
    this.#deps = deps
  }

  /** The release with which another member should go first. */
  get yieldedRelease(): string | null {
    return this.#last?.state === 'away' ? this.#last.release : null
  }

  close(): void {
    this.#last = null
    this.#cancelTimer()
  }

  /** Whether the upgrade must wait for the answers of other members. */
  delaysUpgrade({ release, yieldMs, ask, isAway }: TipQuestion): boolean {
    if (this.#last?.release === release) return this.#last.state === 'asking'
    const { clock, onChange } = this.#deps
    this.close()
    const check: Check = { release, state: 'asking' }
    this.#last = check
    const enter = (state: Check['state']): void => {
      check.state = state
      onChange()
    }
    void ask().then((answers) => {
      if (this.#last !== check) return
      if (!isAway(answers)) return enter('over')
      this.#cancelTimer = clock.after(yieldMs, () => enter('over'))
      enter('away')
    })
    return true
  }
}
