import { statusReason, type StatusReason } from '../../core/records/status-reason.ts'
import type { NodeState } from '../../core/records/status-report.ts'
import type { CheckKind } from '../../core/rollout/state/decision.ts'

/** Replacements for condition texts that may quote local paths, settings or the operator. */
const publicTexts: Readonly<Record<string, string>> = {
  age: "waiting for its operator's policy.minAge",
  hold: 'held or skipped by its operator',
  quarantine: 'the release is quarantined',
  requirements: 'the release is incompatible with this machine',
  space: 'not enough disk space',
  window: 'waiting for a maintenance window'
}
const finalConditions = new Set(['order', 'quarantine', 'abort', 'floor', 'channel', 'selector'])
const operatorConditions = new Set(['level', 'hold', 'pin', 'age', 'consent'])

export interface ReportedState {
  readonly state: NodeState
  readonly reason: StatusReason | null
}

/** The state that a node publishes while it does not run a release, from its first unmet condition. */
export function waitingState(
  conditions: readonly {
    readonly id: string
    readonly ok: boolean | null
    readonly kind?: CheckKind
    readonly text: string
  }[],
  isInstalled: boolean
): ReportedState {
  const unmet = conditions.find(({ ok }) => ok === false)
  if (unmet === undefined) return { state: 'upgrading', reason: null }
  const { id, kind, text } = unmet
  // There is nothing to wait for if the release was stopped or is not meant for this node.
  if (isInstalled && finalConditions.has(id)) return { state: 'running', reason: null }
  const state = operatorConditions.has(id) ? 'held' : 'waiting'
  // These two quote nothing of the machine, and so may be published.
  if (kind === 'schema' || kind === 'range') return { state, reason: statusReason(id, text) }
  return { state, reason: statusReason(id, publicTexts[id] ?? text, { kind }) }
}
