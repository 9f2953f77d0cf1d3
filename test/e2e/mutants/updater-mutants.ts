/** Faults in the updater of programs that update themselves. */
import type { Mutant } from './mutant.ts'

const updater = 'library/updater'

export const updaterMutants: Readonly<Record<string, Mutant>> = {
  'updater-record': {
    description: 'the end of a run is not recorded, so that it counts as killed',
    edits: [[`${updater}/run-watch.js`, 'record.mark(end);', '']],
    search: 'updaters'
  },
  'updater-abort': {
    description: 'an installation stays on an aborted version',
    edits: [[`${updater}/session.js`, 'current === null || state.current === null', 'true']],
    search: 'updaters'
  },
  'updater-repair': {
    description: 'an app that keeps failing does not look for a fix before it starts',
    edits: [
      [`${updater}/updater.js`, 'needsRepair(state) || (isStuck && state.staged === null)', 'false']
    ],
    search: 'updaters'
  },
  'updater-requires': {
    description: "an installation ignores a release's requirements",
    edits: [['core/records/ota-json/requirements.js', '!isAtLeast(has, needs)', 'false']],
    search: 'quits'
  },
  'updater-logout': {
    description: 'an interrupted trial fails at once',
    edits: [[`${updater}/state.js`, 'interruptions >= streakMax', 'true']],
    search: 'quits'
  },
  'updater-quit': {
    description: 'a quit is not heard after a run that has vanished',
    edits: [[`${updater}/run-watch.js`, 'isSuspect(state) &&', 'false &&']],
    search: 'quits'
  },
  'updater-retry': {
    description: 'a failed release is never tried again',
    edits: [['library/subscribe/subscription-node.js', 'this.#liftQuarantines(nowMs);', '']],
    search: 'quits'
  },
  'updater-crashes': {
    description: 'crashes are never counted',
    edits: [
      [
        `${updater}/runs.js`,
        'result.failure === null ? result.state',
        'true ? { ...state, starts: 0 }'
      ]
    ],
    search: 'updaters'
  }
}
