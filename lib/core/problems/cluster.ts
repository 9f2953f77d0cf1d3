/**
 * Finds the problems of a node in a cluster (a group of members), each with a text and suggested commands: a
 * lost quorum, stalled work, no peers, a canary that harms others, or a long wait to stop. See
 * docs/clusters.md.
 */
import { leavesMajority } from '../cutover/guard/majority.ts'
import { outageTimes } from '../cutover/guard/outage.ts'
import { describeStopWait, isBusy } from '../cutover/guard/wait-text.ts'
import { outcomeOf, type NodeFacts } from './facts.ts'
import { remedy, type Remedy } from './problem.ts'
import {
  abort,
  labelOf,
  onNode,
  publishFix,
  replaceVersion,
  showFailure,
  showOutput,
  type NodeProblem,
  type Subject
} from './remedies.ts'
import { roughly, seconds } from './wording.ts'

/** Another member, by its short key. */
type Member = { readonly key: string; readonly state: string }

export function clusterProblems(subject: Subject): readonly (NodeProblem | null)[] {
  // A node without peers cannot tell anything about the other members.
  const waits = isolation(subject) ? [isolation] : [blockedCanary, stopWait]
  return [lostQuorum, stalledWork, ...waits].map((find) => find(subject))
}

/** Whether a member has failed its health check together with others, for no longer than an election takes. */
export function mayBeElecting({ reason, faults }: NodeFacts): boolean {
  return reason?.kind === 'excused' && (faults?.app?.forMs ?? 0) < outageTimes.failoverMs
}

function lostQuorum(subject: Subject): NodeProblem | null {
  const { release, members } = subject.node.faults?.lostQuorum ?? {}
  if (release !== subject.node.release) return null
  return {
    kind: 'quorum',
    release,
    text: `${labelOf(subject.channel, release)} has crashed on ${members} members at once, which is more than the cluster can spare`,
    remedies: [showFailure(subject), ...replaceVersion(subject), publishFix(subject)]
  }
}

/** It blames no release, since the cause may be the member's keys, disk or network. */
function stalledWork(subject: Subject): NodeProblem | null {
  const { stalled, app } = subject.node.faults ?? {}
  if (stalled === undefined || app !== undefined) return null
  return {
    kind: 'stalled',
    text: `does no work, and counts as unavailable: the metric ${stalled.name} has not risen for ${roughly(stalled.forMs)}, while it rises on other members`,
    figure: seconds(stalled.forMs),
    remedies: [
      showOutput(subject, 'to find the cause'),
      publishFix(subject),
      removal(subject, subject.node.key.slice(0, 8))
    ]
  }
}

function isolation(subject: Subject): NodeProblem | null {
  const { release, faults: { isolated } = {} } = subject.node
  if (isolated === undefined) return null
  const cause = release === null ? 'the release' : labelOf(subject.channel, release)
  return {
    kind: 'waiting',
    text: `has had no peer for ${roughly(isolated.forMs)}, so the other members count it as unavailable, which can block their upgrades`,
    figure: seconds(isolated.forMs),
    remedies: [
      onNode(subject, 'to find out why', { kind: 'node-doctor' }),
      onNode(subject, `if ${cause} blocks the connections`, { kind: 'node-force-rollback' })
    ]
  }
}

/** A canary blocks its rollout while members that were healthy before its upgrade are not. */
function blockedCanary(subject: Subject): NodeProblem | null {
  const { node, channel } = subject
  const { release, faults: { canary } = {} } = node
  if (canary === undefined || canary.members.length === 0) return null
  if (release === null || outcomeOf(channel, release) !== null) return null
  const { members, forMs } = canary
  // The upgrade of a leader causes an election, during which every member fails its health check.
  if (forMs < outageTimes.failoverMs) return null
  const label = labelOf(channel, release)
  const purpose = `to install ${label} on the other members anyway`
  const isLacking = subject.isLocal || channel.nodes.some((one) => one.release !== release)
  const widen = isLacking ? [remedy(purpose, { kind: 'widen-all', release })] : []
  const lost = describeMembers(subject, { cause: 'unavailable', members })
  // A machine that is off is the likelier cause, also of the failures of the other members.
  const silent = members.filter(({ state }) => state === 'silent')
  // A member that answers has its own failure to show, and is not to be revoked. Only signers can ask it.
  const repair = memberRemedies(subject, silent) ?? []
  const inspect =
    silent.length > 0 || subject.isLocal ? [] : (memberRemedies(subject, members) ?? []).slice(0, 1)
  return {
    kind: 'canary',
    severity: silent.length === members.length ? 'warning' : 'critical',
    release,
    text: `the rollout is blocked: since this canary started ${label}, its group has lost ${lost}`,
    figure: seconds(forMs),
    remedies: [...repair, abort(subject, release), ...widen, ...inspect]
  }
}

