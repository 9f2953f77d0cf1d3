/** Parses control stream lines and folds them into the app's reported state. */
import { unreachable } from '../../core/base/assert.ts'
import type { ControlLine } from './control-lines.ts'

/** The lifecycle state of a level 2 app. */
export type AppState = 'idle' | 'synced' | 'frozen' | 'primary' | 'released' | 'drained'

export type AppMessage =
  | { readonly tag: 'ready' | 'stopping' | 'watchdog' }
  | { readonly tag: 'status'; readonly text: string }
  | { readonly tag: 'state'; readonly state: AppState }
  /** A null `reason` means success. */
  | { readonly tag: 'health' | 'params' | 'restarted'; readonly reason: string | null }
  | { readonly tag: 'metric'; readonly name: string; readonly value: number }
  | { readonly tag: 'priority'; readonly value: number }
  | { readonly tag: 'supports'; readonly eras: readonly string[] }
  | { readonly tag: 'counter'; readonly name: string; readonly value: number }

/** Everything an app has reported so far; a new daemon reads it from the launcher. */
export interface AppReport {
  readonly ready: boolean
  readonly stopping: boolean
  readonly status: string
  readonly state: AppState | null
  /** The reported health problem, if any. */
  readonly bad: string | null
  readonly metrics: Readonly<Record<string, number>>
  readonly priority: number | null
  readonly supports: readonly string[]
  readonly counters: Readonly<Record<string, number>>
  /** Answer to the last new parameters. */
  readonly params: { readonly bad: string | null } | null
}

export const emptyAppReport: AppReport = {
  ready: false,
  stopping: false,
  status: '',
  state: null,
  bad: null,
  metrics: {},
  priority: null,
  supports: [],
  counters: {},
  params: null
}

const states: readonly AppState[] = ['idle', 'synced', 'frozen', 'primary', 'released', 'drained']
const textMax = 256
const erasMax = 16
const namesMax = 64
const namePattern = /^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$/

/** Returns null for unknown keys and invalid values. */
export function parseAppMessage({ key, value }: ControlLine): AppMessage | null {
  switch (key) {
    case 'READY':
      return value === '1' ? { tag: 'ready' } : null
    case 'STOPPING':
      return value === '1' ? { tag: 'stopping' } : null
    case 'WATCHDOG':
      return value === '1' ? { tag: 'watchdog' } : null
    case 'STATUS':
      return { tag: 'status', text: value.slice(0, textMax) }
    case 'OTA_STATE': {
      const state = states.find((known) => known === value)
      return state === undefined ? null : { tag: 'state', state }
    }
    case 'OTA_HEALTH':
      return parseResult('health', value)
    case 'OTA_PARAMS':
      return parseResult('params', value)
    case 'OTA_RESTARTED':
      return parseResult('restarted', value)
    case 'OTA_METRIC':
    case 'OTA_COUNTER':
      return parseNumeric(key, value)
    case 'OTA_PRIORITY': {
      const priority = /^\d{1,3}$/.test(value) ? Number(value) : Infinity
      return priority <= 100 ? { tag: 'priority', value: priority } : null
    }
    case 'OTA_SUPPORTS':
      return parseSupports(value)
    default:
      return null
  }
}

export function applyAppMessage(report: AppReport, message: AppMessage): AppReport {
  switch (message.tag) {
    case 'ready':
      return { ...report, ready: true }
    case 'stopping':
      return { ...report, stopping: true }
    case 'status':
      return { ...report, status: message.text }
    case 'state':
      return { ...report, state: message.state }
    case 'health':
      return { ...report, bad: message.reason }
    case 'params':
      return { ...report, params: { bad: message.reason } }
    case 'metric':
      return { ...report, metrics: withValue(report.metrics, message) }
    case 'counter':
      return { ...report, counters: withValue(report.counters, message) }
    case 'priority':
      return { ...report, priority: message.value }
    case 'supports':
      return { ...report, supports: message.eras }
    case 'restarted':
    case 'watchdog':
      return report
    default:
      return unreachable(message)
  }
}

/** Whether to push a message to the daemon; the rest is read on demand. */
export function shouldForward(before: AppReport, message: AppMessage): boolean {
  switch (message.tag) {
    case 'state':
    case 'health':
    case 'params':
    case 'restarted':
    case 'metric':
      return true
    case 'ready':
      return !before.ready
    case 'stopping':
      return !before.stopping
    case 'priority':
      return before.priority !== message.value
    case 'counter':
    case 'status':
    case 'supports':
    case 'watchdog':
      return false
    default:
      return unreachable(message)
  }
}

function parseResult(tag: 'health' | 'params' | 'restarted', value: string): AppMessage | null {
  if (value === 'ok') return { tag, reason: null }
  const [, reason] = /^bad(?::(.*))?$/su.exec(value) ?? [null]
  // An unknown value never counts as healthy.
  if (!value.startsWith('bad')) return null
  // oxlint-disable-next-line messages/no-matching -- These are the app's words.
  return { tag, reason: (reason ?? '').slice(0, textMax) }
}

function parseNumeric(key: 'OTA_METRIC' | 'OTA_COUNTER', text: string): AppMessage | null {
  const cut = text.indexOf(':')
  const name = text.slice(0, cut)
  const digits = text.slice(cut + 1)
  if (cut < 1 || !namePattern.test(name)) return null
  const isCounter = key === 'OTA_COUNTER'
  const pattern = isCounter ? /^\d{1,16}$/ : /^-?\d{1,18}(?:\.\d{1,18})?(?:e[+-]?\d{1,3})?$/i
  const value = pattern.test(digits) ? Number(digits) : Number.NaN
  if (!(isCounter ? Number.isSafeInteger(value) : Number.isFinite(value))) return null
  return { tag: isCounter ? 'counter' : 'metric', name, value }
}

function parseSupports(value: string): AppMessage | null {
  const eras = value === '' ? [] : value.split(',')
  const valid = eras.length <= erasMax && eras.every((era) => namePattern.test(era))
  return valid ? { tag: 'supports', eras: [...new Set(eras)] } : null
}

/** Ignores new names beyond `namesMax`. */
function withValue(
  values: Readonly<Record<string, number>>,
  { name, value }: { readonly name: string; readonly value: number }
): Readonly<Record<string, number>> {
  if (!Object.hasOwn(values, name) && Object.keys(values).length >= namesMax) return values
  return { ...values, [name]: value }
}
