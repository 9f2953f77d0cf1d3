import { OtaError } from '../../../base/errors.ts'
import type { Era } from '../../../records/authority/era.ts'
import type { Readiness } from '../../../rollout/eras/fleet-support.ts'
import { isTooSoon, type EraPlan } from '../../../rollout/eras/plans.ts'
import { pluralize, escapeText } from '../../../base/format-text.ts'
import { formatTime } from '../../../host/system/date-time.ts'
import { formatDuration, formatShare } from '../../../base/quantities.ts'
import { extLines } from './trust.ts'

/** Formats an era statement for review. Throws `ERA_TOO_SOON` for a date nodes would reject. */
export function eraLines(era: Era): string[] {
  const { action, name, seq, bit, noticeMs, thresholdPpm, censuses, head } = era
  if (action === 'date' && isTooSoon(era)) {
    throw new OtaError('ERA_TOO_SOON', `this date leaves less than ${formatDuration(noticeMs)}`, {
      hint: 'no node would follow it: draft a later one'
    })
  }
  const share = `${formatShare(thresholdPpm)} of the fleet`
  const asks = `${share} in ${pluralize(censuses, 'hourly census', 'hourly censuses')} in a row`
  const says = {
    announce: [`nothing changes yet; a date needs ${asks}`],
    date: dateLines(era),
    cancel: ['it does not begin; announced again it starts from nothing']
  }
  return [
    `${action} era "${escapeText(name)}"  word ${seq}, bit ${bit}`,
    ...says[action].map((line) => `  ${line}`),
    `  issued ${formatTime(head.issuedMs)} under trust ${head.trustVersion}`,
    ...extLines(era.ext)
  ]
}

function dateLines(era: Era): readonly string[] {
  const { source, counter, at, onShort, thresholdPpm } = era
  const when = source === 'time' ? formatTime(at) : `${escapeText(counter)} ${at} of the app`
  const stops = 'nodes whose release does not support it stop their app then'
  if (thresholdPpm === 0) return [`begins at ${when}, forced: it asks for no share`, stops]
  if (onShort === 'force') return [`begins at ${when}, whatever the share is by then`, stops]
  const then = onShort === 'fail' ? 'is given up' : 'waits for another date'
  const share = formatShare(thresholdPpm)
  return [`begins at ${when} if ${share} support it a day before, else it ${then}`, stops]
}

/** One line of `era show`. */
export function eraRow(plan: EraPlan, { share }: Readiness, nowMs: number): readonly string[] {
  const heard = `${formatShare(share.ppm)} of ${pluralize(share.voices, 'node')} support it`
  const need = plan.thresholdPpm === 0 ? 'forced' : `needs ${formatShare(plan.thresholdPpm)}`
  return [escapeText(plan.name), standText(plan, nowMs), heard, need]
}

/** An era for `--json`. */
export function eraData(plan: EraPlan, { share, ready, inRow }: Readiness, nowMs: number) {
  const { name, bit, seq, stand, date, thresholdPpm, censuses, onShort } = plan
  return {
    era: name,
    bit,
    seq,
    stand: hasBegun(plan, nowMs) ? 'begun' : stand,
    at: date === null ? null : { ...date },
    needPpm: thresholdPpm,
    censuses,
    onShort,
    ready,
    inRow,
    sharePpm: share.ppm,
    leastPpm: share.leastPpm,
    voices: share.voices
  }
}

function standText(plan: EraPlan, nowMs: number): string {
  const { stand, date } = plan
  if (date === null) return stand === 'void' ? 'its date is void: too soon' : stand
  if (date.source === 'counter') return `begins at ${escapeText(date.counter)} ${date.at}`
  if (hasBegun(plan, nowMs)) return `began ${formatTime(date.atMs)}`
  return `begins ${formatTime(date.atMs)}, in ${formatDuration(date.atMs - nowMs)}`
}

function hasBegun({ date, onShort }: EraPlan, nowMs: number): boolean {
  return date?.source === 'time' && onShort === 'force' && date.atMs <= nowMs
}
