/**
 * In a public network, a node's operator has no keys and cannot change a release. This removes the
 * advice for signers from what such an operator reads. The servers of a private network belong to its
 * signers, so they keep it.
 */
import { remedy, type Outlook, type Problem, type Remedy } from '../../../core/problems/problem.ts'
import type { NodeStatus } from '../../../daemon/status/node-status.ts'
import { replaceSignersAdvice } from '../../../core/records/released-sentences.ts'

const explain = remedy('to see the details', { kind: 'node-why' })
const rollBack = remedy('to return this node to the previous version', { kind: 'node-rollback' })
const withdrawals = new Set<Remedy['kind']>(['abort', 'rollback', 'go-forward'])

/** The status with only such remedies as the node's operator can apply. */
export function forOperator(status: NodeStatus): NodeStatus {
  const { isPublic, problems, outlook } = status
  if (isPublic !== true || problems === undefined) return status
  return {
    ...status,
    problems: problems.map((problem) => withOwnRemedies(problem, status)),
    ...(outlook?.needsPerson && { outlook: withOwnCommands(outlook) })
  }
}

/** An alternative must not take the place of a recommended command that only the signers can run. */
function withOwnCommands(outlook: Outlook): Outlook {
  const own = outlook.remedies.filter(({ audience }) => audience === 'operator')
  if (own[0] === outlook.remedies[0]) return { ...outlook, remedies: own }
  const purpose = 'that is up to those who publish it; to see the details'
  return { ...outlook, remedies: [{ ...explain, purpose }] }
}

function withOwnRemedies(problem: Problem, { running, previous, wayBack }: NodeStatus): Problem {
  const canRollBack =
    previous !== null && wayBack !== 'none' && problem.release === running?.release
  const all = problem.remedies
  const own = all.filter(({ audience }) => audience === 'operator')
  // If other members are merely off, a rollback would stop one more of them for nothing.
  const awaitsMembers = problem.kind === 'canary' && problem.severity === 'warning'
  const withdraws = !awaitsMembers && all.some(({ kind }) => withdrawals.has(kind))
  const isOffered = own.some(({ kind }) => kind === rollBack.kind)
  const mayRollBack = withdraws && !isOffered && canRollBack
  const remedies = [...own, ...(mayRollBack ? [rollBack] : [])]
  return { ...problem, remedies: remedies.length === 0 ? [explain] : remedies }
}

export function withoutSignersAdvice(line: string): string {
  return replaceSignersAdvice(line, "the network's signers can change that")
}
