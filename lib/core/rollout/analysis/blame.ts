/**
 * Asks the table of blame what to do about a finding (something that a check has found to be worse). That
 * table, `analysisRows`, is a list of rules, or rows, whose first match gives the action: test the previous
 * version, ask the signers, wait or continue. This file computes the facts that the rows match.
 */
import { memoize, cached } from '../../base/memoize.ts'
import {
  analysisRows,
  type AnalysisFacts,
  type AnalysisRow,
  type BlameSignal
} from '../../blame/analysis-rows.ts'
import type { AttemptFacts } from '../../blame/attempts.ts'
import { findRow } from '../../blame/blame.ts'
import type { Analysis } from './analysis.ts'
import { outputKinds } from './checks/processes/error-output.ts'
import type { Members } from './turns.ts'
import type { Finding } from './finding.ts'
import type { AnalysisSettings } from '../plan/analysis-settings.ts'

/** What the caller knows besides its measurements. `withOldVersion` adds further facts of the table. */
export interface AnalysisContext extends Partial<AnalysisFacts>, Pick<AttemptFacts, 'isWidened'> {
  readonly isHotfix: boolean
  readonly isRollback: boolean
  /** The release has a release command, which may have changed a database that both versions use. */
  readonly hasReleaseCommand: boolean
  readonly canRollBack: boolean
  /** Whether the members have completed the release's rollout. */
  readonly isCompleted: boolean
  /** Whether the node took the release because its app had failed with its group, or at a block height. */
  readonly isOutageFix: boolean
  /** The time since the signers last widened the rollout; infinite if they have not. */
  readonly widenAgeMs: number
  /** Whether most other nodes that run the old version fail more requests than usual. */
  readonly failsOnOldNodes: boolean
  /** The findings that the release's author or its signers have accepted. */
  readonly accepted: readonly BlameSignal[]
  /** Whether a `widen` has answered a question about the release. */
  readonly isAnswered?: boolean
  /** What the other members say about the release. Without it, the node waits for nobody. */
  readonly members?: () => Members
}

/** What a decision depends on besides the measurements. Each window of a check has both. */
export interface Conditions {
  readonly settings: AnalysisSettings
  readonly context: AnalysisContext
}

/** What the table of blame calls a finding. That depends on the check for a finding in output. */
export function blameKindOf({ kind }: Finding): BlameSignal {
  if (kind === 'output') return 'error-lines'
  return kind === 'errors' || kind === 'unanswered' ? 'requests' : kind
}

export function blameSignalOf({ finding, outputs: [output] }: Analysis): BlameSignal {
  if (finding?.kind === 'output' && output !== undefined) return outputKinds[output.kind].signal
  return finding === null ? 'requests' : blameKindOf(finding)
}

/** The row that decides about a finding. By default the finding is new, and was made on the new version. */
export function blameFor(
  signal: BlameSignal,
  context: AnalysisContext,
  seen: Partial<AnalysisFacts> = {}
): AnalysisRow {
  return findRow<Partial<AnalysisFacts>, AnalysisRow>(analysisRows, {
    ...context,
    signal,
    oldVersion: context.canRollBack ? 'untested' : 'untestable',
    symptom: 'present',
    isWaived: context.accepted.includes(signal),
    ...seen
  })
}

/** A cache, since a simulation repeats the same lookup in every window. */
const knownRows = memoize((_context: AnalysisContext) => new Map<BlameSignal, AnalysisRow>())

/** The row that would decide about a lasting finding of this kind. */
export function lastingRow(signal: BlameSignal, context: AnalysisContext): AnalysisRow {
  return cached(knownRows(context), signal, () => blameFor(signal, context, { symptom: 'lasting' }))
}

/** Whether a finding of this kind would have no effect, so that its check can end. */
export function isIgnored(signal: BlameSignal, context: AnalysisContext): boolean {
  return lastingRow(signal, context).action === 'continue'
}

/** Whether a check that only blocks is still needed: its finding would count, and the rollout is open. */
export function mayBlock(signal: BlameSignal, context: AnalysisContext): boolean {
  return !context.isWidened && lastingRow(signal, context).action === 'ask'
}

/** Whether the node rolls back now, to test the old version. */
export function goesBack(analysis: Analysis, context: AnalysisContext): boolean {
  if (analysis.state !== 'regressed' || analysis.question !== null) return false
  return lastingRow(blameSignalOf(analysis), context).action === 'test-previous'
}

export function waitsForOldWorker(
  signal: BlameSignal,
  { hasOldWorkers, context }: { readonly hasOldWorkers: boolean; readonly context: AnalysisContext }
): boolean {
  return hasOldWorkers && blameFor(signal, context, { hasOldWorker: true }).action === 'wait'
}
