/**
 * Tracks failures in a cluster (a group, whose nodes are its members) from the other members' answers.
 * Decides whether this node's failure is its own or a shared outage, and how strictly a stop of its app is
 * limited meanwhile. See spec/clusters.md. Times are on the monotonic clock.
 */
import { MINUTE, SECOND } from '../../base/units.ts'
import type { GroupVerdict } from '../state.ts'
import type { VersionHealth } from '../version-health.ts'
import { isFailing } from './member-failure.ts'
import { countMembers, isGroupDown, type GroupView } from './group-view.ts'

export const outageTimes = {
  /** The other members must have been healthy this long for a failure to be the member's own. */
  aloneMs: 5 * SECOND,
  /** The same after one of them was not, since a replica needs time to catch up. */
  catchUpMs: 2 * MINUTE,
  /** A cluster gets this long to recover by itself. Redis Sentinel begins after 30 seconds. */
  failoverMs: MINUTE,
  /** Well beyond a failover, including a second attempt at it. */
  lastingMs: 5 * MINUTE,
  /** An app in a crash loop can pass its probe for this long, which does not end an outage. */
  relapseMs: 15 * SECOND
} as const

interface Period {
  readonly sinceMs: number
  readonly lastMs: number
}

/** What a member has observed up to `nowMs`. */
export interface Outage {
  readonly nowMs: number
  /** Its own app has not worked, whatever the version. */
  readonly own: Period | null
  /** Half or more of the members have said that their app fails. */
  readonly down: Period | null
  /** Since when its present process has failed while every other member was healthy. */
  readonly aloneSinceMs: number | null
  /** Since when its present process has failed while every other member has answered. */
  readonly answeredSinceMs: number | null
  /** During `own`, another member was not healthy. */
  readonly wasShared: boolean
  /** During `own`, the group was down. */
  readonly wasDown: boolean
  readonly hearsMajority: boolean
}

export const noOutage: Outage = {
  nowMs: 0,
  own: null,
  down: null,
  aloneSinceMs: null,
  answeredSinceMs: null,
  wasShared: false,
  wasDown: false,
  hearsMajority: false
}

export interface OutageFacts {
  readonly nowMs: number
  readonly status: VersionHealth['status']
  readonly view: GroupView | null
  /** Another member is healthy but does no work, which may have cost the quorum. */
  readonly hasStalledMember?: boolean
}

export function observeOutage(
  before: Outage,
  { nowMs, status, view, hasStalledMember = false }: OutageFacts
): Outage {
  const fails = isFailing(status)
  const own = extend(before.own, nowMs, { begins: fails, goesOn: status !== 'working' })
  const past = own === null ? noOutage : before
  if (view === null)
    return { ...noOutage, nowMs, own, wasShared: past.wasShared, wasDown: past.wasDown }
  const [healthy, silent] = [countMembers(view, 'healthy'), countMembers(view, 'silent')]
  const areOthersWell = healthy === view.size && !hasStalledMember
  const isDown = view.size > 0 && isGroupDown(view, fails)
  // The first members to take a fix are restarting, and the others must still follow them.
  const unwell = view.size - healthy - silent + Number(status !== 'working')
  return {
    nowMs,
    own,
    down: extend(before.down, nowMs, { begins: isDown, goesOn: 2 * unwell > view.size }),
    aloneSinceMs: fails && areOthersWell ? (before.aloneSinceMs ?? nowMs) : null,
    answeredSinceMs: fails && silent === 0 ? (before.answeredSinceMs ?? nowMs) : null,
    wasShared: past.wasShared || (fails && !areOthersWell),
    wasDown: past.wasDown || (fails && isDown),
    hearsMajority: 2 * silent <= view.size
  }
}

function extend(
  period: Period | null,
  nowMs: number,
  { begins, goesOn }: { readonly begins: boolean; readonly goesOn: boolean }
): Period | null {
  if (period === null) return begins ? { sinceMs: nowMs, lastMs: nowMs } : null
  if (goesOn) return { ...period, lastMs: nowMs }
  return nowMs < period.lastMs + outageTimes.relapseMs ? period : null
}

/** Whether a period still goes on, and is longer than a failover. */
export function outlastsFailover({ nowMs }: Outage, period: Period | null): boolean {
  return period?.lastMs === nowMs && nowMs - period.sinceMs >= outageTimes.failoverMs
}

export function judgeFailure(outage: Outage): GroupVerdict {
  const { nowMs, aloneSinceMs, answeredSinceMs, wasShared } = outage
  const { aloneMs, catchUpMs, lastingMs } = outageTimes
  if (aloneSinceMs !== null)
    return nowMs - aloneSinceMs >= (wasShared ? catchUpMs : aloneMs) ? 'own' : 'open'
  return nowMs - (answeredSinceMs ?? nowMs) >= lastingMs ? 'lasting' : 'open'
}

/**
 * Who wants a stop.
 *
 * - `forced`: a person on the server, with `--force`.
 * - `manual`, `manual-undo`: a person on the server, the latter with `ota-node rollback`.
 * - `undo`: the signers, with `abort` or `rollback`.
 * - `change`: a release, variables or settings.
 * - `verdict`: Upswell itself, after a failed trial, a regression or a halt.
 * - `cut-off`: Upswell itself, on a canary without peers. The other members already count it as unavailable.
 */
export type StopCause =
  | 'forced'
  | 'manual'
  | 'manual-undo'
  | 'undo'
  | 'change'
  | 'verdict'
  | 'cut-off'

/**
 * - `free`: the stop needs no turn.
 * - `limit`: it must keep `maxUnavailable`.
 * - `limit-unless-down`: the same, unless half or more of the members say that their app fails.
 * - `one-at-a-time`: every member must answer, and none may be restarting.
 */
export type StopRule = 'free' | 'limit' | 'limit-unless-down' | 'one-at-a-time'

/**
 * `unready`: the main process runs and fails its probe. It may still vote, or hold the only data.
 * `outage` is null without `maxUnavailable`.
 */
export function stopRule(
  cause: StopCause,
  app: 'serving' | 'unready' | 'exited',
  outage: Outage | null
): StopRule {
  if (cause === 'forced' || cause === 'cut-off' || app === 'exited') return 'free'
  if (outage === null) return app === 'unready' || cause === 'manual-undo' ? 'free' : 'limit'
  if (app === 'serving') {
    const isUndo = cause === 'undo' && outlastsFailover(outage, outage.down)
    return isUndo || cause === 'manual-undo' ? 'limit-unless-down' : 'limit'
  }
  if (cause === 'manual' || cause === 'manual-undo') return 'free'
  if (cause === 'verdict') return judgeFailure(outage) === 'lasting' ? 'one-at-a-time' : 'limit'
  const isInformed = cause === 'undo' || outage.hearsMajority || outage.down !== null
  return isInformed && outlastsFailover(outage, outage.own) ? 'free' : 'limit'
}
