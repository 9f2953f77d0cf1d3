/** Times how long a rollout has waited for findings that its nodes cannot attribute. */
import { MINUTE } from '../base/units.ts'
import type { NodeFaults } from '../records/node-faults.ts'
import type { StatusReason } from '../records/status-reason.ts'
import { analysisCodes } from '../records/status-report.ts'

/**
 * Nodes wait for an outage without a limit, but a job that has deployed a bad release must fail. A
 * finding counts as a stall after these times.
 */
export const unresolvedMs = { whileWaiting: 10 * MINUTE, atTimeout: 2 * MINUTE } as const

export interface UnresolvedTimes {
  /** The release has failed, and an outage would look the same. */
  readonly failureMs: number
  /** A node asks the signers about a guess, or about a finding that only blocks the rollout. */
  readonly questionMs: number
}

interface ReportingNode {
  readonly state: string
  readonly release: string | null
  readonly rollout: { readonly release: string } | null
  readonly reason?: Partial<Pick<StatusReason, 'audience' | 'code'>> | null
  readonly faults?: NodeFaults | undefined
}

interface Rollout {
  readonly release: string
  readonly nodes: readonly ReportingNode[]
  readonly view: { readonly canaries: number; readonly resume: number }
}

const noTimes: UnresolvedTimes = { failureMs: 0, questionMs: 0 }

/** The times are sums, because each new attempt interrupts a finding. */
export class UnresolvedFindings {
  #rollout = ''
  #sums = noTimes
  #last = { atMs: 0, hasFailure: false, hasQuestion: false }

  /** A time is 0 unless that kind of finding delays the rollout now. */
  observe({ release, nodes, view }: Rollout, state: string, nowMs: number): UnresolvedTimes {
    const online = nodes.filter((node) => node.state !== 'offline')
    // After a completion, only such a node keeps the publisher waiting.
    const isOver = state === 'completed'
    const failing = online.filter(
      (node) => hasUnexplainedFailure(node, release) || (isOver && cannotTryAgain(node))
    ).length
    const asking = online.filter(
      ({ release: running, faults, reason }) =>
        running === release &&
        (faults?.finding?.state === 'question' || reason?.code === analysisCodes.hold)
    ).length
    const rollout = `${release} ${view.resume}`
    const { atMs, hasFailure, hasQuestion } = this.#last
    this.#sums =
      rollout === this.#rollout
        ? {
            failureMs: this.#sums.failureMs + (hasFailure ? nowMs - atMs : 0),
            questionMs: this.#sums.questionMs + (hasQuestion ? nowMs - atMs : 0)
          }
        : noTimes
    this.#rollout = rollout
    this.#last = { atMs: nowMs, hasFailure: failing > 0, hasQuestion: asking > 0 }
    // A large rollout goes on without a few of its canaries.
    const delays = (count: number): boolean =>
      count > 0 && (state === 'hold' || 2 * count >= view.canaries)
    return {
      failureMs: delays(failing) || (isOver && failing > 0) ? this.#sums.failureMs : 0,
      questionMs: delays(asking) ? this.#sums.questionMs : 0
    }
  }
}

/** By then a test of the old version has begun, or has ended with new readings. */
const unclearReadingMs = 15 * MINUTE

/** Whether a worse reading suspends the node's pass until it recovers or the signers answer. */
export function hasUnclearReading(
  { faults }: Pick<ReportingNode, 'faults'>,
  release: string
): boolean {
  const { finding, turn } = faults ?? {}
  if (finding?.state !== 'worse' || turn?.release !== release) return false
  return ['worse', 'outage'].includes(turn.step) && turn.forMs >= unclearReadingMs
}

function hasUnexplainedFailure({ faults, rollout }: ReportingNode, release: string): boolean {
  if (faults?.unexplained?.release === release || hasUnclearReading({ faults }, release))
    return true
  return rollout?.release === release && faults?.regression?.findingKind === 'ambiguous-test'
}

/** After a regression, the node waits for an outage to end, or for its window or disk space. */
function cannotTryAgain({ faults, state, reason }: ReportingNode): boolean {
  if (faults?.regression === undefined || state === 'held') return false
  return faults.regression.state === 'outage' || reason?.audience === 'operator'
}
