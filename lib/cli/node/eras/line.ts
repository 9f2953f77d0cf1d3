import type { EraView } from '../../../node/views.ts'
import { amount, escapeText } from '../../frame/text.ts'
import { formatTime } from '../../../host/date-time.ts'
import { formatDuration, formatShare } from '../../frame/units.ts'

/** One era for who reads `status`: where it stands, what runs here, and the fleet. */
export function eraLine(view: EraView, nowMs: number): string {
  const { name, phase, supported, sharePpm, voices } = view
  const stand = standText(view, nowMs)
  if (phase === 'active') {
    const next = 'the next release may leave out what was before it'
    return `${escapeText(name)} ${stand}; ${supported === false ? notSupported : next}`
  }
  if (quiet.has(phase)) return `${escapeText(name)} ${stand}`
  const here = supported === null ? 'nothing runs here' : supported ? 'supported' : notSupported
  const fleet = `${formatShare(sharePpm)} of ${amount(voices, 'node')} support it`
  return `${escapeText(name)} ${stand}; ${here}; ${fleet}`
}

const notSupported = 'NOT supported by the release here: its app stops when it begins'
const quiet: ReadonlySet<EraView['phase']> = new Set(['cancelled', 'failed', 'void', 'disputed'])

function standText({ phase, date, begunMs, waitsForClock }: EraView, nowMs: number): string {
  if (waitsForClock) return 'has its date, and this clock is too far off to be believed'
  switch (phase) {
    case 'active':
      return `in force since ${formatTime(begunMs ?? nowMs)}`
    case 'void':
      return 'has a date that comes too soon: nobody follows it'
    case 'disputed':
      return 'has two words with one number: neither counts'
    case 'lapsed':
      return 'has lost its signers, or a newer word of it: it does not begin'
    case 'postponed':
      return 'had too few nodes at its date: it waits for another'
    case 'failed':
      return 'had too few nodes at its date: it is given up'
    case 'signalling':
      return `waits for the fleet to confirm ${whenText(date, nowMs)}`
    case 'locked-in':
    case 'dated':
      return `begins ${whenText(date, nowMs)}`
    case 'announced':
    case 'cancelled':
    default:
      return phase
  }
}

function whenText(date: EraView['date'], nowMs: number): string {
  if (date === null) return 'at no date yet'
  if (date.source === 'counter') return `at ${escapeText(date.counter)} ${date.at}`
  return `${formatTime(date.atMs)}, in ${formatDuration(Math.max(0, date.atMs - nowMs))}`
}
