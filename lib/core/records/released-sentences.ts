/**
 * Recovers facts, such as the kind of a failure, from text: a status may lack the fields for them, and a log
 * has none. No other file parses such text. A reason says why a node waits or has failed; a finding is a
 * symptom in a new version. Version 0.33.0 parses the same words, so `sentences` must not change.
 */

import {
  statusReason,
  type FindingKind,
  type ReasonKind,
  type StatusReason
} from './status-reason.ts'

export const sentences = {
  /** Whole texts of a reason. */
  excused: 'its probes are failing; it keeps running while its group may be the cause',
  download: 'not downloaded yet',
  /** The beginnings of a reason. */
  operatorRollback: "the previous version does not start after its operator's rollback",
  hostFault: 'host fault: ',
  oldVersionUnhealthy: 'host fault: the previous version was already unhealthy',
  rolledBack: 'rolled back after',
  followerTurn: 'followers upgrade at different times',
  /** The beginnings of a finding. The name of a signal follows `regression`. */
  regression: 'regression in ',
  failedTest: 'verify.run ',
  /** The end of a failed test that an outage would explain. */
  ambiguousTest: ': an outage, or a test that the old version cannot pass',
  /** The beginning of a stored failure. */
  startTimeout: 'not healthy within',
  /** The beginnings of the lines in which a service names its address. */
  seeding: 'seeding at ',
  dashboard: 'dashboard at '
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

/** Whether a host fault only says that the previous version was failing too. Nodes send no kind for it. */
export function readIsOldVersionUnhealthy(reason: Pick<StatusReason, 'text'> | null): boolean {
  return reason?.text.startsWith(sentences.oldVersionUnhealthy) === true
}

/** The kind of a finding, or of the finding that a reason quotes. */
export function readReleasedFinding(text: string): FindingKind | undefined {
  if (text.startsWith(sentences.failedTest))
    return text.includes(sentences.ambiguousTest) ? 'ambiguous-test' : 'test'
  if (outputSignals.some((signal) => text.includes(sentences.regression + signal))) return 'output'
  return text.includes(sentences.regression) ? 'measurement' : undefined
}

/** Whether a launcher has refused a start because it could not listen. It may be any released one. */
export function readIsListenRefusal(message: string): boolean {
  return /\blisten\b/.test(message)
}

/** What a seeder's log says about its start. A seeder has no control socket to ask. */
export function readSeederLog(lines: readonly string[]): {
  readonly lacksPort: boolean
  readonly addressLine: string | undefined
} {
  return {
    lacksPort: lines.some((line) => line.includes('port unavailable: ')),
    addressLine: lines.findLast((line) => line.startsWith(sentences.seeding))
  }
}

/** The address in the log of a dashboard's service. */
export function readDashboardUrl(lines: readonly string[]): string | undefined {
  const line = lines.find((one) => one.startsWith(sentences.dashboard))
  return line?.slice(sentences.dashboard.length).split(' ')[0]
}

const signersCommand = /ota-publish(?: [a-z-]+)+/
const signersAdvice =
  /ota-publish|--supersedes|\b(?:list|set|remove)\b.*ota\.json|ota\.json must change/
/** Advice that follows its diagnosis without a semicolon. */
const adviceAfterColon = /: (?=(?:list|if) [^;]*ota\.json)/
const onlyAdvice = /^(\s*)(?:to|if) [^:]*, run: ota-publish/
const appOutput = /^\s*(?:\| |says: |probe: )/

/**
 * A line of `status` or `why` with `referral` in place of its advice for signers. Released daemons and
 * stored failures have the diagnosis and its advice in one text. Quoted output of the app stays as it is.
 */
export function replaceSignersAdvice(line: string, referral: string): string {
  if (appOutput.test(line) || !signersAdvice.test(line)) return line
  const [first = '', ...rest] = line.replace(adviceAfterColon, '; ').split('; ')
  const kept = rest.filter((clause) => !signersAdvice.test(clause))
  const indent = onlyAdvice.exec(first)?.[1]
  if (indent !== undefined) return indent + [...kept, referral].join('; ')
  const head = first.replace(signersCommand, 'the signers')
  return [head, ...kept, ...(kept.length < rest.length ? [referral] : [])].join('; ')
}
