/** The part of the table of blame for a machine that keeps going down. */
import type { Fault, Row } from './blame.ts'

/** `cutover/edges/unclean-stops.ts` computes them. */
export interface MachineFacts {
  /**
   * How the machine fared with the previous version alone. `untestable`: the node cannot roll back.
   * `in-outage`: at the last stop, the app was failing together with other members of its cluster.
   */
  readonly oldVersion: 'untested' | 'works' | 'fails' | 'untestable' | 'in-outage'
  /** Before this test, the previous version had passed more tests than it had failed. */
  readonly isRepeat: boolean
}

export interface MachineRow extends Row<
  MachineFacts,
  'roll-back' | 'test-previous' | 'retry' | 'wait'
> {
  readonly fault: Fault
}

export const machineRows: readonly MachineRow[] = [
  {
    name: 'machine-down-without-rollback',
    when: { oldVersion: 'untestable' },
    action: 'wait',
    fault: 'unknown',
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
    name: 'machine-down-with-both',
    when: { oldVersion: 'fails' },
    action: 'retry',
    fault: 'host',
    explanation:
      'The machine fails with the previous version too, so the node does not blame the release, and tries it again.'
  },
  // A bad power supply can spare the old version by chance.
  {
    name: 'machine-up-once',
    when: { oldVersion: 'works', isRepeat: false },
    action: 'retry',
    fault: 'unknown',
    explanation:
      'The machine stays up with the previous version, but a fault of its own may have ended, so the release gets another attempt.'
  },
  {
    name: 'machine-down-only-with-release',
    when: { oldVersion: 'works', isRepeat: true },
    action: 'roll-back',
    fault: 'release',
    explanation:
      'The machine has kept going down with the release at two attempts, and stays up with the previous version, so the release is blamed.'
  },
  {
    name: 'machine-keeps-going-down',
    when: {},
    action: 'test-previous',
    fault: 'unknown',
    explanation:
      'The machine has gone down uncleanly three times in a row soon after the release started, so the node tests the previous version.'
  }
]
