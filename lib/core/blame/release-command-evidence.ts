/** Collects the facts by which the table of blame judges the failed runs of one release command. */
import { MINUTE, SECOND } from '../base/units.ts'
import type { ReleaseCommandFacts } from './release-command-rows.ts'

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
