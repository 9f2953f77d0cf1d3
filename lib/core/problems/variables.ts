/**
 * Which change of a channel's variables each node has, and whether its trouble has followed that change
 * or a switch of versions. It knows the names of variables, and no values.
 */
import { listFirst } from '../base/format-text.ts'
import { MINUTE, SECOND } from '../base/units.ts'
import { changeRef, isConfirmation } from '../trust/state/variable-changes.ts'
import { judgedChanges, type FleetView } from '../variables/current.ts'
import type { Verdict } from '../variables/verdict.ts'
import {
  factsOf,
  isFailing,
  servingRelease,
  worksAgain,
  type ChangeFacts,
  type NodeVariables,
  type ChannelFacts,
  type NodeFacts
} from './facts.ts'

const namedVariablesMax = 5

/** Oldest first. */
export function changeFacts(fleet: FleetView, channel: string): readonly ChangeFacts[] {
  return judgedChanges(fleet, channel)
    .filter(({ known }) => !isConfirmation(known))
    .map(({ known, verdict }) => ({
      ref: changeRef(known).slice(0, 16),
      names: known.body.edits.map(({ name }) => name),
      issuedMs: known.body.head.issuedMs,
      ageMs: fleet.nowMs - known.body.head.issuedMs,
      verdict
    }))
}

function hasChange(own: NodeVariables | undefined, { ref }: ChangeFacts): boolean {
  return own?.changes.some((one) => one.startsWith(ref)) === true
}

/**
 * A node takes all changes that have passed, and else the oldest without a verdict. If there is neither,
 * it is leaving one that has failed, or has got an open one with its first install.
 */
function changesOnTrial(
  own: NodeVariables | undefined,
  changes: readonly ChangeFacts[]
): readonly ChangeFacts[] {
  if (own?.state !== 'trying') return []
  const newest = changes.findLastIndex((one) => hasChange(own, one))
  const having = (verdict: Verdict | null, all: typeof changes = changes.slice(newest + 1)) =>
    all.filter((one) => one.verdict === verdict)
  const choices = [
    having('passed'),
    having(null).slice(0, 1),
    having('failed').slice(-1),
    having(null, changes)
  ]
  return choices.find(({ length }) => length > 0) ?? []
}

function variableNames(changes: readonly ChangeFacts[]): readonly string[] {
  return [...new Set(changes.flatMap(({ names }) => names))]
}

export interface VariablesTrial {
  readonly names: readonly string[]
  /** Whether the values have failed, and the previous ones are coming back. */
  readonly isReverting: boolean
}

export function describeTrial({ names, isReverting }: VariablesTrial): string {
  const list = listFirst(names, namedVariablesMax)
  return isReverting
    ? `going back to the previous ${names.length === 1 ? 'value' : 'values'} of ${list}`
    : `${names.length === 1 ? 'a new value' : 'new values'} of ${list} on trial`
}

/** The trial that a channel's nodes are in, with their names. Null if there is none. */
export function findTrial(
  nodes: readonly { readonly name: string; readonly variables?: NodeVariables }[],
  changes: readonly ChangeFacts[]
): (VariablesTrial & { readonly nodes: readonly string[] }) | null {
  const trying = nodes.filter(({ variables }) => changesOnTrial(variables, changes).length > 0)
  const tried = trying.flatMap(({ variables }) => changesOnTrial(variables, changes))
  if (tried.length === 0) return null
  const isReverting = tried.every(({ verdict }) => verdict === 'failed')
  return { names: variableNames(tried), isReverting, nodes: trying.map(({ name }) => name) }
}

/** A trouble that begins later than this after a change has probably another cause. */
const followsMs = 30 * MINUTE
/** Values with which the app has worked for this long do not explain what looks like an outage. */
const settledMs = 2 * MINUTE
/** A node's clock and a signer's may differ by this much. */
const skewMs = 2 * SECOND

/** How long ago the node's trouble began. */
export function troubleAgeMs({ observation, ageMs = 0 }: NodeFacts): number {
  const isTroubled = observation?.result === 'fails' || observation?.result === 'unconfirmed'
  return ageMs + (isTroubled ? observation.forMs : 0)
}

