/**
 * In a public network, a node's operator has no keys and cannot change a release. This removes the
 * advice for signers from what such an operator reads. The servers of a private network belong to its
 * signers, so they keep it.
 */
import type { Problem, Remedy } from '../../../core/problems/types.ts'
import type { NodeStatus } from '../../../daemon/status/node-status.ts'

const signersCommand = /ota-publish(?: [a-z-]+)+/
const signersAdvice =
  /ota-publish|--supersedes|\b(?:list|set|remove)\b.*ota\.json|ota\.json must change/
/** Advice that follows its diagnosis without a semicolon. */
const adviceAfterColon = /: (?=(?:list|if) [^;]*ota\.json)/
const appOutput = /^\s*(?:\| |says: |probe: )/
const referral = "only the network's signers can change that"

const explain: Remedy = { purpose: 'to see the details', command: 'ota-node why' }
const rollBack: Remedy = {
  purpose: 'to return this node to the previous version',
  command: 'ota-node rollback'
}

/** The status with only such remedies as the node's operator can apply. */
export function forOperator(status: NodeStatus): NodeStatus {
  const { isPublic, problems } = status
  if (isPublic !== true || problems === undefined) return status
  return { ...status, problems: problems.map((problem) => withOwnRemedies(problem, status)) }
}

function withOwnRemedies(problem: Problem, { running, previous, wayBack }: NodeStatus): Problem {
  const canRollBack =
    previous !== null && wayBack !== 'none' && problem.release === running?.release
  const own = problem.remedies.filter(({ command }) => !signersCommand.test(command))
  const withdraws = problem.remedies.some(({ command }) => / (?:abort|rollback)\b/.test(command))
  const isOffered = own.some(({ command }) => command.startsWith(rollBack.command))
  const mayRollBack = withdraws && !isOffered && canRollBack
  const remedies = [...own, ...(mayRollBack ? [rollBack] : [])]
  return { ...problem, remedies: remedies.length === 0 ? [explain] : remedies }
}

/** One line of output without its advice for signers. Quoted output of the app stays as it is. */
export function withoutSignersAdvice(line: string): string {
  if (appOutput.test(line) || !signersAdvice.test(line)) return line
  const [first = '', ...rest] = line.replace(adviceAfterColon, '; ').split('; ')
  const kept = rest.filter((clause) => !signersAdvice.test(clause))
  const head = first.replace(signersCommand, 'the signers')
  return [head, ...kept, ...(kept.length < rest.length ? [referral] : [])].join('; ')
}

/** The remedy of a finding of `doctor`, which can consist of nothing but advice for signers. */
export function remedyForOperator(remedy: string): string {
  if (!signersAdvice.test(remedy)) return remedy
  const request = /^(ask [^:]*): ota-publish/.exec(remedy)?.[1]
  const [first = ''] = remedy.split(/[;:,] /)
  return (
    request ?? (signersAdvice.test(first) ? referral : `${first}, or ask the network's signers`)
  )
}
