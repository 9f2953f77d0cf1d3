/**
 * The part of the table of blame for the release command. A migration that has failed for its own
 * reasons may be unsafe to repeat, and may have broken the old version, so each repeat needs evidence.
 */
import type { Row } from './blame.ts'

export interface ReleaseCommandFacts {
  /** `exit`: with a code other than 0. `killed`: by its timeout or a signal. `stopped`: by a person. */
  readonly end: 'exit' | 'killed' | 'stopped'
  /** The node has no release yet. */
  readonly isFirstInstall: boolean
  /** The retries of a first install, or the two repeats after an `unknown` error, are not used up. */
  readonly hasRetriesLeft: boolean
  /** Another member runs its own command or has gone first with this release, and the time for waiting for a lock is not used up. After an error of the command's own, only a member of the same channel counts. */
  readonly mayBeLocked: boolean
  /** A later release may have migrated a shared database. */
  readonly mayBeBehind: boolean
  /** The last error in the run's output. `connection`: a service cannot be reached. `own`: a refused query or login, or a mistake in the program. */
  readonly lastError: 'connection' | 'own' | 'unknown'
  /** Within the last two minutes, the command first failed, or the installed version recovered or had yet to work. */
  readonly mayBeOutage: boolean
  /** The installed version fails, and did so before the first run or only since, or it has recovered by itself since the last run began. */
  readonly oldVersion: 'works' | 'failed-before' | 'failed-since' | 'recovered'
  /** The time since the run: less than the next probe takes, under two minutes, under ten, or longer. */
  readonly sinceRun: 'probe' | 'short' | 'long' | 'over'
}

const failedUpgrade = { end: 'exit', isFirstInstall: false } as const
const lastingConnectionError = {
  ...failedUpgrade,
  mayBeLocked: false,
  lastError: 'connection',
  mayBeOutage: false
} as const
const unknownError = {
  ...failedUpgrade,
  mayBeLocked: false,
  lastError: 'unknown',
  hasRetriesLeft: true
} as const

/** What follows when the release command fails? */
export const releaseCommandRows: readonly Row<
  ReleaseCommandFacts,
  'retry-install' | 'skip' | 'await-service' | 'repeat' | 'observe' | 'fail'
>[] = [
  {
    name: 'first-install-collision',
    when: { end: ['exit', 'killed'], isFirstInstall: true, hasRetriesLeft: true },
    action: 'retry-install',
    explanation:
      'New nodes may have run the release command at the same time, so the node runs it again.'
  },
  {
    name: 'database-is-ahead',
    when: { isFirstInstall: true, mayBeBehind: true },
    action: 'skip',
    explanation:
      'A later release may have migrated the database, so the health check decides instead of the release command.'
  },
  {
    name: 'release-command-in-outage',
    when: { ...failedUpgrade, lastError: 'connection', mayBeOutage: true },
    action: 'await-service',
    explanation:
      'The release command cannot reach another service, so the node assumes an outage and repeats the command.'
  },
  {
    name: 'migration-lock',
    when: { ...failedUpgrade, mayBeLocked: true },
    action: 'repeat',
    explanation:
      "Another node may hold the migration's lock, so the node repeats the release command."
  },
  {
    name: 'command-awaits-recovery',
    when: {
      ...lastingConnectionError,
      oldVersion: 'failed-since',
      sinceRun: ['probe', 'short', 'long']
    },
    action: 'observe',
    explanation:
      'The release command still cannot reach another service, but may itself have broken the installed version, so the node waits for that version to recover.'
  },
  {
    name: 'command-in-long-outage',
    when: { ...lastingConnectionError, oldVersion: 'failed-since', sinceRun: 'over' },
    action: 'await-service',
    explanation:
      'The release command could not reach another service ten minutes ago, so the node repeats it.'
  },
  {
    name: 'command-awaits-probe',
    when: { ...unknownError, oldVersion: 'works', sinceRun: 'probe' },
    action: 'observe',
    explanation:
      "The release command failed, so the node awaits the installed version's next probe to rule out an outage."
  },
  {
    name: 'old-failed-since-command',
    when: { ...unknownError, oldVersion: 'failed-since', sinceRun: ['probe', 'short'] },
    action: 'observe',
    explanation:
      'The installed version has been failing since the release command ran, so the node repeats the command only if that version recovers.'
  },
  {
    name: 'old-failed-before-command',
    when: { ...unknownError, oldVersion: 'failed-before', sinceRun: ['probe', 'short', 'long'] },
    action: 'observe',
    explanation:
      'The installed version was failing before the release command ran, so the node assumes an outage and waits for its end.'
  },
  {
    name: 'old-fails-throughout',
    when: { ...unknownError, oldVersion: 'failed-before', sinceRun: 'over' },
    action: 'await-service',
    explanation:
      'The installed version was failing before the release command ran, and may not show the end of an outage, so the node repeats the command.'
  },
  {
    name: 'old-recovered-after-command',
    when: { ...unknownError, oldVersion: 'recovered' },
    action: 'await-service',
    explanation:
      'The installed version has recovered by itself, so the node assumes an outage and repeats the release command.'
  },
  {
    name: 'release-command-failed',
    when: {},
    action: 'fail',
    explanation:
      'The release command failed, and may be unsafe to repeat, so the release is blamed.'
  }
]
