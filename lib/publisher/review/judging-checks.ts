/** Says what will judge a release on the nodes. */
import { pluralize } from '../../core/base/format-text.ts'
import { formatDuration } from '../../core/base/quantities.ts'
import { MINUTE } from '../../core/base/units.ts'
import { planRules } from '../../core/evidence/modes.ts'
import { describeBrokenCheck, isTestedByPeers } from '../../core/problems/node.ts'
import {
  hasVerify,
  withWorkChecks,
  workChecksOf
} from '../../core/records/authority/pace-extension.ts'
import { unreachableText } from '../../core/records/node-faults.ts'
import type { Policy } from '../../core/records/authority/policy.ts'
import { isDataRelease } from '../../core/records/ota-json/data-release.ts'
import type { OtaJson } from '../../core/records/ota-json/types.ts'
import {
  declarationOf,
  declaredReadings
} from '../../core/rollout/analysis/checks/declared/checks.ts'
import { analysisSettings } from '../../core/rollout/plan/analysis-settings.ts'
import { expectedDuration } from '../../core/rollout/plan/duration.ts'
import { describeRisePace, fleetPace, type FleetPace } from '../estimate/fleet-pace.ts'
import type { NodeRow } from '../fleet/types.ts'

interface Subject {
  readonly otaJson: OtaJson
  /** That of the release in service: `none` before the first, and `unknown` without its files. */
  readonly previous: OtaJson | 'none' | 'unknown'
  readonly policy: Policy
  readonly isOpen: boolean
  /** The nodes of the channel, as far as they are known. */
  readonly nodes?: readonly Pick<
    NodeRow,
    'member' | 'state' | 'release' | 'faults' | 'checks' | 'pace'
  >[]
}

/** The checks that will apply, and why any others will not. */
interface Checks {
  readonly active: readonly string[]
  readonly gaps: readonly string[]
  /** Whether a declared check does not count, since it cannot run on most nodes. */
  readonly hasBrokenCheck?: boolean
}

const none: Checks = { active: [], gaps: [] }

/** The first line completes "judged". Empty for files that the node neither runs nor activates. */
export function describeJudging(subject: Subject): readonly string[] {
  const { otaJson, policy } = subject
  const isData = isDataRelease(otaJson)
  if (isData && otaJson.activate === undefined) return []
  const { isImmediate, isHotfix } = planRules(policy)
  const isRollback = isImmediate && !isHotfix
  const declared = isRollback ? [] : [readings(subject), peerTest(subject)]
  const verify = { ...none, active: hasVerify(policy) ? ['verify.run'] : [] }
  const all = [ownChecks(subject), planMetrics(subject), verify, ...declared]
  const { active, gaps, hasBrokenCheck } = combined(all)
  const hasProbe = otaJson.health.probe.tag !== 'alive'
  if (active.length > 0)
    return [`by ${[...active, ...(hasProbe ? ['its probe'] : [])].join(', ')}`, ...gaps]
  const remedies = isData
    ? '"metrics"'
    : '"metrics", "verify.peer", "verify.run" or "handover.proxy"'
  return [
    `only by whether it keeps running${hasProbe ? ' and passes its probe' : ''}`,
    ...gaps,
    ...(isRollback || hasBrokenCheck || (subject.previous === 'none' && gaps.length > 0)
      ? []
      : [`to judge its work, set ${remedies} in ota.json`])
  ]
}

/** What sets the pace of the rollout. Without its files, the plan says whether readings judge the release. */
export function expectedPace({
  otaJson,
  policy,
  nodes = []
}: Pick<Subject, 'policy' | 'nodes'> & { readonly otaJson?: OtaJson | undefined }): FleetPace {
  const members = nodes.filter(({ member }) => member)
  const mayRise =
    workChecksOf(policy) === 'active' && (!otaJson || risingReadings(otaJson).length > 0)
  return fleetPace(members.length > 0 ? members : nodes, { mayRise })
}

function risingReadings(otaJson: OtaJson): readonly string[] {
  return declaredReadings(otaJson)
    .filter(
      ({ bad, source, progress }) => bad === 'down' && source !== 'ratio' && progress !== false
    )
    .map(({ name }) => name)
}

/** Null if no node will wait noticeably for one of these readings to rise. */
function describeRises(subject: Subject, names: readonly string[]): string | null {
  const { rises } = expectedPace(subject)
  const waits = !planRules(subject.policy).isImmediate
    ? 'each step waits for two rises'
    : `the first node waits up to ${formatDuration(analysisSettings(subject.policy).maxWarmUpMs)} for two rises`
  if (rises === null || names.length === 0) return null
  if (rises === 'unknown')
    return `longer if ${names.join(' or ')} rises seldom, as a block height can: ${waits}`
  return `metric ${rises.name} rises ${describeRisePace(rises)}, and ${waits}`
}

/** What the rollout waits for besides the plan's own times. */
export function describeDelays(subject: Subject): readonly string[] {
  const text = 'counted from when a member is online: none is now, and followers do not go first'
  return [...(awaitsMember(subject) ? [text] : []), ...describeCheckDelays(subject)]
}

function awaitsMember({ policy, previous, isOpen, nodes = [] }: Subject): boolean {
  const online = nodes.filter(({ state }) => state !== 'offline')
  if (isOpen || previous === 'none' || online.length === 0) return false
  return !planRules(policy).hasStages && !online.some(({ member }) => member)
}

