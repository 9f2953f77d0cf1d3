/**
 * The reasons for which an upgrade attempt can end, each with the party at fault, a text for people and an
 * error code. The party decides the kind of quarantine, which keeps the node from starting the release again.
 */

import type { Code } from '../base/error-codes.ts'
import type { QuarantineReason } from '../records/journal-line.ts'

/** The party at fault is the release (`own`), the host or the fleet. Null causes no quarantine. */
type ReasonFacts = readonly [fault: QuarantineReason | null, description: string, code?: Code]

/** The reasons for which an attempt can end, by the names that the journal stores. */
const REASONS = {
  'start-timeout': ['own', 'it did not become healthy in time', 'HEALTH_FAILED'],
  'stop-timeout': ['own', 'it did not stop in time', 'HEALTH_FAILED'],
  exit: ['own', 'it exited unexpectedly', 'CRASH_LOOP'],
  'crash-loop': ['own', 'it crashed repeatedly', 'CRASH_LOOP'],
  watchdog: ['own', 'it missed its watchdog deadline', 'HEALTH_FAILED'],
  health: ['own', 'its probes failed', 'HEALTH_FAILED'],
  migrate: ['own', 'its state migration failed', 'MIGRATION_FAILED'],
  'release-command': ['own', 'its release command failed', 'MIGRATION_FAILED'],
  check: ['own', 'its state check failed', 'MIGRATION_FAILED'],
  'kind-lost': ['own', 'a part of the state would have been lost', 'MIGRATION_FAILED'],
  'phone-home': ['own', 'it tried to reach an undeclared destination', 'EGRESS'],
  'shadow-write': ['own', 'it tried to write the live state', 'SHADOW_WRITE'],
  params: ['own', 'it rejected its parameters', 'HEALTH_FAILED'],
  'over-limit': ['own', 'it exceeded its limits', 'HEALTH_FAILED'],
  pause: ['own', 'the app was unavailable for too long', 'HEALTH_FAILED'],
  'tree-rule': ['own', 'it contains files that are not allowed in a release', 'BAD_TREE'],
  'no-process': ['own', "it lacks a process that this node's [app] processes names"],
  unreproducible: ['own', 'its source does not reproduce the signed build', 'BUILD_MISMATCH'],
  'rehearsal-loop': [
    'own',
    'the machine went down three times during its pre-install check',
    'CRASH_LOOP'
  ],
  'machine-down': ['own', 'the machine kept going down while it ran', 'CRASH_LOOP'],
  regression: ['own', 'it repeatedly measured worse than the previous version', 'HEALTH_FAILED'],
  validation: ['own', 'its validation command failed', 'HEALTH_FAILED'],
  activate: ['own', 'its activate command failed', 'HEALTH_FAILED'],
  operator: ['own', 'an operator rolled it back'],
  disk: ['host', 'the disk was full', 'NO_SPACE'],
  corrupt: ['host', 'its files were damaged after every download', 'HASH_MISMATCH'],
  denied: ['host', 'a permission is missing, or a disk is read-only', 'NO_PERMISSION'],
  port: ['host', 'its address is in use by another program'],
  runtime: ['host', 'a program or library that it needs is not installed'],
  mount: ['host', 'a file or folder that it needs is missing on this machine'],
  memory: ['host', 'there was not enough memory to start it'],
  neighbour: ['host', 'other programs used up the memory'],
  unavailable: ['host', 'this machine lacks a required capability'],
  'cannot-build': ['host', 'it cannot be built here', 'CANNOT_BUILD'],
  command: ['host', 'the [app] command was not found'],
  hook: ['host', 'a [hooks] command rejected it', 'HOOK_FAILED'],
  'hook-retries': ['host', 'a hook requested too many retries', 'HOOK_RETRIES_SPENT'],
  'baseline-bad': ['host', 'the previous version was already unhealthy'],
  'host-lost': ['host', 'the machine went down'],
  'slow-host': ['host', 'it failed, and this machine was too slow to check whether it is at fault'],
  inconclusive: ['host', 'both versions measured worse than the baseline'],
  'cut-off': [
    'host',
    'it lost all peers at two attempts, and the previous version reached them',
    'NO_PEERS'
  ],
  halted: ['fleet', 'the fleet halted it', 'HALTED'],
  aborted: ['fleet', 'its signers aborted it', 'HALTED'],
  floor: ['fleet', 'it is below a version floor'],
  'suspected-regression': [null, 'it measured worse than the previous version'],
  'suspected-failure': [null, 'it failed, and an outage has yet to be ruled out'],
  replaced: [null, 'another node took its place as the canary while it was off'],
  held: [null, 'it was blocked', 'HELD'],
  superseded: [null, 'a newer release superseded it', 'HELD'],
  'no-source': [null, 'no source has its content', 'HELD'],
  'fetch-budget': [null, 'it exceeded the download budget', 'HELD'],
  'not-eligible': [null, 'it is incompatible with this machine', 'NOT_ELIGIBLE']
} satisfies Readonly<Record<string, ReasonFacts>>

export type Reason = keyof typeof REASONS

/** The kind of quarantine that a failure with this reason causes, or null for none. */
export function quarantineKind(reason: Reason): QuarantineReason | null {
  return REASONS[reason][0]
}

/** The user-facing error code for a reason. */
export function reasonCode(reason: Reason): Code {
  return REASONS[reason][2] ?? 'QUARANTINED'
}

/** Whether `text`, read from a journal, is a reason this version knows. */
export function isReason(text: string | null): text is Reason {
  return text !== null && Object.hasOwn(REASONS, text)
}

/** Describes a reason. An unknown one, written by another version, is returned unchanged. */
export function describeFailureReason(reason: string): string {
  return isReason(reason) ? REASONS[reason][1] : reason
}

/**
 * Whether a defect was found or suspected on the host, so that the release may run once it is
 * repaired.
 */
export function isRepairable(reason: Reason | null): boolean {
  const reasons: readonly Reason[] = ['disk', 'denied', 'port', 'runtime', 'mount', 'slow-host']
  return reason !== null && reasons.includes(reason)
}

/** Whether another attempt would fail in the same way, or would endanger the machine again. */
export function isLasting(reason: Reason): boolean {
  const reasons: readonly Reason[] = ['tree-rule', 'unreproducible', 'phone-home', 'rehearsal-loop']
  return reasons.includes(reason)
}

/** Whether the release cannot stay running, which permits a rollback even below a floor. */
export function isLivenessFailure(reason: Reason): boolean {
  const reasons: readonly Reason[] = ['start-timeout', 'exit', 'crash-loop', 'watchdog', 'activate']
  return reasons.includes(reason)
}
