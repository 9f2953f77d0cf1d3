import type { Facts } from '../../base/errors.ts'
import type { Log } from '../../base/ports.ts'
import { shadowOutcome } from '../../host/shadow/report.ts'
import type { Sink } from '../frame/output.ts'
import { escapeText } from '../frame/text.ts'
import { edgeText } from './looks/history.ts'

/** What a person at the terminal of a node wants to know, in words; all else is for collectors. */
const told: Readonly<Record<string, (facts: Facts) => string>> = {
  ready: ({ address }) => (address === '' ? 'ready' : `ready, reached at ${address}`),
  listening: ({ name, address }) => `"${name}" of the app is served at ${address}`,
  'client-address-hidden': ({ text }) => `warning: ${text}`,
  'drop-in-ignored': ({ text }) => `warning: ${text}`,
  edge: ({ edge, state, release }) => `${short(release)} ${edgeText(Number(edge)) ?? state}`,
  built: ({ release, commit }) => `${short(release)} was built here, from commit ${short(commit)}`,
  'not-built': ({ release, message }) =>
    `${short(release)} is not built here, and taken as it was signed: ${message}`,
  shadowed: ({ release, shadow, inconclusive, why }) =>
    `${short(release)} shadow ${shadowOutcome(String(shadow), inconclusive === true)}${why ? `: ${why}` : ''}`,
  alarm: ({ code, text }) => `${code}: ${text}`,
  over: ({ code }) => `${code} is over`,
  'app-exited': ({ code, signal }) => `the app ended ${signal ? `by ${signal}` : `with ${code}`}`,
  'watchdog-missed': () => 'the app gives no sign of life',
  'took-back': () => 'the old version serves again',
  'release-refused': ({ release, message }) => `${short(release)} is refused: ${message}`,
  'state-not-moved': ({ text }) => `the state is not moved: ${text}`,
  'hook-failed': ({ when, text }) => `[hooks] ${when}: ${text}`,
  'start-refused': ({ message }) => `the app is not started: ${message}`,
  'not-started': ({ message }) => `the app is not started: ${message}`,
  'no-daemon': ({ text }) => `no daemon comes: ${text}`,
  'config-not-in-force': ({ message }) => `the configuration is not in force: ${message}`,
  'owner-not-changed': ({ message }) => `${message}`,
  'runtime-cache-removed': ({ path }) => `removed an unsigned runtime cache: ${path}`,
  'era-unsupported': ({ text }) => `${text}`
}

/** A log for a terminal: one line of words for what matters, with the time of the day. */
export function terminalLog(out: Sink, wallMs: () => number): Log {
  return (event, facts = {}) => {
    const say = Object.hasOwn(told, event) ? told[event] : undefined
    if (say === undefined) return
    const time = new Date(wallMs()).toTimeString().slice(0, 8)
    out.write(`${time}  ${escapeText(say(facts))}\n`)
  }
}

function short(release: unknown): string {
  return typeof release === 'string' ? release.slice(0, 8) : 'the node'
}
