/**
 * Tells a publisher, which cannot read the values, which changes of a channel's environment variables are in
 * force. A change's verdict is stated by a signer, or else is the majority of the nodes that have tried it.
 */
import { compareText } from '../base/bytes.ts'
import type { ChangeTrials } from '../evidence/change-trials.ts'
import { changeRefBytes, type EarlierChange } from '../records/authority/variables.ts'
import type { KnownChange } from '../trust/state/known-statement.ts'
import type { TrustState } from '../trust/state/trust-state.ts'
import { changeRef, channelChanges, isConfirmation } from '../trust/state/variable-changes.ts'
import { isVotingOver, majorityOf, type Verdict } from './verdict.ts'

export interface JudgedChange {
  readonly known: KnownChange
  readonly verdict: Verdict | null
  /** Whether the verdict can no longer change. */
  readonly isFinal: boolean
}

export interface FleetView {
  readonly trustState: TrustState
  readonly trials: Pick<ChangeTrials, 'reports'>
  readonly nowMs: number
}

/** Oldest first. */
export function judgedChanges(
  { trustState, trials, nowMs }: FleetView,
  channel: string
): readonly JudgedChange[] {
  const { changes, verdicts } = channelChanges(trustState, channel)
  return changes.map((known) => {
    const stated = verdicts.get(changeRef(known))
    if (stated !== undefined) return { known, verdict: stated, isFinal: true }
    const reports = trials.reports(known)
    return { known, verdict: majorityOf(reports), isFinal: isVotingOver(reports, nowMs) }
  })
}

/** By name, the change that last set it, among those that have not failed. */
export function currentNames(changes: readonly JudgedChange[]): ReadonlyMap<string, JudgedChange> {
  const names = new Map<string, JudgedChange>()
  for (const change of changes.filter(({ verdict }) => verdict !== 'failed')) {
    for (const { name, action } of change.known.body.edits) {
      if (action === 'unset') names.delete(name)
      else names.set(name, change)
    }
  }
  return new Map([...names].toSorted(([a], [b]) => compareText(a, b)))
}

/** The verdict that a signer may state: a failure at once, a pass once it cannot be outvoted. */
export function verdictToState({ verdict, isFinal }: JudgedChange): Verdict | null {
  return verdict === 'failed' || isFinal ? verdict : null
}

/**
 * What the next change states about the earlier ones. It leaves out those whose every name is finally
 * overridden, and a removal once nothing is left to remove. Nodes then drop them.
 */
export function listEarlier(changes: readonly JudgedChange[]): readonly EarlierChange[] {
  const stated = changes.map((change) => ({
    known: change.known,
    // Older nodes put a confirmation on trial like any change, and this ends that trial.
    verdict: isConfirmation(change.known) ? 'failed' : (verdictToState(change) ?? ('open' as const))
  }))
  const edits = ({ known }: (typeof stated)[number], name: string): boolean =>
    known.body.edits.some((edit) => edit.name === name)
  return stated
    .filter(({ known, verdict }, index) => {
      if (verdict !== 'passed') return true
      const [before, after] = [stated.slice(0, index), stated.slice(index + 1)]
      return known.body.edits.some(
        ({ name, action }) =>
          !after.some((other) => other.verdict === 'passed' && edits(other, name)) &&
          (action !== 'unset' ||
            before.some((other) => other.verdict !== 'failed' && edits(other, name)))
      )
    })
    .map(({ known, verdict }) => ({ ref: known.id.slice(0, changeRefBytes), verdict }))
}
