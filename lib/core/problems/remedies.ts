/** Chooses the commands that help with a problem. */
import { isBlamedOn, type ChannelFacts, type NodeFacts } from './facts.ts'
import { failsOnBoth, isLongAfterSwitch, suspectedVariables } from './last-change.ts'
import { nextWiden, remedy, type Action, type Remedy } from './remedy.ts'

/** One node, and where it stands. */
export interface Subject {
  readonly node: NodeFacts
  readonly channel: ChannelFacts
  readonly isLocal: boolean
  /** Whether most nodes that lack the release being rolled out fail, and none that runs it. */
  readonly oldVersionFailure: 'certain' | 'undated' | null
}

const shortId = (id: string): string => id.slice(0, 8)

export function labelOf({ releases }: ChannelFacts, release: string): string {
  return releases.find((one) => one.release === release)?.label || shortId(release)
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

const inspections = new Set<Remedy['kind']>(['why', 'logs', 'nodes', 'node-why', 'node-logs'])

/**
 * A command that shows the evidence comes before the abort of a release that is not blamed, and before
 * the undoing of a switch that the trouble has not closely followed.
 */
export function withEvidenceFirst(
  subject: Subject,
  remedies: readonly Remedy[]
): readonly Remedy[] {
  const [first] = remedies
  const isEarly =
    first?.kind === 'abort'
      ? !isBlamedOn(subject.channel, first.release)
      : (first?.kind === 'rollback' || first?.kind === 'go-forward') && hasOtherCause(subject.node)
  if (!isEarly) return remedies
  const evidence = remedies.find(({ kind }) => inspections.has(kind)) ?? showFailure(subject)
  return [evidence, ...remedies.filter((one) => one !== evidence)]
}

/** Whether the version has long worked here, or prints that a service is down. */
function hasOtherCause(node: NodeFacts): boolean {
  return isLongAfterSwitch(node) || Boolean(node.faults?.outage?.error)
}

export function abort({ channel }: Subject, release: string): Remedy {
  const purpose = `to stop ${labelOf(channel, release)}`
  return remedy(purpose, { kind: 'abort', release })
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

/** Whether the release converts the data one way. */
export function isConversion({ releases }: ChannelFacts, release: string): boolean {
  return releases.some((one) => one.release === release && one.isConversion === true)
}

export function publishFix({ channel }: Subject): Remedy {
  const purpose = 'to publish a fix, which goes first to the members that need it'
  return remedy(purpose, { kind: 'release', channel: channel.channel })
}

export function resume(release: string): Remedy {
  return remedy('if an outage caused it', { kind: 'resume', release })
}

/** `widen --all` would also end the checks of the later stages. */
export function acceptResources({ releases, rollout }: ChannelFacts, release: string): Remedy {
  const { stages = 0 } = releases.find((one) => one.release === release) ?? {}
  return remedy('to accept that', nextWiden(release, rollout?.stage ?? 0, stages))
}

export function acceptOutput(release: string): Remedy {
  return remedy('if that is harmless', { kind: 'widen', release })
}

/** For a node whose app fails: the command that undoes the change which that has followed, if one does. */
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
  const { node, channel, oldVersionFailure } = subject
  const { rollout, inService, releases } = channel
  if (node.release === null) return []
  const forward = goForward(subject, node.release)
  if (forward !== null) return failsOnBoth(node) ? [] : [forward]
  const isOpen = rollout?.release === node.release && rollout.outcome === null
  if (isConversion(channel, node.release) && !isOpen) return [publishFix(subject)]
  if (rollout !== null && rollout.outcome !== 'completed') {
    const { release, outcome } = rollout
    if (node.release === release) return outcome === 'aborted' ? [] : [abort(subject, release)]
    const { isPaused } = releases.find((one) => one.release === release) ?? {}
    if (outcome !== null || rollout.admitsEveryNode === true || isPaused === true) return []
    const label = labelOf(channel, release)
    const purpose =
      oldVersionFailure === 'certain'
        ? `to give every node ${label}, which works`
        : `if ${label} works, to give it to every node`
    return oldVersionFailure === null ? [] : [remedy(purpose, { kind: 'widen-all', release })]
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
  const { isAborted, isPaused } = channel.releases.find((one) => one.release === release) ?? {}
  const isRejected = node.state === 'held' && node.reason?.code === 'operator'
  if (!isRejected || node.target !== release || isAborted === true || isPaused === true) return []
  const purpose = `if the rollback is the cause, to start ${labelOf(channel, release)} again`
  return [onNode(subject, purpose, { kind: 'node-clear', release })]
}
