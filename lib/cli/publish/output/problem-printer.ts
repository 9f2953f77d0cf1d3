import { isOtherChannel } from '../../../core/problems/name-nodes.ts'
import type { TrustState } from '../../../core/trust/state/trust-state.ts'
import { problemId, type Problem } from '../../../core/problems/types.ts'
import type { Output } from '../../shared/output.ts'
import { problemLines } from '../../shared/problem-rows.ts'

/** Prints problems to a log: each when it appears, and not again when only its figure changes. */
export class ProblemPrinter {
  readonly #out: Output
  readonly #hasChannels: () => boolean | undefined
  #printed: ReadonlySet<string> = new Set()

  constructor(out: Output, trustState?: () => Pick<TrustState, 'releases'>) {
    this.#out = out
    this.#hasChannels = () =>
      trustState?.().releases.some(({ body }) => isOtherChannel(body.channel))
  }

  /** The lines for a status that is redrawn in place. */
  lines(problems: readonly Problem[]): readonly string[] {
    return problemLines(problems, this.#hasChannels()).map((line) => this.#out.completeHints(line))
  }

  /** With `--json`, every change prints the whole list. */
  print(problems: readonly Problem[]): void {
    const before = this.#printed
    const added = problems.filter((problem) => !before.has(identify(problem)))
    this.#printed = new Set(problems.map(identify))
    if (added.length === 0 && this.#printed.size === before.size) return
    const text = problems.length === 0 ? 'no problems are reported any more' : this.lines(added)
    this.#out.result('problems', { problems }, text)
  }
}

/** A problem is news again if it gets worse, or if another command helps. */
function identify(problem: Problem): string {
  return `${problemId(problem)} ${problem.severity} ${problem.remedies[0]?.command}`
}
