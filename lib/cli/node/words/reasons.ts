import type { Reason } from '../../../cutover/reasons.ts'

/** Why a release was left or put aside, by its name in the journal. */
const words: Readonly<Record<Reason, string>> = {
  'start-timeout': 'it was not well in time',
  'stop-timeout': 'it did not end when asked',
  exit: 'it ended by itself',
  'crash-loop': 'it ended again and again',
  watchdog: 'it gave no sign of life',
  health: 'its probes failed',
  migrate: 'its state could not be made',
  check: 'its check of the state failed',
  'kind-lost': 'a part of the state would have been lost',
  'phone-home': 'it tried to reach what it does not declare',
  'shadow-write': 'it tried to write the live state',
  params: 'it did not take its parameters',
  'over-limit': 'it went over its limits',
  pause: 'nobody was served for too long',
  'tree-rule': 'its files are not what a release may have',
  unreproducible: 'its source builds something else',
  'rehearsal-loop': 'it took the machine down three times',
  operator: 'an operator went back from it',
  disk: 'there was no room on the disk',
  denied: 'the disk could not be written',
  port: 'its address is taken by another program',
  memory: 'there was no memory to start it',
  neighbour: 'other programs took the memory',
  unavailable: 'this machine could not do what it needs',
  'cannot-build': 'it cannot be built here',
  command: 'the program of [app] command is not there',
  hook: 'the program of [hooks] said no',
  'hook-retries': 'a program of it asked for another try too often',
  'baseline-bad': 'the version before was unwell already',
  'host-lost': 'the machine went down',
  halted: 'the fleet halted it',
  aborted: 'its signers aborted it',
  floor: 'it lies below a floor',
  held: 'it was held',
  superseded: 'a newer release took its place',
  'no-source': 'nobody has its bytes',
  'fetch-budget': 'fetching it took too much',
  'not-eligible': 'it is not for this machine'
}

/** A reason in words; one of another version of this program as it is written. */
export function reasonText(reason: string): string {
  return Object.hasOwn(words, reason) ? words[reason as Reason] : reason
}
