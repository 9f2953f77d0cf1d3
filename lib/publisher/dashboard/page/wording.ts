/** Rewords the fleet's data for people, on the page and in a terminal. The JSON stays as it is. */
import type { ProcessChecks } from '../../../core/records/process-checks.ts'
import type { Problem, Remedy } from '../../../core/problems/problem.ts'
import type { NodeList, NodeRow } from '../../fleet/types.ts'

export type KnownNodes = Pick<NodeList, 'nodes' | 'sample'>

/** Nodes choose their names, so only a plain word may become part of a command. */
const plainName = /^[a-z\d][\w.-]{0,39}$/i

/** The command with the node's name in place of its key, if that can mean no other node. */
export function withNodeName(remedy: Remedy, { nodes, sample }: KnownNodes): string {
  // `revoke` cannot be undone, so it keeps the key.
  if (sample || !('node' in remedy) || remedy.kind === 'revoke') return remedy.command
  const node = nodes.find(({ key }) => key.startsWith(remedy.node))
  if (node === undefined || !plainName.test(node.name)) return remedy.command
  const word = node.name.toLowerCase()
  const isRival = ({ key, name }: NodeRow): boolean =>
    !plainName.test(name) || name.toLowerCase() === word || key.startsWith(word.padEnd(6))
  if (nodes.some((other) => other !== node && isRival(other))) return remedy.command
  return remedy.argv.with(remedy.argv.indexOf(remedy.node), node.name).join(' ')
}

/** One cause is shown as one problem, without its symptoms on each node. */
export function distinctProblems(problems: readonly Problem[]): readonly Problem[] {
  return problems.filter(({ explainedBy }) => explainedBy === undefined)
}

/**
 * A node reports `upgrading` during its shadow run too, which can be long before its turn. It reports
 * `held` also when its operator has rolled the release back.
 */
export function shownNodeState({ state, pace, reason }: NodeRow): string {
  if (state === 'held' && reason?.code === 'operator') return 'rolled back'
  return state === 'upgrading' && pace?.awaits?.kind === 'shadow' ? 'testing' : state
}

/** One sentence in place of the same note on every row; null if some nodes lack the note. */
export function inviteNote(nodes: readonly NodeRow[]): string | null {
  const isCommon = nodes.length > 1 && nodes.every((node) => node.detailWithoutInvite !== undefined)
  return isCommon ? 'each of these nodes still has its invite file' : null
}

export function shownDetail(node: NodeRow, hasInviteNote: boolean): string {
  return (hasInviteNote ? node.detailWithoutInvite : null) ?? node.detail
}

/** The process of `start` has the name `web`, even in a program that serves no requests. */
export function shownProcessName({ name, checks }: ProcessChecks, all: readonly unknown[]): string {
  if (name !== 'web' || checks.includes('requests') || checks.includes('measuring')) return name
  if (all.length === 1) return 'the app'
  return checks.includes('probe') ? name : 'the main process'
}
