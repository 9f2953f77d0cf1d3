/** Faults in the updater of programs that update themselves. */
import type { Mutant } from './mutant.ts'

const updater = 'library/updater'

export const updaterMutants: Readonly<Record<string, Mutant>> = {
  'updater-record': {
    description: 'the end of a run is not recorded, so that it counts as killed',
    edits: [[`${updater}/run-watch.js`, 'record.mark(end, exitCode);', '']],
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
  'updater-second-start': {
    description: 'a second copy of the app is judged like the first',
    edits: [
      [`${updater}/run-watch.js`, 'this.#deps.store).length > 0', 'this.#deps.store).length < 0']
    ],
    search: 'users'
  },
  'updater-race': {
    description: 'of two copies that start at once, only the later one is excused',
    edits: [
      [
        `${updater}/run-watch.js`,
        '(this.#beganAsSecondCopy || this.#hasCompany())',
        'this.#beganAsSecondCopy'
      ]
    ],
    search: 'users'
  },
  'updater-root': {
    description: "a run as root writes to the user's folder",
    edits: [
      [
        `${updater}/updater.js`,
        'await this.#start();',
        'this.#store.owner.require = noop; await this.#start();'
      ]
    ],
    search: 'users'
  },
  'updater-pause': {
    description: 'a pause ends with its process',
    edits: [[`${updater}/coordinator.js`, '?? state.isPaused === true', '?? false']],
    search: 'users'
  },
  'updater-skip': {
    description: 'a skipped release is downloaded again',
    edits: [[`${updater}/session.js`, 'this.#isRequired ? []', 'true ? []']],
    search: 'users'
  },
  'updater-crashes': {
    description: 'crashes are never counted',
    edits: [
      [
        `${updater}/runs.js`,
        'failure === null ? afterExit(after, end, facts)',
        'true ? { ...state, starts: 0 }'
      ]
    ],
    search: 'updaters'
  }
}
