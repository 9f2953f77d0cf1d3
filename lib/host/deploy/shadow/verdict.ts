/**
 * Judges a shadow, a test start of a new version in a sandbox without a network (the jail). There are two
 * verdicts: whether the app worked, and whether its attempted outbound traffic (egress) was declared.
 */
import { findRow } from '../../../core/blame/blame.ts'
import { newDestinationRows } from '../../../core/blame/other-rows.ts'
import type { CheckRequirement } from '../../../core/cutover/state.ts'
import {
  destinationMatcher,
  namedMatcher,
  type Destination
} from '../../sandbox/egress/destination.ts'
import { evaluateEgress } from '../../sandbox/egress/verdict.ts'
import type { ObserverReason } from './messages.ts'
import type { ShadowAnswer } from './report.ts'
import type { JailRunResult } from './jail-run.ts'

export type ShadowReason = ObserverReason | 'phone-home' | 'shadow-write'

export interface ShadowVerdict {
  readonly shadow: ShadowAnswer
  /** A `fail` without a `reason` is left to the release's signers to decide. */
  readonly egress: ShadowAnswer
  /** The release ran, but the result says nothing about it. */
  readonly inconclusive: boolean
  readonly reason: ShadowReason | null
  readonly why: readonly string[]
  readonly unexpected: readonly Destination[]
}

export interface ShadowRules {
  readonly shadow: CheckRequirement
  readonly egress: CheckRequirement
  readonly expect: readonly string[]
  /** Destinations that the previous version used in its own shadow. */
  readonly before: readonly Destination[]
  /** Declared destinations that the operator struck; the baseline does not excuse them. */
  readonly struck?: readonly string[]
  /** All entries of the operator's `policy.strike`. */
  readonly forbidden?: readonly string[]
  /** The values of the app's variables. */
  readonly variables?: readonly string[]
  readonly isFirstInstall?: boolean
  /** The release had no writable state. */
  readonly readOnly?: boolean
  /** A file or program of the host that the app missed, because the jail hides it. */
  readonly hidden?: string | null
  /** Why a second run, with the release command and the app's data, has not confirmed the failure. */
  readonly lacking?: string | null
  /** The running version in the same jail, if it was tried. */
  readonly baseline?: JailRunResult
}

export const needsService = 'the app has a dependency outside the jail, such as its database'

/**
 * Derives the shadow and egress verdicts. A write to the live state outranks undeclared
 * traffic, which outranks the app's own failure. An incomplete observation never passes.
 */
export function evaluateShadow(end: JailRunResult, rules: ShadowRules): ShadowVerdict {
  const actionFor = destinationActions(rules)
  const named = end.seen?.destinations.filter((one) => actionFor(one) === 'expect') ?? []
  const network = evaluateNetwork(end, { ...rules, before: [...rules.before, ...named] })
  const isRefused = [null, ...network.unexpected].some((one) => actionFor(one) === 'fail')
  const isWritten = end.written.length > 0
  const hasFailed = isWritten || end.answer === 'fail'
  const inconclusiveReason = hasFailed ? whyInconclusive(end, rules) : null
  const outcome = inconclusiveReason === null ? (hasFailed ? 'fail' : end.answer) : 'unavailable'
  const shadow: ShadowAnswer = rules.shadow === 'off' ? 'off' : outcome
  // The way in which an app gives up in the jail would read like a fault of the release.
  const isExpected = inconclusiveReason !== null && rules.shadow !== 'require'
  const isCutShort = isExpected && network.answer === 'unavailable' && rules.egress !== 'require'
  const why = [
    ...(isWritten ? [`the app wrote to the live state: ${end.written.join(', ')}`] : []),
    ...(end.why === '' || isExpected ? [] : [end.why]),
    ...(inconclusiveReason === null ? [] : [inconclusiveReason]),
    ...(network.why === '' || isCutShort ? [] : [network.why])
  ]
  const reasons: readonly (ShadowReason | null)[] = [
    isWritten && inconclusiveReason === null ? 'shadow-write' : null,
    network.answer === 'fail' && isRefused ? 'phone-home' : null,
    shadow === 'fail' ? end.reason : null
  ]
  const reason = reasons.find((candidate) => candidate !== null) ?? null
  const inconclusive = shadow === 'unavailable' && (hasFailed || end.readyMs !== null)
  const { answer: egress, unexpected } = network
  return { shadow, egress, inconclusive, reason, why, unexpected }
}