function describeCheckDelays(subject: Subject): readonly string[] {
  const { otaJson, policy } = subject
  const { isImmediate, isHotfix } = planRules(policy)
  if ((isImmediate && !isHotfix) || subject.previous === 'none') return []
  const compared = readings(subject).active
  const working = declaredReadings(otaJson).filter(
    ({ name, bad }) => bad === 'down' && compared.includes(`metric ${name}`)
  )
  const rising = risingReadings(otaJson).filter((name) => compared.includes(`metric ${name}`))
  const rises = describeRises(subject, rising)
  if (rises !== null) return [rises]
  const isAssumed = !isImmediate && workChecksOf(policy) === 'active' && !hasVerify(policy)
  if (!isAssumed || working.length + peerTest(subject).active.length > 0) return []
  const unchecked = { ...policy, ext: withWorkChecks(policy.ext, false) }
  const minutes = Math.ceil(expectedDuration(unchecked).withoutTrafficMs / MINUTE)
  return [
    `about ${formatDuration(minutes * MINUTE)} without traffic, since no check shows its work`
  ]
}

function ownChecks({ otaJson, policy }: Subject): Checks {
  const { policy: analysis } = analysisSettings(policy)
  const hasWorkers = otaJson.processes?.some(({ schedule }) => schedule === null) === true
  const compared = [
    ...(otaJson.handover.proxy === 'off' ? [] : ['its requests']),
    ...(hasWorkers ? ["its workers' errors and activity"] : [])
  ]
  return analysis === 'off' ? none : { ...none, active: compared }
}

/** A check counts only if it can run on most nodes. A new release cannot repair its baseline. */
function unlessBroken(
  subject: Subject,
  kind: 'metric' | 'verify.peer',
  name: string,
  label: string
): Checks {
  const nodes = (subject.nodes ?? []).filter(
    ({ member, state, release }) =>
      (member || subject.isOpen) && release !== null && state !== 'offline' && state !== 'unknown'
  )
  const faults = nodes.flatMap(({ faults: { brokenChecks = [], app, peerTest: own } = {} }) => {
    const found = brokenChecks.find(
      (one) => one.kind === kind && (kind !== 'metric' || one.names.includes(name))
    )
    if (app !== undefined) return []
    if (found) return describeBrokenCheck(kind === 'metric' ? { ...found, names: [name] } : found)
    return kind === 'verify.peer' && own?.state === 'unreachable' ? unreachableText : []
  })
  const [cause] = faults
  if (cause === undefined) return { ...none, active: [label] }
  // Only the nodes that had testers to ask know whether the peer test works.
  const working =
    kind === 'metric' ? nodes.length - faults.length : nodes.filter(isTestedByPeers).length
  const isCounted = working > faults.length
  const gap = `${isCounted ? '' : `not by ${label}: `}on ${faults.length} of ${pluralize(nodes.length, 'node')}, ${cause}`
  return { active: isCounted ? [label] : [], gaps: [gap], hasBrokenCheck: !isCounted }
}

function combined(all: readonly Checks[]): Checks {
  return {
    active: all.flatMap(({ active }) => active),
    gaps: all.flatMap(({ gaps }) => gaps),
    hasBrokenCheck: all.some((one) => one.hasBrokenCheck)
  }
}

function planMetrics(subject: Subject): Checks {
  const { policy, metrics } = analysisSettings(subject.policy)
  if (policy === 'off') return none
  return combined(
    metrics.map(({ name }) => unlessBroken(subject, 'metric', name, `the plan's metric ${name}`))
  )
}

function readings(subject: Subject): Checks {
  const { otaJson, previous } = subject
  const old = typeof previous === 'string' ? null : previous
  const declaration = declarationOf(otaJson, old, [])
  if (declaration === null) return none
  const names = declaration.readings.map(({ name }) => name)
  const isRead = (name: string): boolean =>
    previous === 'unknown' || old?.metrics?.read.some((one) => one.name === name) === true
  const read = combined(
    names.filter(isRead).map((name) => unlessBroken(subject, 'metric', name, `metric ${name}`))
  )
  return {
    ...read,
    gaps: [
      ...read.gaps,
      ...names
        .filter((name) => !isRead(name))
        .map((name) => `metric ${name} is new, so it is compared from the next release on`),
      ...declaration.removed.map((name) => `metric ${name} is no longer compared`)
    ]
  }
}

const untested = (reason: string): Checks => ({ ...none, gaps: [`not tested by peers: ${reason}`] })

function peerTest(subject: Subject): Checks {
  const { otaJson, previous, policy, isOpen } = subject
  const hadTest = typeof previous !== 'string' && previous.peerTest !== undefined
  if (otaJson.peerTest === undefined) return hadTest ? untested('verify.peer was removed') : none
  if (isOpen) return untested('an open network has no members to ask')
  if (!hadTest && previous !== 'unknown')
    return untested(
      'they run the command of their own release, so verify.peer applies from the next release on'
    )
  if (policy.plan.nodes >= 3) return unlessBroken(subject, 'verify.peer', '', 'verify.peer')
  return { ...none, gaps: ['verify.peer needs three members to fail a release'] }
}
