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
