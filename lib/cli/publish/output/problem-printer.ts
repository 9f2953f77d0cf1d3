import { SECOND } from '../../../core/base/units.ts'
import { isOtherChannel } from '../../../core/problems/name-nodes.ts'
import type { TrustState } from '../../../core/trust/state/trust-state.ts'
import { problemId, type Problem } from '../../../core/problems/types.ts'
import type { KnownNodes } from '../../../publisher/dashboard/page/wording.ts'
import type { Output } from '../../shared/output.ts'
import { problemLines, remedyId } from '../../shared/problem-rows.ts'
import type { NodeRow } from '../../../publisher/fleet/types.ts'

type Fleet = KnownNodes & { readonly atMs?: number }

/** A share of failed requests is printed again once it has changed by this factor and by this much. */
const muchChange = { factor: 2, share: 0.05 }
/** Nodes count their requests every 30 seconds, so they report one outage at different times. */
const calmMs = 40 * SECOND
/** A failure also leaves the list during its second attempt. */
const recurring = new Set<Problem['kind']>(['errors', 'failed', 'regression'])

/** Prints problems to a log: each when it appears, and again when it gets worse or its figure changes much. */
export class ProblemPrinter {
  readonly #out: Output
  readonly #hasChannels: () => boolean | undefined
  #printed: ReadonlySet<string> = new Set()
  #severities: ReadonlyMap<string, Problem['severity']> = new Map()
  /** By `problemId`, the share of failed requests that the log has last given. */
  #shares: ReadonlyMap<string, number> = new Map()
  /** When the list last had a recurring problem; null once the log has said that no problem is left. */
  #errorsMs: number | null = null
  /** The steps of failures that the text has had since there was last no problem. */
  readonly #failureSteps = new Set<string>()
  /** The keys of the nodes that have had a problem since the log last said that none is left. */
  readonly #troubled = new Set<string>()
  /** The commands of the current problems, which the log already has. */
  #remedies = new Set<string>()

  constructor(out: Output, trustState?: () => Pick<TrustState, 'releases'>) {
    this.#out = out
    this.#hasChannels = () =>
      trustState?.().releases.some(({ body }) => isOtherChannel(body.channel))
  }

  #lines(
    problems: readonly Problem[],
    fleet: KnownNodes | undefined,
    offered: Iterable<string>
  ): readonly string[] {
    const known = new Set([...this.#remedies, ...offered])
    const lines = problemLines(problems, this.#hasChannels(), { fleet, known })
    return lines.map((line) => this.#out.completeHints(line))
  }

  /** With `--json`, every change prints the whole list. `offered` are the ids of commands to leave out. */
  print(problems: readonly Problem[], fleet?: Fleet, offered: Iterable<string> = []): void {
    const before = this.#printed
    const changed = problems.filter((problem) => this.#hasChangedMuch(problem))
    const added = problems.filter((problem) => !before.has(identify(problem)))
    this.#printed = new Set(problems.map(identify))
    const isEnd = this.#isEnd(problems, fleet)
    if (added.length + changed.length === 0 && this.#printed.size === before.size) {
      if (isEnd && !this.#out.options.json) this.#out.result('problems', { problems }, endText)
      return
    }
    const news = problems.filter(
      (one) => changed.includes(one) || (added.includes(one) && this.#isNews(one))
    )
    const text = isEnd ? endText : this.#lines(news, fleet, offered)
    this.#out.result('problems', { problems }, text)
    this.#shares = new Map(
      problems.flatMap((one) => {
        const share = news.includes(one) ? shareOf(one) : this.#shares.get(problemId(one))
        return share === undefined ? [] : [[problemId(one), share] as const]
      })
    )
    if (problems.length === 0) this.#failureSteps.clear()
    for (const problem of news)
      if (problem.kind === 'failed' || problem.kind === 'regression')
        this.#failureSteps.add(identify(problem))
    this.#severities = new Map(problems.map((problem) => [problemId(problem), problem.severity]))
    this.#remedies = new Set(
      problems.flatMap((problem) => problem.remedies.map((remedy) => remedyId(problem, remedy)))
    )
  }

  /** Whether to say now that no problem is left. The problems of a node that is silent may last. */
  #isEnd(problems: readonly Problem[], fleet: Fleet | undefined): boolean {
    const { atMs: nowMs = Infinity, nodes = [] } = fleet ?? {}
    for (const { node } of problems) if (node !== null) this.#troubled.add(node.key)
    const hasErrors = problems.some(({ kind }) => recurring.has(kind)) && nowMs < Infinity
    if (problems.length > 0) this.#errorsMs = hasErrors ? nowMs : (this.#errorsMs ?? -Infinity)
    if (problems.length > 0 || this.#errorsMs === null || nowMs < this.#errorsMs + calmMs)
      return false
    const isUnheard = ({ key, state, revoked }: NodeRow): boolean =>
      this.#troubled.has(key) && revoked !== true && (state === 'offline' || state === 'unknown')
    if (nodes.some(isUnheard)) return false
    this.#troubled.clear()
    this.#errorsMs = null
    return true
  }

  /** The share of a problem that is over only fades. */
  #hasChangedMuch(problem: Problem): boolean {
    const [last, now] = [this.#shares.get(problemId(problem)), shareOf(problem)]
    if (problem.severity !== 'critical' || last === undefined || now === undefined) return false
    const [low, high] = [Math.min(last, now), Math.max(last, now)]
    return high >= muchChange.factor * low && high - low >= muchChange.share
  }

  /** The text leaves out a problem that has only become less severe, or that a retry has repeated. */
  #isNews(problem: Problem): boolean {
    if (this.#failureSteps.has(identify(problem))) return false
    return (
      problem.severity === 'critical' || this.#severities.get(problemId(problem)) !== 'critical'
    )
  }
}

const endText = 'no problems are reported any more'

function shareOf({ figure }: Problem): number | undefined {
  return figure?.unit === 'ratio' ? figure.value : undefined
}

/** A problem is news again if it gets worse, or if another command helps. */
function identify(problem: Problem): string {
  // The command for an outage names whichever node shows it best.
  const remedy = problem.kind === 'outage' ? '' : problem.remedies[0]?.command
  return `${problemId(problem)} ${problem.severity} ${problem.explainedBy} ${remedy}`
}
