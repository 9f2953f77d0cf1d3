/**
 * Tracks one node's reports in one stage of a rollout, and detects contradictions among them. The first
 * report (the enrolment) announces that the node takes part; outcomes follow at fixed ages. The node's arm is
 * `canary` if it upgrades in this stage, and `baseline` if it keeps the old version for comparison.
 */

import { toChars, toHex, type Bytes } from '../../base/bytes.ts'
import type { Evidence, Metric } from '../../records/evidence/types.ts'
import type { Arm } from '../stage-plan.ts'
import type { U64 } from '../draws.ts'
import type { SetView } from '../gossip-interface.ts'
import { viewMember } from '../set-view-index.ts'
import { decodeResult, enrolment, type Result } from './result.ts'
import { reportSeq } from './checkpoints.ts'

/**
 * A verified report in compact form. An 18-stage rollout produces about 100,000, and strings take a
 * third of the memory of byte arrays.
 */
export interface StageReport {
  readonly idHex: string
  /** The wire form, one character per byte. */
  readonly chars: string
  readonly dataMask: number
  readonly result: Result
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
  /** The latest report, and what it says. */
  live: StageReport
  result: Result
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
  if (body.tag === 'enrol')
    return { idHex, chars, dataMask: body.enrol.dataMask, result: enrolment, metrics: noMetrics }
  if (body.tag !== 'outcome') return null
  const { dataMask } = body.outcome
  const metrics = body.outcome.metrics.length === 0 ? noMetrics : body.outcome.metrics
  return { idHex, chars, dataMask, result: decodeResult({ ...body.outcome, seq }), metrics }
}

const noMetrics: readonly Metric[] = []

/** Whether the node has upgraded and reports that the release works, without contradicting itself. */
export function hasPassed({ arm, conflict, result }: Reporter): boolean {
  return arm === 'canary' && !conflict && result.kind === 'passed'
}

/** Whether the pass has been measured, or has lasted until the success checkpoint. */
export function hasSucceeded(node: Reporter): boolean {
  const { finding, age } = node.result
  return hasPassed(node) && (finding === 'measured' || age >= reportSeq.success)
}

export function hasAbstained({ result }: Reporter): boolean {
  return result.finding === 'abstained'
}

export function isRetrying({ arm, result }: Reporter): boolean {
  return arm === 'canary' && result.kind === 'retrying'
}

export function isWithdrawn({ result }: Reporter): boolean {
  return result.kind === 'withdrawn'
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
  reporter.live = reporter.reports.reduce((a, b) => (b.result.age > a.result.age ? b : a))
  reporter.result = reporter.live.result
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
        (a.result.age === b.result.age ||
          a.dataMask !== b.dataMask ||
          (a.result.age < b.result.age ? a : b).result.kind === 'failed')
    )
  )
}
