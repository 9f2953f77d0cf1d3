/** The conditions that depend only on the release and this machine. */
import { dataFormatOf, preventsReturn } from '../../records/authority/data-format.ts'
import type { Policy } from '../../records/authority/policy.ts'
import { wireVersions } from '../../records/frames/connection.ts'
import { findUnmet } from '../../records/ota-json/requirements.ts'
import { compareToInstalled } from '../../trust/state/release-order.ts'
import type { RolloutContext } from '../progress/context.ts'
import { result, type CheckOutcome, type ConditionResults } from '../state/decision.ts'
import { matchesSelector, unmetRequirement } from './operator-conditions.ts'
import { canMigrateSchema, checkUpgradePath } from './version-step.ts'
import { selectArtifact } from './select-artifact.ts'

/** Whether the release is meant for this node and can run on it. */
export function eligibilityConditions(context: RolloutContext): ConditionResults {
  const { input, facts } = context
  const { policy } = facts.rollout
  const { self } = input
  const { artifacts, channel } = facts.known.body
  const offer = selectArtifact(artifacts, self.platform)
  const hasTree = result(offer.artifact !== null, offer.text)
  const { requires, selector } = policy.targeting
  const isNewEnough = findUnmet(requires, { daemon: self.daemon ?? '' }) === null
  const supportsProtocol =
    requires.protoLow <= wireVersions.high && requires.protoHigh >= wireVersions.low
  const unfit =
    schemaMismatch(context) ??
    unmetRequirement(context) ??
    self.keyring?.problemWith(input.trustState, facts.known.body) ??
    null
  return {
    platform: offer.code === null ? hasTree : { ...hasTree, code: offer.code },
    channel: result(channel === self.channel, `channel ${channel}`),
    selector: result(
      matchesSelector(input, facts),
      selector === '' ? 'no selector' : `for ${selector}`
    ),
    requirements: result(
      isNewEnough && supportsProtocol && unfit === null,
      unfit ?? requiredText(policy, supportsProtocol),
      canMigrateSchema(facts.known.body, input.node.schema) ? undefined : 'schema'
    ),
    ...checkUpgradePath(
      { trustState: input.trustState, running: input.node.running, channel },
      policy
    ),
    policy: result(facts.invalid === null, facts.invalid ?? 'policy is valid'),
    era: eraCondition(context)
  }
}

/** Why the release cannot take over the node's data, as known before its tree is downloaded. */
function schemaMismatch({ input, facts }: RolloutContext): string | null {
  const { schema, convertedBy } = input.node
  const { body } = facts.known
  const own = dataFormatOf(body)
  if (!canMigrateSchema(body, schema)) {
    const { schemas } = body.policy.targeting.requires
    const accepted = new Set([...schemas, ...(own === null ? [] : [own.schema])])
    return `requires state schema ${[...accepted].join(' or ')}, this node has ${schema}`
  }
  if (convertedBy === undefined || compareToInstalled(convertedBy.body, body) <= 0) return null
  return preventsReturn(dataFormatOf(convertedBy.body), own)
    ? `${convertedBy.body.label || 'a later release'} may have converted the data on this node`
    : null
}

/** Describes the release's daemon requirements. A protocol mismatch takes priority. */
function requiredText({ targeting }: Policy, supportsProtocol: boolean): string {
  const { daemon, protoLow, protoHigh } = targeting.requires
  if (!supportsProtocol) return `requires gossip protocol ${protoLow} to ${protoHigh}`
  return daemon === '' ? 'nothing required' : `requires daemon ${daemon}`
}

/**
 * A release waits until the eras it requires are active. A trial must not span the start of an era,
 * because a failure could then be caused by either.
 */
function eraCondition({ input, facts, wakeup }: RolloutContext): CheckOutcome {
  const { targeting, time } = facts.rollout.policy
  const active = input.self.eras?.active ?? []
  const nextMs = input.self.eras?.nextMs ?? null
  const missing = targeting.requires.eras.filter((name) => !active.includes(name))
  if (missing.length > 0) return result(false, `requires era ${missing.join(', ')} to be active`)
  const isNear = nextMs !== null && nextMs <= input.nowMs + time.trialMs
  if (isNear && !wakeup.reached(nextMs)) return result(false, 'an era would begin during its trial')
  return result(true, active.length === 0 ? 'no era' : `era ${active.at(-1) ?? ''}`)
}
