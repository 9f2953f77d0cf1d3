/** Chooses the commands that help with a problem. */
import { isBlamedOn, type ChannelFacts, type NodeFacts } from './facts.ts'
import { nextWiden, remedy, type Action, type Remedy } from './remedy.ts'

/** One node, and where it stands. */
export interface Subject {
  readonly node: NodeFacts
  readonly channel: ChannelFacts
  readonly isLocal: boolean
  /** Whether most nodes that lack the release being rolled out fail, and none that runs it. */
  readonly failsOnlyOldVersion: boolean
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

export function showFailure(subject: Subject): Remedy {
  const { node, isLocal } = subject
  const purpose = 'to see the failure'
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

/** An abort is final. So for a release that is not blamed, a command that shows the evidence comes first. */
export function withEvidenceFirst(
  subject: Subject,
  remedies: readonly Remedy[]
): readonly Remedy[] {
  const [first] = remedies
  if (first?.kind !== 'abort' || isBlamedOn(subject.channel, first.release)) return remedies
  const evidence = remedies.find(({ kind }) => inspections.has(kind)) ?? showFailure(subject)
  return [evidence, ...remedies.filter((one) => one !== evidence)]
}

export function abort({ channel }: Subject, release: string): Remedy {
  const purpose = `to stop ${labelOf(channel, release)}`
  return remedy(purpose, { kind: 'abort', release })
}

/** For a rollback that is the newest release, the command that returns to the release which it has rejected. */
export function goForward({ channel }: Subject, release: string): Remedy | null {
  const [newest] = channel.releases
  const rollsBack = newest?.release === release ? newest.rollsBack : undefined
  if (rollsBack === undefined) return null
  const purpose = `to go forward to ${labelOf(channel, rollsBack)} again`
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

/** For a node whose running version fails: the command that replaces that version, if one does. */
export function replaceVersion(subject: Subject): readonly Remedy[] {
  const { node, channel, failsOnlyOldVersion } = subject
  const { rollout, inService, releases } = channel
  if (node.release === null) return []
  const forward = goForward(subject, node.release)
  if (forward !== null) return [forward]
  const isOpen = rollout?.release === node.release && rollout.outcome === null
  if (isConversion(channel, node.release) && !isOpen) return [publishFix(subject)]
  if (rollout !== null && rollout.outcome !== 'completed') {
    const { release, outcome } = rollout
    if (node.release === release) return outcome === 'aborted' ? [] : [abort(subject, release)]
    const { isPaused } = releases.find((one) => one.release === release) ?? {}
    if (outcome !== null || rollout.admitsEveryNode === true || isPaused === true) return []
    const purpose = `to give every node ${labelOf(channel, release)}, which works`
    return failsOnlyOldVersion ? [remedy(purpose, { kind: 'widen-all', release })] : []
  }
  if (node.release !== inService?.release || node.release === releases.at(-1)?.release) return []
  const purpose = `if ${labelOf(channel, node.release)} is the cause`
  return [remedy(purpose, { kind: 'rollback', channel: channel.channel })]
}
