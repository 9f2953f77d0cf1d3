/** The checks of `ota.json` that cannot run on a node, and so judge no release there. */
import type { BrokenCheck } from '../records/node-faults.ts'
import { showFailure, type Subject } from './remedies.ts'
import type { Problem } from './types.ts'

export function describeBrokenCheck({ kind, names, cause }: BrokenCheck): string {
  if (kind !== 'metric') return `${[kind, ...names].join('.')} ${cause}`
  return `${names.length === 1 ? 'metric' : 'metrics'} ${names.join(', ')} cannot be read: ${cause}`
}

export function checkProblem(subject: Subject): Omit<Problem, 'channel' | 'node'> | null {
  const { release, faults: { brokenChecks = [], app } = {} } = subject.node
  // An app that is down explains its checks, and is listed itself.
  if (brokenChecks.length === 0 || app !== undefined) return null
  const tryIt = { purpose: "to try the release's checks", command: 'ota-publish try DIR' }
  return {
    kind: 'check',
    severity: 'warning',
    release,
    text: `a check in ota.json judges no release: ${brokenChecks.map(describeBrokenCheck).join('; ')}`,
    figure: null,
    remedies: [showFailure(subject), ...(subject.isLocal ? [] : [tryIt])]
  }
}
