/**
 * Chooses the commands (remedies) that are suggested for a node's problem, and their order: the first is the
 * recommended one. Also judges whether only the old version fails, in which case finishing the rollout helps.
 */
import { SECOND } from '../base/units.ts'
import {
  awaitsAttempt,
  factsOf,
  isBlamedOn,
  isFailing,
  outcomeOf,
  servingRelease,
  type ChannelFacts,
  type NodeFacts
} from './facts.ts'
import { failsOnBoth, isLongAfterSwitch, suspectedVariables } from './variables.ts'
import { nextWiden, remedy, shortId, type Action, type Problem, type Remedy } from './problem.ts'
import { errorRates } from './wording.ts'

/** One node, and where it stands. */
export interface Subject {
  readonly node: NodeFacts
  readonly channel: ChannelFacts
  readonly isLocal: boolean
  /** The result of `failsOnlyOnOld`, which is the same for the whole channel. */
  readonly isOldVersionBroken: boolean
}

/** A problem of a `Subject`. By default it is a warning, about no release and without a figure. */
export type NodeProblem = Pick<Problem, 'kind' | 'text' | 'remedies'> &
  Partial<Pick<Problem, 'severity' | 'release' | 'process' | 'figure'>>

export function labelOf(channel: ChannelFacts, release: string): string {
  return factsOf(channel, release).label || shortId(release)
}

/** A program that embeds the library has no `ota-node`, and serves no logs. */
const showProgramState = remedy('to see its state', { kind: 'nodes' })

/** A command that has to be run on the node itself. */
export function onNode({ node, isLocal }: Subject, purpose: string, action: Action): Remedy {
  if (node.kind === 'library') return showProgramState
  return remedy(isLocal ? purpose : `${purpose}, on the server`, action)
}

export function showFailure(subject: Subject, purpose = 'to see the failure'): Remedy {
  const { node, isLocal } = subject
  if (node.withholdsFailures === true) return onNode(subject, purpose, { kind: 'node-why' })
  return remedy(purpose, isLocal ? { kind: 'node-why' } : { kind: 'why', node: shortId(node.key) })
}

export function showOutput(subject: Subject, purpose: string, process?: string): Remedy {
  const { node, isLocal } = subject
  const only = process === undefined ? {} : { process }
  if (isLocal || node.kind === 'library' || node.withholdsFailures === true)
    return onNode(subject, purpose, { kind: 'node-logs', ...only })
  return remedy(purpose, { kind: 'logs', node: shortId(node.key), ...only })
}

/** Whether the command only shows something. */
export function isInspection({ kind }: Remedy): boolean {
  return ['why', 'logs', 'nodes', 'node-why', 'node-logs'].includes(kind)
}

/** A command that changes something is recommended only if the evidence is clear. Otherwise one that shows it is. */
export function withEvidenceFirst(
  subject: Subject,
  remedies: readonly Remedy[]
): readonly Remedy[] {
  const [first] = remedies
  if (first === undefined || isJustified(subject, first)) return remedies
  const evidence = remedies.find(isInspection) ?? showFailure(subject)
  return [evidence, ...remedies.filter((one) => one !== evidence)]
}

function isJustified({ node, channel }: Subject, action: Action): boolean {
  if (action.kind === 'abort') return isBlamedOn(channel, action.release)
  if (action.kind === 'widen-all') return (channel.rollout?.passes ?? 0) > 0
  return (action.kind !== 'rollback' && action.kind !== 'go-forward') || !hasOtherCause(node)
}

/** Whether the version has long worked here, or prints that a service is down. */
function hasOtherCause(node: NodeFacts): boolean {
  return isLongAfterSwitch(node) || Boolean(node.faults?.outage?.error)
}

export function abort({ channel }: Subject, release: string): Remedy {
  const verb = outcomeOf(channel, release) === 'halted' ? 'end the rollout of' : 'stop'
  return remedy(`to ${verb} ${labelOf(channel, release)}`, { kind: 'abort', release })
}

/** For a rollback that is the newest release, the command that returns to the release which it has rejected. */
export function goForward({ node, channel }: Subject, release: string): Remedy | null {
  const [newest] = channel.releases
  const rollsBack = newest?.release === release ? newest.rollsBack : undefined
  if (rollsBack === undefined) return null
  const condition = hasOtherCause(node) ? 'if the rollback is the cause, ' : ''
  const purpose = `${condition}to go forward to ${labelOf(channel, rollsBack)} again`
  return remedy(purpose, { kind: 'go-forward', channel: channel.channel, release: rollsBack })
}

export function publishFix({ channel }: Subject): Remedy {
  const purpose = 'to publish a fix, which goes first to the members that need it'
  return remedy(purpose, { kind: 'release', channel: channel.channel })
}

/** `widen --all` would also end the checks of the later stages. */
export function accept(channel: ChannelFacts, release: string): Remedy {
  const { stages = 0 } = factsOf(channel, release)
  return remedy('to accept that', nextWiden(release, channel.rollout?.stage ?? 0, stages))
}

/** The command that undoes the change of variables, or else of version, that preceded the failure. */
export function undoChange(subject: Subject): readonly Remedy[] {
  return undoVariables(subject) ?? replaceVersion(subject)
}

