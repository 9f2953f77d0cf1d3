/**
 * The input and state of `decideVariables`, which decides the environment variables of a node's app. Signers
 * publish changes, a server tries one (a trial) and votes, and the votes give its verdict: passed or failed.
 */
import type { Trial as TrialResult } from '../records/evidence/types.ts'
import type { AppFacts, Trial } from './trial.ts'
import { noVariables, type OpenedChange, type VariableSet } from './values.ts'
import type { RememberedVerdict, Report, Verdict } from './verdict.ts'

export interface ChangeFacts extends OpenedChange {
  /** The verdict that a signer has stated. */
  readonly stated: Verdict | null
  /** Whether it passed here, and its signers were then removed by a trust that did not keep it. */
  readonly isLapsed: boolean
  /** Those of the other servers and of this one. */
  readonly reports: readonly Report[]
  readonly ownReport: Report | null
  /** Whether it was signed in the last minutes, so that no verdict can be on its way. */
  readonly isFresh: boolean
  /** How many of the channel's servers come before this one, apart from those that skip it. */
  readonly position: number
}

export interface VariablesInput {
  readonly nowMs: number
  /** Oldest first. */
  readonly changes: readonly ChangeFacts[]
  /** False if some are known to be missing. */
  readonly isComplete: boolean
  /** The server's own variables, which win. */
  readonly own: Readonly<Record<string, string>>
  readonly app: AppFacts
  /** Whether another server of the channel runs an app. */
  readonly isServedElsewhere: boolean
}

/** What survives a restart. A trial does not, so a restarted app has values that have worked. */
export interface VariablesMemory {
  /** What the fleet has approved, or a first install tries. Every other release starts with these. */
  readonly approved: VariableSet
  /** What the installed release has worked with. */
  readonly working: VariableSet
  readonly workingRelease: string | null
  readonly verdicts: Readonly<Record<string, RememberedVerdict>>
}

export interface VariablesState extends VariablesMemory {
  readonly trial: Trial | null
  /** When this process first saw each change. */
  readonly seenMs: Readonly<Record<string, number>>
  /** Changes that this server cannot try, because its own settings override them. */
  readonly skipped: readonly string[]
  /** The last values that did not come into force here. */
  readonly rejected: {
    readonly set: VariableSet
    readonly why: 'failed' | 'restart'
    readonly tries: number
    readonly atMs: number
  } | null
}

export const emptyVariablesState: VariablesState = {
  approved: noVariables,
  working: noVariables,
  workingRelease: null,
  verdicts: {},
  trial: null,
  seenMs: {},
  skipped: [],
  rejected: null
}

export interface Vote extends TrialResult {
  readonly ref: string
}

/** A next state, and the reports to publish. */
export interface Step {
  readonly state: VariablesState
  readonly votes: readonly Vote[]
  /** Whether the process with the previous values must end, so that no exit can bring them back. */
  readonly endsStandby?: boolean
}
