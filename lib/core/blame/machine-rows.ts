/**
 * The rules for a machine that keeps going down soon after a release has started: test the previous version,
 * or start the release again. The first row whose `when` matches the facts decides.
 */
import type { FaultRow } from './blame.ts'

/** `cutover/edges/unclean-stops.ts` computes them. */
export interface MachineFacts {
  /**
   * `untestable`: the node cannot roll back. `in-outage`: at the last stop, the app was failing
   * together with other members of its cluster.
   */
  readonly oldVersion: 'untested' | 'untestable' | 'in-outage'
}

type MachineRow = FaultRow<MachineFacts, 'test-previous' | 'wait'>

export const machineRows: readonly MachineRow[] = [
  {
    name: 'machine-down-without-rollback',
    when: { oldVersion: 'untestable' },
    action: 'wait',
    explanation:
      'The machine keeps going down, and the node cannot test the previous version, so it starts the release again and does not blame it.'
  },
  // Operators reset the members of a cluster that is down, and no version can work meanwhile.
  {
    name: 'machine-down-in-outage',
    when: { oldVersion: 'in-outage' },
    action: 'wait',
    fault: 'outage',
    explanation:
      'The machine went down while the cluster was down too, so the node starts the release again and does not blame it.'
  },
  {
    name: 'machine-keeps-going-down',
    when: {},
    action: 'test-previous',
    explanation:
      'The machine has gone down uncleanly three times in a row soon after the release started, so the node tests the previous version.'
  }
]
