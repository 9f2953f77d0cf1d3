/** Finds the change that a node's trouble has followed: new variables, or the switch to its version. */
import { listFirst } from '../base/format-text.ts'
import { MINUTE, SECOND } from '../base/units.ts'
import type { ChannelFacts, NodeFacts } from './facts.ts'
import { worksAgain } from './observation.ts'
import { isFailing } from './old-version-failure.ts'
import {
  changesOnTrial,
  describeTrial,
  hasChange,
  namesOf,
  type ChangeFacts
} from './variable-changes.ts'

/** A trouble that begins later than this after a change has probably another cause. */
const followsMs = 30 * MINUTE
/** Values with which the app has worked for this long do not explain what looks like an outage. */
const settledMs = 2 * MINUTE
/** A node's clock and a signer's may differ by this much. */
const skewMs = 2 * SECOND
const namedMax = 5

/** Since when the node has had its trouble, as an age. An older node does not say. */
function troubleAgeMs({ observation, ageMs = 0 }: NodeFacts): number {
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
  const isShared = failsOnBoth(node) || nodes.some((one) => failsOnAnotherVersion(one, node))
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

/** The failures of a node that rolls back are still those of the version which it leaves. */
function failsOnAnotherVersion(other: NodeFacts, node: NodeFacts): boolean {
  const isLeaving = [other, node].some(({ state }) => state === 'rolling-back')
  return other.release !== node.release && isFailing(other) && !isLeaving
}

/** Whether the node has switched between the change and its trouble, or a later release may have migrated the data. */
function isVersionLater(
  { releases, rollout }: ChannelFacts,
  node: NodeFacts,
  change: ChangeFacts
): boolean {
  const { issuedMs = 0 } = releases.find(({ release }) => release === rollout?.release) ?? {}
  const switchMs = switchAgeMs(node) ?? Infinity
  return issuedMs > change.issuedMs || (switchMs <= change.ageMs && switchMs >= troubleAgeMs(node))
}

/** Follows the description of a trouble. Empty if no variables are suspected. */
export function describeSuspects(suspected: SuspectedVariables | null): string {
  if (suspected === null) return ''
  const { changes, isOnTrial } = suspected
  const names = namesOf(changes)
  if (!isOnTrial) return `it began after a change of ${listFirst(names, namedMax)}`
  const isReverting = changes.every(({ verdict }) => verdict === 'failed')
  return `${isReverting ? 'it is' : 'it has'} ${describeTrial({ names, isReverting })}`
}
