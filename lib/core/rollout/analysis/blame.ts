/**
 * Asks the table of blame what to do about a finding (something that a check has found to be worse). That
 * table, `analysisRows`, is a list of rules, or rows, whose first match gives the action: test the previous
 * version, ask the signers, wait or continue. This file computes the facts that the rows match.
 */
import { memoize } from '../../base/memoize.ts'
import {
  analysisRows,
  type AnalysisFacts,
  type AnalysisRow,
  type BlameSignal
} from '../../blame/analysis-rows.ts'
import type { AttemptFacts } from '../../blame/attempts.ts'
import { findRow } from '../../blame/blame.ts'
import type { Analysis } from './analysis.ts'
import { outputSignals } from './checks/processes/error-output.ts'
import type { Members } from './turns.ts'
import type { Finding } from './finding.ts'

/** The analysis adds these facts itself. */
type OwnFacts = Pick<
  AnalysisFacts,
  'isOldVersionNoBetter' | 'isGross' | 'mayBeUsual' | 'hasReturnedOnNewRoutes'
>

/** What the caller knows besides its measurements. */
export interface AnalysisContext
  extends
    Pick<AnalysisFacts, 'isHotfix' | 'isRollback'>,
    Partial<OwnFacts>,
    Pick<AttemptFacts, 'isWidened'> {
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

/** What the table of blame calls a finding. That depends on the check for a finding in output. */
export function blameKindOf({ kind }: Finding): BlameSignal {
  if (kind === 'output') return 'error-lines'
  return kind === 'errors' || kind === 'unanswered' ? 'requests' : kind
}

export function blameSignalOf({ finding, outputs: [output] }: Analysis): BlameSignal {
  if (finding?.kind === 'output' && output !== undefined) return outputSignals[output.kind]
  return finding === null ? 'requests' : blameKindOf(finding)
}

/** Where a check has made its finding. */
export type Sighting =
  | ({ readonly of: 'new-version' } & Pick<AnalysisFacts, 'symptom'>)
  /** On the new version, which the node has kept since the finding. */
  | ({ readonly of: 'kept-version' } & Pick<AnalysisFacts, 'symptom'>)
  /** On the new version, while a replaced worker still runs. */
  | { readonly of: 'beside-old-worker' }
  /** On the new version, and on other nodes that still run the old version. */
  | { readonly of: 'old-nodes-too' }
  /** In a follower's declared readings, which it cannot compare with those of members. */
  | { readonly of: 'follower' }

/** The row of the table of blame that decides about a finding. */
export function blameFor(
  signal: BlameSignal,
  seen: Sighting,
  context: AnalysisContext
): AnalysisRow {
  const untested = context.canRollBack && seen.of !== 'kept-version' ? 'untested' : 'untestable'
  return findRow<Partial<AnalysisFacts>, AnalysisRow>(analysisRows, {
    ...context,
    signal,
    oldVersion: seen.of === 'old-nodes-too' ? 'fails' : untested,
    symptom: 'symptom' in seen ? seen.symptom : 'present',
    isUnconfirmedOnFollower: seen.of === 'follower' && context.isCompleted,
    hasOldWorker: seen.of === 'beside-old-worker',
    isWaived: context.accepted.includes(signal)
  })
}

/** A cache, since a simulation repeats the same lookup in every window. */
const knownActions = memoize(
  (_context: AnalysisContext) => new Map<BlameSignal, AnalysisRow['action']>()
)

/** What the node would do about a lasting finding of this kind. */
export function lastingAction(
  signal: BlameSignal,
  context: AnalysisContext
): AnalysisRow['action'] {
  const known = knownActions(context)
  const action =
    known.get(signal) ?? blameFor(signal, { of: 'new-version', symptom: 'lasting' }, context).action
  known.set(signal, action)
  return action
}

/** Whether a finding of this kind would have no effect, so that its check can end. */
export function isIgnored(signal: BlameSignal, context: AnalysisContext): boolean {
  return lastingAction(signal, context) === 'continue'
}

/** Whether the node rolls back now, to test the old version. */
export function goesBack(analysis: Analysis, context: AnalysisContext): boolean {
  if (analysis.state !== 'regressed' || analysis.question !== null) return false
  return lastingAction(blameSignalOf(analysis), context) === 'test-previous'
}

export function waitsForOldWorker(
  signal: BlameSignal,
  { hasOldWorkers, context }: { readonly hasOldWorkers: boolean; readonly context: AnalysisContext }
): boolean {
  return hasOldWorkers && blameFor(signal, { of: 'beside-old-worker' }, context).action === 'wait'
}
