/** Formats eras (fleet-wide switches of the app's behaviour) for signers, `era show` and `--json`. */
import { OtaError } from '../../../core/base/errors.ts'
import type { Era } from '../../../core/records/authority/era.ts'
import type { Readiness } from '../../../core/rollout/eras/fleet-support.ts'
import { isTooSoon, type EraPlan } from '../../../core/rollout/eras/plans.ts'
import { pluralize, escapeText } from '../../../core/base/format-text.ts'
import { formatTime } from '../../../host/system/date-time.ts'
import { formatDuration, formatShare } from '../../../core/base/quantities.ts'
import { extLines } from './trust.ts'

/** Formats an era statement for review. Throws `ERA_TOO_SOON` for a date nodes would reject. */
export function eraLines(era: Era): string[] {
  const { action, name, seq, bit, noticeMs, thresholdPpm, censuses } = era
  if (action === 'date' && isTooSoon(era)) {
    throw new OtaError('ERA_TOO_SOON', `this date leaves less than ${formatDuration(noticeMs)}`, {
      hint: 'nodes would reject it: draft a later date'
    })
  }
  const share = `${formatShare(thresholdPpm)} of the fleet`
  const needed = `${share} in ${pluralize(censuses, 'hourly census', 'hourly censuses')} in a row`
  const effects = {
    announce: [`nothing changes yet; a date needs ${needed}`],
    date: dateLines(era),
    cancel: ['the era will not begin; a new announcement starts from scratch']
  }
  return [
    `${action} era "${escapeText(name)}"  seq ${seq}, bit ${bit}`,
    ...effects[action].map((line) => `  ${line}`),
    ...extLines(era.ext)
  ]
}

function dateLines(era: Era): readonly string[] {
  const { source, counter, at, onShort, thresholdPpm } = era
  const when = source === 'time' ? formatTime(at) : `${escapeText(counter)} ${at} of the app`
  const stops = 'nodes whose release does not support it stop their app then'
  if (thresholdPpm === 0) return [`begins at ${when}, forced: no minimum support`, stops]
  if (onShort === 'force') return [`begins at ${when}, regardless of support at that time`, stops]
  const fallback = onShort === 'fail' ? 'is abandoned' : 'waits for another date'
  const share = formatShare(thresholdPpm)
  return [`begins at ${when} if ${share} support it a day before, else it ${fallback}`, stops]
}

/** One line of `era show`. */
export function eraRow(plan: EraPlan, { share }: Readiness, nowMs: number): readonly string[] {
  const support = `${formatShare(share.ppm)} of ${pluralize(share.reporters, 'node')} support it`
  const need = plan.thresholdPpm === 0 ? 'forced' : `needs ${formatShare(plan.thresholdPpm)}`
  return [escapeText(plan.name), statusText(plan, nowMs), support, need]
}

/** An era for `--json`. */
export function eraData(plan: EraPlan, { share, ready, inRow }: Readiness, nowMs: number) {
  const { name, bit, seq, status, date, thresholdPpm, censuses, onShort } = plan
  return {
    era: name,
    bit,
    seq,
    stand: hasBegun(plan, nowMs) ? 'begun' : status,
    at: date === null ? null : { ...date },
    needPpm: thresholdPpm,
    censuses,
    onShort,
    ready,
    inRow,
    sharePpm: share.ppm,
    leastPpm: share.leastPpm,
    voices: share.reporters
  }
}

function statusText(plan: EraPlan, nowMs: number): string {
  const { status, date } = plan
  if (date === null) return status === 'void' ? 'its date is void: too soon' : status
  if (date.source === 'counter') return `begins at ${escapeText(date.counter)} ${date.at}`
  if (hasBegun(plan, nowMs)) return `began ${formatTime(date.atMs)}`
  return `begins ${formatTime(date.atMs)}, in ${formatDuration(date.atMs - nowMs)}`
}

function hasBegun({ date, onShort }: EraPlan, nowMs: number): boolean {
  return date?.source === 'time' && onShort === 'force' && date.atMs <= nowMs
}
