/** Rewords the fleet's data for people, on the page and in a terminal. The JSON stays as it is. */
import type { ProcessChecks } from '../../../core/records/process-checks.ts'
import type { Remedy } from '../../../core/problems/remedy.ts'
import type { Problem } from '../../../core/problems/types.ts'
import type { Clause, NodeList, NodeRow, RolloutSummary } from '../../fleet/types.ts'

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
 * The clauses that add to what stands above them. The outlook has the commands, and the cause of a halt
 * is told by the outlook or by a problem.
 */
export function shownClauses(
  { clauses, outlook, state, label, release }: RolloutSummary,
  problems: readonly Problem[]
): readonly Clause[] {
  if (outlook?.needsPerson !== true) return clauses
  const isListed = distinctProblems(problems).some(
    (one) => one.kind === 'failed' && one.release === release
  )
  const isTold = state === 'halted' && (isListed || outlook.cause === 'lost')
  return clauses
    .filter(({ kind }) => kind !== 'advice')
    .map((one) =>
      isTold && one.kind === 'verdict' ? { ...one, text: `${label} was halted` } : one
    )
}

export function joinClauses(all: readonly Clause[]): string {
  return `${all.map(({ text }) => text).join('; ')}.`
}

/** That code says only that the node will not try the release again. Scripts look for it in JSON. */
export function withoutQuarantineCode(text: string): string {
  // oxlint-disable-next-line messages/no-matching -- It only hides a code from people.
  return text.replaceAll(' (QUARANTINED)', '').replaceAll('(QUARANTINED, ', '(')
}

/** A node reports `upgrading` during its shadow run too, which can be long before its turn. */
export function shownNodeState({ state, pace }: NodeRow): string {
  return state === 'upgrading' && pace?.awaits?.kind === 'shadow' ? 'testing' : state
}

/** One sentence in place of the same note on every row; null if some nodes lack the note. */
export function inviteNote(nodes: readonly NodeRow[]): string | null {
  const isCommon = nodes.length > 1 && nodes.every((node) => node.detailWithoutInvite !== undefined)
  return isCommon ? 'each of these nodes still has its invite file' : null
}

export function shownDetail(node: NodeRow, hasInviteNote: boolean): string {
  return withoutQuarantineCode((hasInviteNote ? node.detailWithoutInvite : null) ?? node.detail)
}

/** The process of `start` has the name `web`, even in a program that serves no requests. */
export function shownProcessName({ name, checks }: ProcessChecks, all: readonly unknown[]): string {
  if (name !== 'web' || checks.includes('requests') || checks.includes('measuring')) return name
  if (all.length === 1) return 'the app'
  return checks.includes('probe') ? name : 'the main process'
}
