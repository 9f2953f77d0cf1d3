/** Chooses the commands that help with a problem. */
import type { ChannelFacts, NodeFacts } from './facts.ts'
import type { Remedy } from './types.ts'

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
const showProgramState: Remedy = { purpose: 'to see its state', command: 'ota-publish nodes' }

/** A command that has to be run on the node itself. */
export function onNode({ node, isLocal }: Subject, purpose: string, command: string): Remedy {
  if (node.kind === 'library') return showProgramState
  return { purpose: isLocal ? purpose : `${purpose}, on the server`, command }
}

export function showFailure(subject: Subject): Remedy {
  const { node, isLocal } = subject
  if (node.withholdsFailures === true) return onNode(subject, 'to see the failure', 'ota-node why')
  const command = isLocal ? 'ota-node why' : `ota-publish why ${shortId(node.key)}`
  return { purpose: 'to see the failure', command }
}

export function showOutput({ node, isLocal }: Subject, purpose: string): Remedy {
  if (node.kind === 'library') return showProgramState
  return { purpose, command: isLocal ? 'ota-node logs' : `ota-publish logs ${shortId(node.key)}` }
}

export function abort({ channel }: Subject, release: string): Remedy {
  const purpose = `to stop ${labelOf(channel, release)}`
  return { purpose, command: `ota-publish abort ${shortId(release)}` }
}

/** For a rollback that runs, the command that returns to the release which it has rejected. */
export function goForward({ channel }: Subject, release: string): Remedy | null {
  const { rollsBack } = channel.releases.find((one) => one.release === release) ?? {}
  if (rollsBack === undefined) return null
  const flag = channel.channel === 'stable' ? '' : ` --channel ${channel.channel}`
  const command = `ota-publish rollback --to ${shortId(rollsBack)} --force${flag}`
  return { purpose: `to go forward to ${labelOf(channel, rollsBack)} again`, command }
}

/** Whether the release converts the data one way. */
export function isConversion({ releases }: ChannelFacts, release: string): boolean {
  return releases.some((one) => one.release === release && one.isConversion === true)
}

export function publishFix({ channel }: Subject): Remedy {
  const flag = channel.channel === 'stable' ? '' : ` --channel ${channel.channel}`
  const purpose = 'to publish a fix, which goes first to the members that need it'
  return { purpose, command: `ota-publish release DIR${flag}` }
}

export function resume(release: string): Remedy {
  return { purpose: 'if an outage caused it', command: `ota-publish resume ${shortId(release)}` }
}

export function acceptResources(release: string): Remedy {
  return { purpose: 'to accept that', command: `ota-publish widen ${shortId(release)} --all` }
}

export function acceptOutput(release: string): Remedy {
  return { purpose: 'if that is harmless', command: `ota-publish widen ${shortId(release)}` }
}

/** For a node whose running version fails: the command that replaces that version, if one does. */
export function replaceVersion(subject: Subject): readonly Remedy[] {
  const { node, channel, failsOnlyOldVersion } = subject
  const { rollout, inService, releases } = channel
  if (node.release === null) return []
  const forward = goForward(subject, node.release)
  if (forward !== null && node.release === releases[0]?.release) return [forward]
  const isOpen = rollout?.release === node.release && rollout.outcome === null
  if (isConversion(channel, node.release) && !isOpen) return [publishFix(subject)]
  if (rollout !== null && rollout.outcome !== 'completed') {
    const { release, outcome } = rollout
    if (node.release === release) return outcome === 'aborted' ? [] : [abort(subject, release)]
    if (outcome !== null || rollout.admitsEveryNode === true) return []
    const purpose = `to give every node ${labelOf(channel, release)}, which works`
    const command = `ota-publish widen ${shortId(release)} --all`
    return failsOnlyOldVersion ? [{ purpose, command }] : []
  }
  if (node.release !== inService?.release || node.release === releases.at(-1)?.release) return []
  const flag = channel.channel === 'stable' ? '' : ` --channel ${channel.channel}`
  const purpose = `if ${labelOf(channel, node.release)} is the cause`
  return [{ purpose, command: `ota-publish rollback${flag}` }]
}