function switchAgeMs({ observation, ageMs = 0 }: NodeFacts): number | null {
  const runningMs = observation?.runningMs ?? null
  return runningMs === null ? null : ageMs + runningMs
}

/** Whether the node's version is known to have run for a long time before its trouble began. */
export function isLongAfterSwitch(node: NodeFacts): boolean {
  return (switchAgeMs(node) ?? 0) - troubleAgeMs(node) > followsMs
}

/** Whether the trouble has outlasted a switch of versions, so that switching back would not end it. */
export function failsOnBoth({ faults }: NodeFacts): boolean {
  return faults?.diagnosis?.shared?.isOngoing === true || Boolean(faults?.outage?.release)
}

export interface SuspectedVariables {
  readonly changes: readonly ChangeFacts[]
  readonly isOnTrial: boolean
}

/** Null unless variables were the last thing to change before the trouble, which other values do not have. */
export function suspectedVariables(
  channel: ChannelFacts,
  node: NodeFacts
): SuspectedVariables | null {
  const { changes = [], nodes } = channel
  const troubleMs = troubleAgeMs(node)
  const applied = changes.filter((one) => hasChange(node.variables, one)).slice(-1)
  // A node gets a change some time after it was signed, and dates only the last one that it got.
  const gotMs = node.observation?.variablesMs ?? null
  const earlier = changes.filter(({ ageMs }) => ageMs + skewMs >= (gotMs ?? 0) + (node.ageMs ?? 0))
  const [tried = []] = [earlier, changes]
    .map((list) => changesOnTrial(node.variables, list))
    .filter(({ length }) => length > 0)
  const isShared =
    failsOnBoth(node) ||
    nodes.some((one) => servingRelease(one) !== servingRelease(node) && isFailing(one))
  const withinMs = isShared || node.faults?.outage?.error ? settledMs : followsMs
  const dated = (list: readonly ChangeFacts[], isLast: boolean): readonly ChangeFacts[] =>
    list.map((one) =>
      isLast && gotMs !== null ? { ...one, ageMs: gotMs + (node.ageMs ?? 0) } : one
    )
  const onTrial = dated(tried, true).filter(({ ageMs }) => ageMs >= troubleMs)
  const inForce = dated(applied, tried.length === 0)
    .filter(({ ageMs }) => ageMs >= troubleMs && ageMs < troubleMs + withinMs)
    .filter((change) => isShared || !isVersionLater(channel, node, change))
  const suspects = onTrial.length > 0 ? onTrial : inForce
  const lacksThem = ({ variables }: NodeFacts): boolean =>
    variables?.state !== 'trying' && !suspects.some((one) => hasChange(variables, one))
  const failsAlike = (other: NodeFacts): boolean =>
    other.release === node.release && isFailing(other) && lacksThem(other)
  if (suspects.length === 0 || worksAgain(node) || nodes.some(failsAlike)) return null
  return { changes: suspects, isOnTrial: onTrial.length > 0 }
}

/** Whether the node has switched between the change and its trouble, or a later release may have migrated the data. */
function isVersionLater(channel: ChannelFacts, node: NodeFacts, change: ChangeFacts): boolean {
  const { issuedMs = 0 } = factsOf(channel, channel.rollout?.release)
  const switchMs = switchAgeMs(node) ?? Infinity
  return issuedMs > change.issuedMs || (switchMs <= change.ageMs && switchMs >= troubleAgeMs(node))
}

/** Follows the description of a trouble. Empty if no variables are suspected. */
export function describeSuspects(suspected: SuspectedVariables | null): string {
  if (suspected === null) return ''
  const { changes, isOnTrial } = suspected
  const names = variableNames(changes)
  if (!isOnTrial) return `it began after a change of ${listFirst(names, namedVariablesMax)}`
  const isReverting = changes.every(({ verdict }) => verdict === 'failed')
  return `${isReverting ? 'it is' : 'it has'} ${describeTrial({ names, isReverting })}`
}
