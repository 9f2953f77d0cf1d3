/**
 * The rules for a failed release command, such as a database migration; the first matching row decides. A
 * failed migration may be unsafe to repeat, so a repeat needs evidence of an outage or of another node's
 * lock. `ReleaseCommandEvidence` collects that from the runs and from the installed version's health.
 */
import { MINUTE, SECOND } from '../base/units.ts'
import type { Row } from './blame.ts'

export interface ReleaseCommandFacts {
  /** `exit`: with a code other than 0. `killed`: by its timeout or a signal. `stopped`: by a person. */
  readonly end: 'exit' | 'killed' | 'stopped'
  /** The node has no release yet. */
  readonly isFirstInstall: boolean
  /** The retries of a first install, or the two repeats after an `unknown` error, are not used up. */
  readonly hasRetriesLeft: boolean
  /**
   * Another member runs its own command or has gone first with this release, and the wait for a lock is not
   * over. After an `own` error, only a running command of the same channel counts.
   */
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

/** `unknown`: the installed version is starting, or has been stopped. */
export type OldVersionHealth = 'works' | 'fails' | 'unknown'

export interface OtherCommands {
  /** The members that are running a release command now. Any channel may share the database. */
  readonly running: number
  /** Whether one of them is in this node's channel, and so applies the same migrations. */
  readonly runsInChannel: boolean
  /** Whether another member has gone first with this release. */
  readonly hasPredecessor: boolean
}

export type FailedRun = Pick<ReleaseCommandFacts, 'lastError'> & OtherCommands

/**
 * Migration tools take a lock even with nothing to migrate, and some fail if it is taken. An upgrade
 * therefore repeats a failed command for `baseMs`, and `perNodeMs` for each node that runs its own.
 */
const lockWait = { baseMs: 45 * SECOND, perNodeMs: 30 * SECOND, maxMs: 5 * MINUTE }
/** Enough for a database to restart. After that, the command may just have a wrong address. */
const shortWaitMs = 2 * MINUTE
const longWaitMs = 10 * MINUTE
/** An app in a crash loop passes a probe now and then. */
const recoveryMs = 10 * SECOND
/** If the installed version fails at every run, the command is the likelier cause. */
const unknownRepeatsMax = 2

export class ReleaseCommandEvidence {
  readonly #probeMs: number
  #run: FailedRun | null = null
  #runEndMs = 0
  #rivals: number
  #hasRivalInChannel: boolean
  #lockedSinceMs: number | null = null
  #outageSeenMs: number | null = null
  #unknownRepeats = 0
  /** Whether the installed version has worked, before the first run or since. */
  #hasWorked: boolean
  #isFailing: boolean
  /** Whether it was failing at the start of the last run, or after that run. */
  #hasFailedAtRun: boolean
  #workingSinceMs: number | null = null
  /** The command's locks or load can fail a probe, and the next probe then shows no recovery. */
  #probesCountFromMs: number | null = null

  /** Takes what holds before the first run. The installed version's next probe ends within `probeMs`. */
  constructor(before: { health: OldVersionHealth } & OtherCommands, probeMs: number) {
    this.#probeMs = probeMs
    this.#rivals = before.running
    this.#hasRivalInChannel = before.runsInChannel
    this.#hasWorked = before.health === 'works'
    this.#isFailing = before.health === 'fails'
    this.#hasFailedAtRun = this.#isFailing
  }

  onFailedRun(run: FailedRun, nowMs: number): void {
    this.#run = run
    this.#runEndMs = nowMs
    this.#rivals = Math.max(this.#rivals, run.running)
    this.#hasRivalInChannel ||= run.runsInChannel
    this.#lockedSinceMs ??= nowMs
    this.#outageSeenMs ??= nowMs
    // After a lost connection, the runs follow each other too quickly to leave out a probe each time.
    if (this.#probesCountFromMs === null || run.lastError !== 'connection')
      this.#probesCountFromMs = nowMs + this.#probeMs
  }

  /** Call between the runs, about once a second. */
  onHealth(health: OldVersionHealth, nowMs: number): void {
    if (!this.#hasWorked) this.#outageSeenMs = nowMs
    if (health !== 'works') {
      this.#workingSinceMs = null
      if (health === 'unknown' || nowMs < (this.#probesCountFromMs ?? 0)) return
      this.#isFailing = true
      this.#hasFailedAtRun = true
      return
    }
    this.#workingSinceMs ??= nowMs
    if (this.#isFailing && nowMs - this.#workingSinceMs < recoveryMs) return
    if (this.#isFailing) this.#outageSeenMs = nowMs
    this.#isFailing = false
    this.#hasWorked = true
  }

  /** A repeat uses its evidence up. */
  onRepeat(cause: 'outage' | 'lock'): void {
    this.#hasFailedAtRun = this.#isFailing && this.#workingSinceMs === null
    if (cause === 'lock') return
    // All nodes run their commands again when the service is back, and may then collide.
    this.#lockedSinceMs = null
    if (this.#run?.lastError === 'unknown') this.#unknownRepeats++
  }

  facts(nowMs: number): Omit<ReleaseCommandFacts, 'end' | 'isFirstInstall' | 'mayBeBehind'> {
    const { lastError = 'unknown', hasPredecessor = false } = this.#run ?? {}
    const { baseMs, perNodeMs, maxMs } = lockWait
    const lockedMs = this.#runEndMs - (this.#lockedSinceMs ?? 0)
    const hasLockTime = lockedMs < Math.min(baseMs + this.#rivals * perNodeMs, maxMs)
    // Only the same migrations cause an error such as "column already exists" by running together.
    const hasRival = lastError === 'own' ? this.#hasRivalInChannel : this.#rivals > 0
    return {
      lastError,
      hasRetriesLeft: this.#unknownRepeats < unknownRepeatsMax,
      mayBeLocked: hasLockTime && (hasRival || hasPredecessor),
      mayBeOutage: nowMs - (this.#outageSeenMs ?? nowMs) < shortWaitMs,
      oldVersion: this.#oldVersion(),
      sinceRun: this.#sinceRun(nowMs - this.#runEndMs)
    }
  }

  #oldVersion(): ReleaseCommandFacts['oldVersion'] {
    if (this.#isFailing) return this.#hasWorked ? 'failed-since' : 'failed-before'
    return this.#hasFailedAtRun ? 'recovered' : 'works'
  }

  #sinceRun(ms: number): ReleaseCommandFacts['sinceRun'] {
    if (ms < this.#probeMs) return 'probe'
    if (ms < shortWaitMs) return 'short'
    return ms < longWaitMs ? 'long' : 'over'
  }
}