/** Null if no variables are suspected. `env undo` reverses only the last change, and none that has failed. */
export function undoVariables({ node, channel }: Subject): readonly Remedy[] | null {
  const suspected = suspectedVariables(channel, node)
  if (suspected === null) return null
  const last = channel.changes?.at(-1)
  const isSuspected = suspected.changes.some(({ ref }) => ref === last?.ref)
  if (last === undefined || !isSuspected || last.verdict === 'failed') return []
  // Without `--force`, the previous values would wait for the end of the trial.
  const action = { channel: channel.channel, isForced: last.verdict === null }
  return [remedy('to restore the previous values', { kind: 'undo-variables', ...action })]
}

export function replaceVersion(subject: Subject): readonly Remedy[] {
  const { node, channel } = subject
  const { rollout, inService, releases } = channel
  if (node.release === null || node.state === 'rolling-back') return []
  const forward = goForward(subject, node.release)
  if (forward !== null) return failsOnBoth(node) ? [] : [forward]
  if (factsOf(channel, node.release).isConversion && outcomeOf(channel, node.release) !== null)
    return [publishFix(subject)]
  if (rollout !== null && rollout.outcome !== 'completed') {
    const { release, outcome, passes = 0, admitsEveryNode } = rollout
    if (node.release === release) return outcome === 'aborted' ? [] : [abort(subject, release)]
    if (!subject.isOldVersionBroken || admitsEveryNode || factsOf(channel, release).isPaused)
      return []
    const label = labelOf(channel, release)
    const purpose =
      passes > 0
        ? `to give every node ${label}, which works`
        : `if ${label} works, to give it to every node`
    return [remedy(purpose, { kind: 'widen-all', release })]
  }
  if (failsOnBoth(node)) return []
  if (node.release !== inService?.release) return undoOwnRollback(subject)
  if (node.release === releases.at(-1)?.release) return []
  const purpose = `if ${labelOf(channel, node.release)} is the cause`
  return [remedy(purpose, { kind: 'rollback', channel: channel.channel })]
}

/** For a node whose operator has rolled back the release in service. */
function undoOwnRollback(subject: Subject): readonly Remedy[] {
  const { node, channel } = subject
  const { release } = channel.inService ?? {}
  const { isAborted, isPaused } = factsOf(channel, release)
  const isRejected = node.state === 'held' && node.reason?.code === 'operator'
  if (!isRejected || node.target !== release || isAborted || isPaused) return []
  const purpose = `if the rollback is the cause, to start ${labelOf(channel, release)} again`
  return [onNode(subject, purpose, { kind: 'node-clear', release })]
}

export function explainWait(subject: Subject): Remedy {
  return onNode(subject, 'to see what it waits for', { kind: 'node-why' })
}

/** Reports can spend this long in transit, so events on two nodes that are closer have no known order. */
const transitMs = 2 * SECOND
/** A process can pass its probe, or try to connect, for this long after its service has gone. */
const probeLagMs = 45 * SECOND

/** Whether any node has seen something against the release, even if that proves nothing yet. */
export function isDoubted(channel: ChannelFacts, release: string): boolean {
  const doubts = (node: NodeFacts): boolean => {
    const { app, errors, regression, diagnosis, processes, finding } = node.faults ?? {}
    const hasFault = [app, errors, regression, diagnosis, processes, finding].some(Boolean)
    if (servingRelease(node) === release && (hasFault || isFailing(node))) return true
    const { state, reason } = node
    const hasLeft =
      state === 'rolling-back' || reason?.kind === 'rolled-back' || reason?.code === 'operator'
    if (node.target === release && hasLeft) return true
    return awaitsAttempt(node, release) || errorRates(node, release).figure !== null
  }
  return isBlamedOn(channel, release) || channel.nodes.some(doubts)
}

/** Whether half of the nodes without the release of the open rollout have failed while each node with it has worked. */
export function failsOnlyOnOld(channel: ChannelFacts): boolean {
  const { nodes, rollout } = channel
  if (rollout?.outcome !== null || rollout.retrying.size > 0) return false
  const canaries = nodes.filter(({ release }) => release === rollout.release)
  const others = nodes.filter(({ release }) => release !== null && release !== rollout.release)
  const failing = others.filter(
    (other) => isFailing(other) && canaries.every((one) => hasWorkedMeanwhile(one, other))
  )
  const isMost = failing.length > 0 && 2 * failing.length >= others.length
  return isMost && canaries.length > 0 && !isDoubted(channel, rollout.release)
}

/** Whether the canary has worked after the other node's failure began, and before it ended. */
function hasWorkedMeanwhile(canary: NodeFacts, other: NodeFacts): boolean {
  const [worked, failed] = [agesOf(canary), agesOf(other)]
  // A probe that passes says nothing about requests.
  const isAboutProbes = other.state === 'down' || other.state === 'unhealthy'
  const isWorking = worked.result === 'works' || (isAboutProbes && worked.result === 'passes')
  if (!isWorking || failed.result !== 'fails') return false
  const lastMs = isAboutProbes ? (canary.ageMs ?? 0) : worked.lastMs
  const neededMs = isAboutProbes ? probeLagMs : transitMs
  return failed.firstMs - lastMs >= neededMs && worked.firstMs - failed.lastMs >= neededMs
}

/** How long ago the node first and last saw the result that it reports. */
function agesOf({ observation, ageMs: reportMs = 0 }: NodeFacts) {
  const { result, forMs = 0, ageMs = 0 } = observation ?? {}
  return { result, firstMs: reportMs + forMs, lastMs: reportMs + ageMs }
}
