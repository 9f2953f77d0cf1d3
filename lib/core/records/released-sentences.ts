/**
 * Up to 0.31.0, some facts travelled only as words. This is the one file that reads those words, and it
 * turns them into data. Released publishers read the same words from today's nodes, so `sentences` must
 * never change.
 */
import { statusReason, type FindingKind, type ReasonKind } from './status-reason.ts'
import type { StatusReason } from './status-reason.ts'

export const sentences = {
  /** Whole texts of a reason. */
  excused: 'its probes are failing; it keeps running while its group may be the cause',
  download: 'not downloaded yet',
  /** The beginnings of a reason. */
  operatorRollback: "the previous version does not start after its operator's rollback",
  hostFault: 'host fault: ',
  rolledBack: 'rolled back after',
  followerTurn: 'followers upgrade at different times',
  /** The beginnings of a finding. The name of a signal follows `regression`. */
  regression: 'regression in ',
  failedTest: 'verify.run ',
  /** The end of a failed test that an outage would explain. */
  ambiguousTest: ': an outage, or a test that the old version cannot pass'
} as const

const outputSignals = ['error output', 'worker activity']

/** The reason of a node that sends no kind. */
export function readReleasedReason({
  code,
  text,
  exitCode,
  signal
}: Pick<StatusReason, 'code' | 'text' | 'exitCode' | 'signal'>): StatusReason {
  const facts = { kind: reasonKindOf(text), findingKind: readReleasedFinding(text) }
  return statusReason(code, text, { ...facts, exitCode, signal })
}

function reasonKindOf(text: string): ReasonKind {
  if (text.startsWith(sentences.operatorRollback)) return 'operator-rollback'
  if (text === sentences.excused) return 'excused'
  if (text === sentences.download) return 'download'
  if (text.startsWith(sentences.hostFault)) return 'host-fault'
  if (text.startsWith(sentences.rolledBack)) return 'rolled-back'
  return text.startsWith(sentences.followerTurn) ? 'follower-turn' : 'general'
}

/** The kind of a finding, or of the finding that a reason quotes. */
export function readReleasedFinding(text: string): FindingKind | undefined {
  if (text.startsWith(sentences.failedTest))
    return text.includes(sentences.ambiguousTest) ? 'ambiguous-test' : 'test'
  if (outputSignals.some((signal) => text.includes(sentences.regression + signal))) return 'output'
  return text.includes(sentences.regression) ? 'measurement' : undefined
}

/** What an older daemon does not say about a remedy. Only the kinds that leave a release are read. */
export function readReleasedRemedy(command: string): {
  readonly audience: 'operator' | 'signers'
  readonly kind?: 'abort' | 'rollback' | 'node-rollback'
} {
  const [program, name] = command.split(' ')
  if (program !== 'ota-publish')
    return { audience: 'operator', ...(name === 'rollback' && { kind: 'node-rollback' }) }
  return { audience: 'signers', ...((name === 'abort' || name === 'rollback') && { kind: name }) }
}
