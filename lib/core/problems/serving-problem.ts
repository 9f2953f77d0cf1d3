/** A finding against the version that a node serves. It is listed until the node leaves that version. */
import { analysisCodes } from '../records/status-report.ts'
import { errorRates } from './error-rates.ts'
import {
  abort,
  acceptResources,
  goForward,
  labelOf,
  onNode,
  undoChange,
  showFailure,
  showOutput,
  type Subject
} from './remedies.ts'
import { remedy } from './remedy.ts'
import { comparedRoute, describeRoute, withDetails } from './route-text.ts'
import type { Problem } from './types.ts'

export function servingProblem(subject: Subject): Omit<Problem, 'channel' | 'node'> | null {
  const { node, channel } = subject
  const { release, reason, faults: { finding } = {} } = node
  const found = finding?.text ?? (reason?.code === analysisCodes.hold ? reason.text : undefined)
  if (release === null || found === undefined) return null
  if (finding?.state === 'variables') return variablesQuestion(subject, found)
  if (finding?.state === 'standstill') return standstill(subject, found)
  if (finding?.state === 'unconfirmed') return unconfirmedReading(subject, release, found)
  if (finding?.state === 'worse') return worseReading(subject, found)
  // During a rollback, the node's release is already the previous one, which the finding is not about.
  if (node.state === 'rolling-back' && node.target !== release) return null
  const facts = channel.releases.find((one) => one.release === release)
  const { text: errors } = errorRates(node, release)
  // Nobody is advised to accept a version that also fails clearly more requests. A pause refuses it.
  const accept =
    errors === '' && facts?.isPaused !== true ? [acceptResources(channel, release)] : []
  const problem = {
    release,
    text: withDetails(
      `${labelOf(channel, release)} measures worse: ${found}`,
      errors,
      describeRoute(comparedRoute(node, release))
    ),
    figure: null,
    remedies: [
      facts?.isAborted === true
        ? showFailure(subject)
        : (goForward(subject, release) ?? abort(subject, release))
    ]
  }
  if (finding?.state === 'regressed')
    return { ...problem, kind: 'regression', severity: 'critical' }
  const hold = { ...problem, kind: 'resources', severity: 'warning' } as const
  const outcome = channel.rollout?.release === release ? channel.rollout.outcome : 'replaced'
  // A question needs its answer even after the rollout, since the node may go back.
  const isAsking = finding?.state === 'question' && facts?.isAborted !== true
  if (isAsking) return { ...hold, remedies: [...hold.remedies, ...accept, showFailure(subject)] }
  if (outcome === null) return { ...hold, remedies: [...hold.remedies, ...accept] }
  const isWaived =
    outcome === 'completed' || channel.inService?.release === release || facts?.isWidened === true
  return isWaived ? null : hold
}

/** No version is to blame as far as the nodes can tell, but all of them may run the same faulty one. */
function standstill(subject: Subject, text: string): Omit<Problem, 'channel' | 'node'> {
  return {
    kind: 'reading',
    severity: 'critical',
    release: null,
    text: `${text}, so the node keeps its version`,
    figure: null,
    remedies: [showOutput(subject, 'to find the cause'), ...undoChange(subject)]
  }
}

/** A test of the old version is a problem of its own, until it has ended without an answer. */
function worseReading(subject: Subject, found: string): Omit<Problem, 'channel' | 'node'> | null {
  const { node, channel } = subject
  const { release, step } = node.faults?.turn ?? {}
  const facts = channel.releases.find((one) => one.release === release)
  const isUnclear = step === 'outage' && node.release !== release
  if (release === undefined || (node.release !== release && !isUnclear)) return null
  const label = labelOf(channel, release)
  const text = isUnclear
    ? `${found} to ${label}, also after a return to the old version, so Upswell cannot tell whether the release is the cause`
    : `${found} to ${label}, so its pass is suspended`
  const accept = remedy('to accept that', { kind: 'widen', release })
  const answers = [
    goForward(subject, release) ?? abort(subject, release),
    ...(facts?.isPaused === true ? [] : [accept])
  ]
  return {
    kind: 'reading',
    severity: isUnclear ? 'critical' : 'warning',
    release,
    text,
    figure: null,
    remedies: facts?.isAborted === true ? [showOutput(subject, 'to see its output')] : answers
  }
}

function unconfirmedReading(
  subject: Subject,
  release: string,
  text: string
): Omit<Problem, 'channel' | 'node'> {
  return {
    kind: 'reading',
    severity: 'warning',
    release,
    text: `${text}; it keeps ${labelOf(subject.channel, release)}, which the members have completed`,
    figure: null,
    remedies: [
      showOutput(subject, 'to find the cause'),
      onNode(subject, 'to return to the previous version', { kind: 'node-rollback' })
    ]
  }
}

function variablesQuestion(
  { channel: { channel } }: Subject,
  text: string
): Omit<Problem, 'channel' | 'node'> {
  const purpose = 'to keep the new value or restore the old one'
  return {
    kind: 'variables',
    severity: 'warning',
    release: null,
    text: `with the new variables, ${text}`,
    figure: null,
    remedies: [remedy(purpose, { kind: 'set-variable', channel })]
  }
}

/** The running release stays clearly worse than the old version, and the node has no proof yet. */
export function doubtProblem(subject: Subject): Omit<Problem, 'channel' | 'node'> | null {
  const { node, channel } = subject
  const { compared } = node.faults?.diagnosis ?? {}
  // During a rollback, the node's release is already the previous one, while its target still serves.
  const isLeaving = node.state === 'rolling-back'
  const release = isLeaving ? node.target : node.release
  if (release === null || compared?.release !== release.slice(0, 8) || !compared.isInDoubt)
    return null
  const label = labelOf(channel, release)
  const route = describeRoute(compared.route)
  const isAborted = channel.releases.some((one) => one.release === release && one.isAborted)
  const next = isAborted
    ? 'its signers have aborted it'
    : isLeaving
      ? 'the node is rolling back'
      : 'it may still be warming up, and is measured for longer'
  return {
    kind: 'doubt',
    severity: 'warning',
    release,
    text: `${label} measures worse so far${route && `: ${route}`}; ${next}`,
    figure: null,
    remedies: [showOutput(subject, 'to see its output'), ...(isLeaving ? [] : undoChange(subject))]
  }
}
