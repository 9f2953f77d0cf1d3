import type { Reason } from './failure-reasons.ts'

/** Descriptions of the journal's reasons for dropping or quarantining a release. */
const descriptions: Readonly<Record<Reason, string>> = {
  'start-timeout': 'it did not become healthy in time',
  'stop-timeout': 'it did not stop in time',
  exit: 'it exited unexpectedly',
  'crash-loop': 'it crashed repeatedly',
  watchdog: 'it missed its watchdog deadline',
  health: 'its probes failed',
  migrate: 'its state migration failed',
  'release-command': 'its release command failed',
  check: 'its state check failed',
  'kind-lost': 'a part of the state would have been lost',
  'phone-home': 'it tried to reach an undeclared destination',
  'shadow-write': 'it tried to write the live state',
  params: 'it rejected its parameters',
  'over-limit': 'it exceeded its limits',
  pause: 'service was interrupted for too long',
  'tree-rule': 'it contains files that are not allowed in a release',
  unreproducible: 'its source does not reproduce the signed build',
  'rehearsal-loop': 'the machine went down three times during its rehearsal',
  regression: 'it repeatedly measured worse than the previous version',
  'suspected-regression': 'it measured worse than the previous version',
  inconclusive: 'both versions measured worse than the baseline',
  validation: 'its validation command failed',
  activate: 'its activate command failed',
  operator: 'an operator rolled it back',
  disk: 'the disk was full',
  denied: 'a permission is missing, or a disk is read-only',
  runtime: 'a program or library that it needs is not installed',
  mount: 'a file or folder that it needs is missing on this machine',
  port: 'its address is in use by another program',
  memory: 'there was not enough memory to start it',
  neighbour: 'other programs used up the memory',
  unavailable: 'this machine lacks a required capability',
  'cannot-build': 'it cannot be built here',
  command: 'the [app] command was not found',
  hook: 'a [hooks] command rejected it',
  'hook-retries': 'a hook requested too many retries',
  'baseline-bad': 'the previous version was already unhealthy',
  'host-lost': 'the machine went down',
  'slow-host': 'it failed, and this machine was too slow to check whether it is at fault',
  halted: 'the fleet halted it',
  aborted: 'its signers aborted it',
  floor: 'it is below a version floor',
  held: 'it was held',
  superseded: 'a newer release superseded it',
  'no-source': 'no source has its content',
  'fetch-budget': 'it exceeded the download budget',
  'not-eligible': 'it is incompatible with this machine'
}

/** Describes a reason. An unknown one, written by another version, is returned unchanged. */
export function describeFailureReason(reason: string): string {
  return Object.hasOwn(descriptions, reason) ? descriptions[reason as Reason] : reason
}
