import { isOtherChannel } from '../../../core/problems/name-nodes.ts'
import type { TrustState } from '../../../core/trust/state/trust-state.ts'
import { problemId, type Problem } from '../../../core/problems/types.ts'
import type { KnownNodes } from '../../../publisher/dashboard/page/wording.ts'
import type { Output } from '../../shared/output.ts'
import { problemLines, remedyId } from '../../shared/problem-rows.ts'

/** Prints problems to a log: each when it appears, and not again when only its figure changes. */
export class ProblemPrinter {
  readonly #out: Output
  readonly #hasChannels: () => boolean | undefined
  #printed: ReadonlySet<string> = new Set()
  #severities: ReadonlyMap<string, Problem['severity']> = new Map()
  /** The steps of failures that the text has had since there was last no problem. */
  readonly #failureSteps = new Set<string>()
  /** The commands of the current problems, which the log already has. */
  #remedies = new Set<string>()

  constructor(out: Output, trustState?: () => Pick<TrustState, 'releases'>) {
    this.#out = out
    this.#hasChannels = () =>
      trustState?.().releases.some(({ body }) => isOtherChannel(body.channel))
  }

  /** The lines for a status that is redrawn in place. */
  lines(
    problems: readonly Problem[],
    fleet?: KnownNodes,
    known = new Set<string>()
  ): readonly string[] {
    const lines = problemLines(problems, this.#hasChannels(), { fleet, known })
    return lines.map((line) => this.#out.completeHints(line))
  }

  /** With `--json`, every change prints the whole list. */
  print(problems: readonly Problem[], fleet?: KnownNodes): void {
    const before = this.#printed
    const added = problems.filter((problem) => !before.has(identify(problem)))
    this.#printed = new Set(problems.map(identify))
    if (added.length === 0 && this.#printed.size === before.size) return
    const news = added.filter((problem) => this.#isNews(problem))
    const text =
      problems.length === 0
        ? 'no problems are reported any more'
        : this.lines(news, fleet, this.#remedies)
    this.#out.result('problems', { problems }, text)
    if (problems.length === 0) this.#failureSteps.clear()
    for (const problem of news)
      if (problem.kind === 'failed' || problem.kind === 'regression')
        this.#failureSteps.add(identify(problem))
    this.#severities = new Map(problems.map((problem) => [problemId(problem), problem.severity]))
    this.#remedies = new Set(
      problems.flatMap((problem) => problem.remedies.map((remedy) => remedyId(problem, remedy)))
    )
  }

  /** The text leaves out a problem that has only become less severe, or that a retry has repeated. */
  #isNews(problem: Problem): boolean {
    if (this.#failureSteps.has(identify(problem))) return false
    return (
      problem.severity === 'critical' || this.#severities.get(problemId(problem)) !== 'critical'
    )
  }
}

/** A problem is news again if it gets worse, or if another command helps. */
function identify(problem: Problem): string {
  // The command for an outage names whichever node shows it best.
  const remedy = problem.kind === 'outage' ? '' : problem.remedies[0]?.command
  return `${problemId(problem)} ${problem.severity} ${problem.explainedBy} ${remedy}`
}
