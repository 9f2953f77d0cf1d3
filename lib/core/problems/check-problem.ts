/** The checks of `ota.json` that cannot run on a node, and so judge no release there. */
import type { BrokenCheck } from '../records/node-faults.ts'
import type { NodeFacts } from './facts.ts'
import { showFailure, type Subject } from './remedies.ts'
import { remedy } from './remedy.ts'
import type { Problem } from './types.ts'

/** Behind NAT, a node often cannot reach its own public address either, so that proves no mistake. */
export const failedPeerTestText =
  'no member passes verify.peer.run against the node, probably because of NAT or a firewall, unless the command itself is at fault'

function isFailedPeerTest({ kind, names }: BrokenCheck): boolean {
  return kind === 'verify.peer' && names.includes('run')
}

export function isTestedByPeers({ checks = [] }: Pick<NodeFacts, 'checks'>): boolean {
  return checks.some((one) => one.checks.includes('peers'))
}

export function describeBrokenCheck(check: BrokenCheck): string {
  const { kind, names, cause } = check
  if (isFailedPeerTest(check)) return failedPeerTestText
  if (kind !== 'metric') return `${[kind, ...names].join('.')} ${cause}`
  return `${names.length === 1 ? 'metric' : 'metrics'} ${names.join(', ')} cannot be read: ${cause}`
}

export function checkProblem(subject: Subject): Omit<Problem, 'channel' | 'node'> | null {
  const { release, faults: { brokenChecks = [], app } = {} } = subject.node
  const mistakes = brokenChecks.filter((check) => !isFailedPeerTest(check))
  // A test that passes against other nodes is sound.
  const isInDoubt =
    brokenChecks.some(isFailedPeerTest) && !subject.channel.nodes.some(isTestedByPeers)
  // An app that is down explains its checks, and is listed itself.
  if ((mistakes.length === 0 && !isInDoubt) || app !== undefined) return null
  const texts = [
    mistakes.length > 0 &&
      `a check in ota.json gives no result: ${mistakes.map(describeBrokenCheck).join('; ')}`,
    isInDoubt && failedPeerTestText
  ]
  const tryIt = remedy("to try the release's checks", { kind: 'try' })
  return {
    kind: 'check',
    severity: 'warning',
    release,
    text: texts.filter((text) => text !== false).join('; '),
    figure: null,
    remedies: [showFailure(subject), ...(subject.isLocal ? [] : [tryIt])]
  }
}