/** The node keeps its app running, because its hook is busy or a stop would leave too few members available. */
function stopWait(subject: Subject): NodeProblem | null {
  const { waiting, plannedSwitch, app } = subject.node.faults ?? {}
  if (waiting === undefined || waiting.cause === 'busy') return null
  // At a block height every member's app stops, and they wait a minute for each other.
  if (plannedSwitch && (isBusy(waiting) || (plannedSwitch.state === 'due' && app))) return null
  const figure = seconds(waiting.forMs)
  const kind = 'waiting'
  if (waiting.cause === 'long-busy') {
    const text = `has been busy for ${roughly(waiting.forMs)}: its hooks.idle or hooks.before does not let the app stop`
    const purpose = 'end the work or repair the hook; to find it'
    return {
      kind,
      text,
      figure,
      remedies: [onNode(subject, purpose, { kind: 'node-config-show' })]
    }
  }
  // An election, or one late rise of a reading, passes by itself.
  const mayPass = waiting.members.every(({ state }) => state === 'down' || state === 'stalled')
  if (mayPass && waiting.members.length > 0 && waiting.forMs < outageTimes.failoverMs) return null
  const text = `may not stop its app, and has waited ${roughly(waiting.forMs)} for ${describeMembers(subject, waiting)}`
  const noPeer = onNode(subject, 'to see why it has no peer', { kind: 'node-doctor' })
  return { kind, text, figure, remedies: memberRemedies(subject, waiting.members) ?? [noPeer] }
}

function describeMembers(
  { channel }: Subject,
  wait: { readonly cause: string; readonly members: readonly Member[] }
): string {
  return describeStopWait(wait, (key) => {
    const name = channel.names?.get(key)
    return name && name !== key ? `${name} (${key})` : key
  })
}

/** What helps with the first of these members, or null if there is none. */
function memberRemedies(subject: Subject, members: readonly Member[]): readonly Remedy[] | null {
  // A key is part of a command, so a node must not be able to put anything else there.
  const member = members.find(({ key }) => /^[a-z\d]{8}$/.test(key))
  if (member === undefined) return null
  const { key, state } = member
  const name = subject.channel.names?.get(key) || key
  if (state === 'outdated') {
    const purpose = `run the current ota-node on ${name}; to check, on that server`
    return [remedy(purpose, { kind: 'node-version' })]
  }
  if (state === 'restarting' || state === 'next')
    return [remedy(`to see what ${name} is doing`, { kind: 'nodes' })]
  if (state === 'silent') {
    const purpose = `start or reconnect ${name}, whose app may still be working; to check, on that server`
    return [remedy(purpose, { kind: 'node-status' }), removal(subject, key)]
  }
  const isShared = state === 'down' && subject.node.withholdsFailures !== true
  const repair = isShared
    ? remedy(`repair ${name}; to see its failure`, { kind: 'why', node: key })
    : remedy(`repair ${name}; to see its failure, on that server`, {
        kind: state === 'down' ? 'node-why' : 'node-status'
      })
  return [repair, removal(subject, key)]
}

/** A revoked member no longer counts, so the others would stop although the cluster may still need its vote. */
function removal({ node: { group } }: Subject, key: string): Remedy {
  const condition = 'only if it has left the cluster for good'
  const purpose =
    group === undefined || leavesMajority({ ...group, members: group.members - 1 })
      ? condition
      : `${condition}, add a replacement first, or the next stop leaves no majority; then`
  return remedy(purpose, { kind: 'revoke', node: key })
}
