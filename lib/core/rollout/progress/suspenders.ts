/**
 * Finds the suspenders: members whose status speaks against a release that they may have passed. A pass is
 * signed only once, so the status is their only way to take it back. Its `turn.step` names the symptom, such
 * as `failing` or `crashed`, or how far the member's test of the old version has come.
 */
import { equal, type Bytes } from '../../base/bytes.ts'
import { HOUR, MINUTE } from '../../base/units.ts'
import { isBeyondChance } from '../../grounds/tally.ts'
import { confirmingSteps, isCrashStep, suspendsPass } from '../../records/node-faults.ts'
import type { StatusReport } from '../../records/status-report.ts'
import { toZ32 } from '../../trust/z32.ts'

interface MemberStatus {
  readonly key: Bytes
  readonly ageMs: number
  readonly report: Pick<StatusReport, 'channel' | 'running' | 'faults' | 'hasStopped'>
}

/**
 * A member renews its step every minute, so an older one is that of a member that has left. Peers do
 * not pass the step `failing` on at once, and so neither its end.
 */
const stepLifetimeMs = { failing: 2 * MINUTE, other: 15 * MINUTE }
/** A crash counts for this long, so a rollout goes on by itself if the crashes do not return. */
export const crashLifetimeMs = HOUR
/** Crashes within this time of each other may have one cause outside the app. */
const togetherMs = 3 * MINUTE
/** Crashes are not blamed on the release if the old version has at least this fraction of its crash rate. */
const sharedPart = 1 / 4

/**
 * One member is enough if its requests fail or a reading is worse. Crashes count once more members have
 * had one than chance explains. For a follower, so do the members that have rolled back.
 */
export function findSuspenders(
  statuses: readonly MemberStatus[],
  id: Bytes,
  isForFollower = false
): readonly Bytes[] {
  const release = toZ32(id)
  const members = statuses.filter(({ report }) => report.hasStopped !== true)
  const hasStep = ({ report }: MemberStatus): boolean => report.faults?.turn?.release === release
  const current = members.filter((one) => hasStep(one) && !hasExpired(one))
  if (current.length === 0) return []
  const isUpgraded = (one: MemberStatus): boolean =>
    hasStep(one) || (one.report.running !== null && equal(one.report.running, id))
  const channel = members.filter(({ report }) => report.channel === current[0]?.report.channel)
  const crashed = current.filter((one) => stepOf(one) === 'crashed')
  const suspects = [
    ...(isOutageRuledOut(crashed, channel, isUpgraded) ? crashed : []),
    ...current.filter((one) => isForFollower && confirmingSteps.includes(stepOf(one)))
  ]
  return [
    ...current.filter(({ report }) => suspendsPass(report.faults ?? {}, release)),
    ...(isBeyondChance(suspects.length, channel.filter(isUpgraded).length) ? suspects : [])
  ].map(({ key }) => key)
}

/** Whether the old version has kept running while the release crashed, or the crashes came at different times. */
function isOutageRuledOut(
  crashed: readonly MemberStatus[],
  members: readonly MemberStatus[],
  isUpgraded: (one: MemberStatus) => boolean
): boolean {
  const excusing = members.filter(
    (one) => isCrashStep(stepOf(one)) && !hasExpired(one) && !crashed.includes(one)
  )
  const working = members.filter(
    (one) => !isUpgraded(one) && !excusing.includes(one) && hasWorkingApp(one)
  )
  const oldShare = excusing.length / Math.max(1, excusing.length + working.length)
  if (oldShare >= (sharedPart * crashed.length) / members.filter(isUpgraded).length) return false
  const agesMs = crashed.map(stepAgeMs)
  return working.length > 0 || Math.max(...agesMs) - Math.min(...agesMs) > togetherMs
}

function hasWorkingApp({ ageMs, report: { running, faults } }: MemberStatus): boolean {
  return ageMs < crashLifetimeMs && running !== null && faults?.app === undefined
}

function stepOf({ report }: MemberStatus): string {
  return report.faults?.turn?.step ?? ''
}

function stepAgeMs({ ageMs, report }: MemberStatus): number {
  return ageMs + (report.faults?.turn?.forMs ?? 0)
}

function hasExpired(member: MemberStatus): boolean {
  const step = stepOf(member)
  if (isCrashStep(step)) return stepAgeMs(member) >= crashLifetimeMs
  return member.ageMs >= stepLifetimeMs[step === 'failing' ? 'failing' : 'other']
}
