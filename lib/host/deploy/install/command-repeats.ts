/** Repeats a failed release command for as long as the table of blame finds evidence for that. */
import type { Clock } from '../../../core/base/ports.ts'
import { sleep } from '../../../core/base/sleep.ts'
import { SECOND } from '../../../core/base/units.ts'
import {
  ReleaseCommandEvidence,
  type OldVersionHealth,
  type OtherCommands,
  type ReleaseCommandFacts,
  type releaseCommandRows
} from '../../../core/blame/release-command-rows.ts'
import { lastErrorOf } from '../../launcher/measure/missing-service.ts'
import type { CommandResult } from '../../system/run-bounded.ts'

export type Answer = (typeof releaseCommandRows)[number]

/** The facts that do not depend on the node's other releases, or on a person. */
export interface RunFacts extends Omit<
  ReleaseCommandFacts,
  'end' | 'isFirstInstall' | 'mayBeBehind'
> {
  readonly hasExited: boolean
}

/** How a command waits for an outage to end. */
export interface OutageWait {
  /** `no-connection`: the command says so. `app-failing`: only the installed version shows it. */
  readonly state: 'no-connection' | 'app-failing'
  readonly forMs: number
}

interface CommandRepeatsDeps {
  readonly clock: Clock
  readonly signal: AbortSignal
  readonly run: () => Promise<CommandResult>
  readonly judge: (facts: RunFacts) => Answer
  readonly others: () => OtherCommands
  readonly oldVersion: () => OldVersionHealth
  /** The installed version's next probe ends within this time. */
  readonly probeMs: number
  /** Whether the upgrade still needs the command. */
  readonly isAwaited: () => boolean
  readonly isStopped: () => boolean
  readonly onAnswer: (answer: Answer, result: CommandResult) => void
}

/** The pause in seconds before the next run, or before the table is asked again. */
const pauses: Readonly<Partial<Record<Answer['action'], number>>> = {
  repeat: 3,
  'await-service': 5,
  observe: 1
}
/** A repeat that takes this much longer than the failed run has probably reached its service. */
const progressMs = 10 * SECOND

export class CommandRepeats {
  readonly #deps: CommandRepeatsDeps
  readonly #evidence: ReleaseCommandEvidence
  #wait: { readonly state: OutageWait['state']; readonly sinceMs: number } | null = null
  #waitShownUntilMs = Infinity

  constructor(deps: CommandRepeatsDeps) {
    this.#deps = deps
    const before = { health: deps.oldVersion(), ...deps.others() }
    this.#evidence = new ReleaseCommandEvidence(before, deps.probeMs)
  }

  get wait(): OutageWait | null {
    const nowMs = this.#deps.clock.steadyMs()
    if (this.#wait === null || nowMs > this.#waitShownUntilMs) return null
    return { state: this.#wait.state, forMs: nowMs - this.#wait.sinceMs }
  }

  /** The result of the last run. `isAbandoned`: the upgrade has ended between two runs. */
  async run(): Promise<CommandResult & { readonly isAbandoned?: true }> {
    const { clock, run, others } = this.#deps
    for (let failedRunMs = 0; ;) {
      const startMs = clock.steadyMs()
      this.#waitShownUntilMs = startMs + failedRunMs + progressMs
      const result = await run()
      if (result.end.exit === 0) return result
      failedRunMs = clock.steadyMs() - startMs
      this.#waitShownUntilMs = Infinity
      const lastError = lastErrorOf(result.output)
      this.#evidence.onFailedRun({ lastError, ...others() }, clock.steadyMs())
      const next = await this.#awaitEvidence(result)
      if (next !== 'repeat') return next === 'fail' ? result : { ...result, isAbandoned: true }
    }
  }

  async #awaitEvidence(result: CommandResult): Promise<'repeat' | 'fail' | 'abandon'> {
    const { clock, signal, oldVersion, isAwaited, isStopped } = this.#deps
    const observe = (): void => this.#evidence.onHealth(oldVersion(), clock.steadyMs())
    observe()
    for (;;) {
      const { action } = this.#ask(result)
      const seconds = pauses[action]
      if (seconds === undefined) return 'fail'
      for (let second = 0; second < seconds; second++) {
        await sleep(clock, SECOND, signal)
        if (!isAwaited()) return 'abandon'
        observe()
      }
      if (action === 'observe' || isStopped()) continue
      this.#evidence.onRepeat(action === 'repeat' ? 'lock' : 'outage')
      return 'repeat'
    }
  }

  #ask(result: CommandResult): Answer {
    const { clock, judge, onAnswer } = this.#deps
    const nowMs = clock.steadyMs()
    const facts = this.#evidence.facts(nowMs)
    const answer = judge({ ...facts, hasExited: result.end.exit !== null && !result.end.timedOut })
    const { action } = answer
    const isWaiting =
      action === 'await-service' || (action === 'observe' && facts.oldVersion !== 'works')
    const state = facts.lastError === 'connection' ? 'no-connection' : 'app-failing'
    this.#wait = isWaiting ? { state, sinceMs: this.#wait?.sinceMs ?? nowMs } : null
    onAnswer(answer, result)
    return answer
  }
}
