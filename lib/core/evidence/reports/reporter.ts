/** Tracks one node's reports in a stage and detects contradictions among them. */
import { toChars, toHex, type Bytes } from '../../base/bytes.ts'
import type { Cause, Evidence, Metric } from '../../records/evidence/types.ts'
import type { Arm } from '../stage-plan.ts'
import type { U64 } from '../draws.ts'
import type { SetView } from '../gossip-interface.ts'
import { viewMember } from '../set-view-index.ts'

/**
 * A verified report in compact form. An 18-stage rollout produces about 100,000, and strings take a
 * third of the memory of byte arrays.
 */
export interface StageReport {
  readonly idHex: string
  /** The wire form, one character per byte. */
  readonly chars: string
  /** 0 for Enrol, checkpoint + 1 for Outcome. */
  readonly seq: number
  readonly dataMask: number
  readonly result: 'none' | 'ok' | 'fail' | 'unable'
  readonly cause: Cause
  readonly tries: number
  readonly metrics: readonly Metric[]
}

/** One node's reports for one stage. */
export interface Reporter {
  readonly hex: string
  readonly key: Bytes
  readonly arm: Arm
  readonly stage: number
  /** Its comparison group, which says what it ran before. */
  readonly stratum: number
  readonly rank: U64
  /** For a baseline node, the stage in which it upgrades; Infinity if only on completion. */
  readonly ownStage: number
  /** Operator whose failures are capped together. */
  readonly operator: string
  /** When its enrolment was first received, in ms. Affects widening only, never a halt. */
  receivedMs: number
  reports: readonly StageReport[]
  /** The report with the highest sequence number. */
  live: StageReport
  /** The reports contradict each other and are kept as proof. */
  conflict: boolean
}

/**
 * There are six sequence numbers, so any seven reports contain a contradiction. Keeping the seven
 * smallest ids never loses a proof and is independent of arrival order.
 */
const maxReports = 7

/** Converts evidence to a report. Returns null unless it is an enrolment or an outcome. */
export function toStageReport(evidence: Evidence, id: Bytes): StageReport | null {
  const { body, seq } = evidence
  const idHex = toHex(id)
  const chars = toChars(evidence.wire)
  if (body.tag === 'enrol') {
    const { dataMask } = body.enrol
    const noOutcome = { result: 'none', cause: 'none', tries: 0, metrics: noMetrics } as const
    return { idHex, chars, seq, dataMask, ...noOutcome }
  }
  if (body.tag !== 'outcome') return null
  const { dataMask, result, cause, tries } = body.outcome
  const metrics = body.outcome.metrics.length === 0 ? noMetrics : body.outcome.metrics
  return { idHex, chars, seq, dataMask, result, cause, tries, metrics }
}

const noMetrics: readonly Metric[] = []

/**
 * The outcome of a node whose host cannot run the release. Older nodes reject `unable` outside the
 * shadow phase, and read this as a node that is still upgrading.
 */
export const withdrawal = { seq: 1, result: 'ok', cause: 'hand-over', tries: 0 } as const

/** A node that failed and awaits its retry has no final result yet. */
export function isRetrying({ arm, live }: Reporter): boolean {
  return arm === 'canary' && live.result !== 'fail' && live.tries > 0 && live.seq < 2
}

/** A withdrawn node counts neither for nor against the release until it reports again. */
export function isWithdrawn({ live }: Reporter): boolean {
  const { seq, result, cause, tries } = withdrawal
  return live.cause === cause && live.seq === seq && live.result === result && live.tries === tries
}

/** Adds a verified report. Returns whether it should be relayed. */
export function recordReport(reporter: Reporter, report: StageReport): boolean {
  if (reporter.reports.some((existing) => existing.idHex === report.idHex)) return false
  const all = [...reporter.reports, report]
  all.sort((a, b) => (a.idHex < b.idHex ? -1 : 1))
  const wasConflict = reporter.conflict
  const previous = reporter.live
  reporter.reports = all.slice(0, maxReports)
  reporter.conflict = contradicts(reporter.reports)
  reporter.live = reporter.reports.reduce((a, b) => (b.seq > a.seq ? b : a))
  // A consistent older report is kept only to detect later contradictions.
  return reporter.conflict
    ? !wasConflict || reporter.reports.includes(report)
    : previous !== reporter.live
}

/** The reports to advertise: the latest, or all of them if they prove a conflict. */
export function advertisedReports(reporter: Reporter): SetView['members'] {
  const reports = reporter.conflict ? reporter.reports : [reporter.live]
  return reports.map(viewMember)
}

/** Detects a reused sequence number, a changed data mask, or a report after a failure. */
function contradicts(reports: readonly StageReport[]): boolean {
  return reports.some((a, i) =>
    reports.some(
      (b, j) =>
        j > i &&
        (a.seq === b.seq ||
          a.dataMask !== b.dataMask ||
          (a.result === 'fail' && b.seq > a.seq) ||
          (b.result === 'fail' && a.seq > b.seq))
    )
  )
}
