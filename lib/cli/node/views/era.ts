import type { EraView } from '../../../daemon/node/status/views.ts'
import { pluralize, escapeText } from '../../../core/base/format-text.ts'
import { formatTime } from '../../../host/system/date-time.ts'
import { formatAge, formatDuration, formatShare } from '../../../core/base/quantities.ts'

/** Formats an era for `status`: its phase, and local and fleet support. */
export function formatEra(view: EraView, nowMs: number): string {
  const { name, phase, supported, sharePpm, voices, asOfMs } = view
  const phaseText = formatPhase(view, nowMs)
  if (phase === 'active') {
    const next = 'the next release may drop the old behaviour'
    return `${escapeText(name)} ${phaseText}; ${supported === false ? notSupported : next}`
  }
  if (inactivePhases.has(phase)) return `${escapeText(name)} ${phaseText}`
  const localSupport =
    supported === null ? 'no release is running' : supported ? 'supported' : notSupported
  const age = asOfMs === undefined ? '' : `, as of ${formatAge(nowMs - asOfMs)}`
  const fleet = `${formatShare(sharePpm)} of ${pluralize(voices, 'node')} support it${age}`
  return `${escapeText(name)} ${phaseText}; ${localSupport}; ${fleet}`
}

const notSupported = 'NOT supported by the running release: the app stops when the era begins'
const inactivePhases: ReadonlySet<EraView['phase']> = new Set([
  'cancelled',
  'failed',
  'void',
  'disputed'
])

function formatPhase({ phase, date, begunMs, waitsForClock }: EraView, nowMs: number): string {
  if (waitsForClock) return 'is scheduled, but the local clock is too inaccurate'
  switch (phase) {
    case 'active':
      return `in force since ${formatTime(begunMs ?? nowMs)}`
    case 'void':
      return 'is ignored: its date gives too little notice'
    case 'disputed':
      return 'has two statements with the same number: both are ignored'
    case 'lapsed':
      return 'will not begin: it lost its signers, or a newer statement about it'
    case 'postponed':
      return 'had too few nodes at its date: postponed'
    case 'failed':
      return 'had too few nodes at its date: abandoned'
    case 'signalling':
      return `waits for the fleet to confirm ${formatDate(date, nowMs)}`
    case 'locked-in':
    case 'dated':
      return `begins ${formatDate(date, nowMs)}`
    case 'announced':
    case 'cancelled':
    default:
      return phase
  }
}

function formatDate(date: EraView['date'], nowMs: number): string {
  if (date === null) return 'at a date not yet set'
  if (date.source === 'counter') return `at ${escapeText(date.counter)} ${date.at}`
  return `${formatTime(date.atMs)}, in ${formatDuration(Math.max(0, date.atMs - nowMs))}`
}