/** Null stands for a destination that this machine cannot name. */
function destinationActions(rules: ShadowRules): (destination: Destination | null) => string {
  const isStruck = destinationMatcher([...(rules.struck ?? []), ...(rules.forbidden ?? [])])
  const isNamed = namedMatcher(rules.variables ?? [])
  return (destination) =>
    findRow(newDestinationRows, {
      isRequired: rules.egress === 'require' || rules.isFirstInstall === true,
      isStruck: destination !== null && isStruck(destination),
      isNamed: destination !== null && isNamed(destination)
    }).action
}

/** Why the jail, not the release, may have caused a failure; null if the release is to blame. */
function whyInconclusive(end: JailRunResult, rules: ShadowRules): string | null {
  const { baseline, readOnly, hidden = null, lacking = null } = rules
  if (end.written.length > 0) {
    const isUsual = baseline !== undefined && baseline.written.length > 0
    return isUsual ? 'the running version writes to the live state path too' : null
  }
  if (baseline?.answer === 'fail') {
    if (end.reason !== 'over-limit' && triedToConnect(end) && triedToConnect(baseline))
      return needsService
    const cause = rules.shadow === 'require' ? `: ${baseline.why}` : ''
    return `the running version fails in the same jail too${cause}`
  }
  if (baseline?.answer === 'unavailable') {
    return `the running version could not be tried for comparison: ${baseline.why}`
  }
  if (end.reason === 'over-limit') return null
  if (hidden !== null) return `the app needs ${hidden}, which the jail does not provide`
  if (triedToConnect(end)) return needsService
  if (lacking !== null) return lacking
  return readOnly === true ? 'the state was read-only and could not be copied' : null
}

/** The app needs none of these, although libc asks them for names and users, and logs to them. */
const systemSockets = /\/(?:nscd|sss|systemd|avahi-daemon)\/|^\/dev\/log$/

export function triedToConnect({ refused = 0, seen }: JailRunResult): boolean {
  if (refused > 0 || (seen?.how === 'count' && seen.packets > 0)) return true
  // libc also looks up the host's own name.
  return (seen?.destinations ?? []).some(({ proto, host }) =>
    proto === 'unix' ? !systemSockets.test(host) : proto === 'tcp' || proto === 'udp'
  )
}

function evaluateNetwork(
  end: JailRunResult,
  rules: ShadowRules
): {
  readonly answer: ShadowAnswer
  readonly why: string
  readonly unexpected: readonly Destination[]
} {
  if (rules.egress === 'off') return { answer: 'off', why: '', unexpected: [] }
  if (end.seen === null) {
    return { answer: 'unavailable', why: 'the network was not watched', unexpected: [] }
  }
  const baseline = rules.baseline?.seen
  const isStruck = destinationMatcher(rules.struck ?? [])
  const known = baseline?.destinations.filter((destination) => !isStruck(destination)) ?? []
  const verdict = evaluateEgress(end.seen, rules.expect, [...rules.before, ...known])
  const isOnlyCounted = verdict.answer === 'fail' && verdict.unexpected.length === 0
  if (isOnlyCounted && baseline?.how === 'count' && baseline.packets > 0) {
    return { ...verdict, answer: 'unavailable' }
  }
  // An app that exited early may not have reached its network code.
  const isIncomplete = verdict.answer === 'pass' && end.answer !== 'pass'
  return isIncomplete
    ? { ...verdict, answer: 'unavailable', why: 'the network check is incomplete' }
    : verdict
}
