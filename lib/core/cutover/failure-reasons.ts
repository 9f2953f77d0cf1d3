import type { Code } from '../base/error-codes.ts'
import type { QuarantineReason } from '../records/journal-line.ts'

/**
 * The reasons an attempt can end, each with the party at fault: the release (`own`), the host or
 * the fleet. Null causes no quarantine.
 */
const QUARANTINE_KINDS = {
  'start-timeout': 'own',
  'stop-timeout': 'own',
  exit: 'own',
  'crash-loop': 'own',
  watchdog: 'own',
  health: 'own',
  migrate: 'own',
  'release-command': 'own',
  check: 'own',
  'kind-lost': 'own',
  'phone-home': 'own',
  'shadow-write': 'own',
  params: 'own',
  'over-limit': 'own',
  pause: 'own',
  'tree-rule': 'own',
  unreproducible: 'own',
  'rehearsal-loop': 'own',
  regression: 'own',
  validation: 'own',
  activate: 'own',
  operator: 'own',
  disk: 'host',
  denied: 'host',
  port: 'host',
  runtime: 'host',
  mount: 'host',
  memory: 'host',
  neighbour: 'host',
  unavailable: 'host',
  'cannot-build': 'host',
  command: 'host',
  hook: 'host',
  'hook-retries': 'host',
  'baseline-bad': 'host',
  'host-lost': 'host',
  'slow-host': 'host',
  inconclusive: 'host',
  halted: 'fleet',
  aborted: 'fleet',
  floor: 'fleet',
  'suspected-regression': null,
  held: null,
  superseded: null,
  'no-source': null,
  'fetch-budget': null,
  'not-eligible': null
} as const satisfies Readonly<Record<string, QuarantineReason | null>>

export type Reason = keyof typeof QUARANTINE_KINDS

const CODES: Readonly<Partial<Record<Reason, Code>>> = {
  'start-timeout': 'HEALTH_FAILED',
  'stop-timeout': 'HEALTH_FAILED',
  watchdog: 'HEALTH_FAILED',
  health: 'HEALTH_FAILED',
  regression: 'HEALTH_FAILED',
  validation: 'HEALTH_FAILED',
  activate: 'HEALTH_FAILED',
  params: 'HEALTH_FAILED',
  'over-limit': 'HEALTH_FAILED',
  pause: 'HEALTH_FAILED',
  exit: 'CRASH_LOOP',
  'crash-loop': 'CRASH_LOOP',
  'rehearsal-loop': 'CRASH_LOOP',
  'tree-rule': 'BAD_TREE',
  unreproducible: 'BUILD_MISMATCH',
  'cannot-build': 'CANNOT_BUILD',
  migrate: 'MIGRATION_FAILED',
  'release-command': 'MIGRATION_FAILED',
  check: 'MIGRATION_FAILED',
  'kind-lost': 'MIGRATION_FAILED',
  'phone-home': 'EGRESS',
  'shadow-write': 'SHADOW_WRITE',
  hook: 'HOOK_FAILED',
  'hook-retries': 'HOOK_RETRIES_SPENT',
  disk: 'NO_SPACE',
  denied: 'NO_PERMISSION',
  halted: 'HALTED',
  aborted: 'HALTED',
  'not-eligible': 'NOT_ELIGIBLE',
  held: 'HELD',
  superseded: 'HELD',
  'no-source': 'HELD',
  'fetch-budget': 'HELD'
}

/** Which quarantine a reason sets, or null for none. */
export function quarantineKind(reason: Reason): QuarantineReason | null {
  return QUARANTINE_KINDS[reason]
}

/** The user-facing error code for a reason. */
export function reasonCode(reason: Reason): Code {
  return CODES[reason] ?? 'QUARANTINED'
}

/** Whether `text`, read from a journal, is a reason this version knows. */
export function isReason(text: string | null): text is Reason {
  return text !== null && Object.hasOwn(QUARANTINE_KINDS, text)
}

/** Whether a defect was found or suspected on the host, so that the release may run once it is repaired. */
export function isRepairable(reason: Reason | null): boolean {
  const reasons: readonly (Reason | null)[] = [
    'disk',
    'denied',
    'port',
    'runtime',
    'mount',
    'slow-host'
  ]
  return reasons.includes(reason)
}

/** Whether the release cannot stay running, which permits a rollback even below a floor. */
export function isLivenessFailure(reason: Reason): boolean {
  const reasons: readonly Reason[] = ['start-timeout', 'exit', 'crash-loop', 'watchdog', 'activate']
  return reasons.includes(reason)
}
