import type { Facts } from '../../../base/errors.ts'
import type { Log } from '../../../base/ports.ts'
import { shadowOutcome } from '../../../deploy/shadow/report.ts'
import type { OutputStream } from '../../shared/output.ts'
import { escapeText } from '../../../base/format-text.ts'
import { describeEdge } from './history.ts'

/** Formatters for the events shown on a terminal. Other events appear only in the JSON log. */
const formatters: Readonly<Record<string, (facts: Facts) => string>> = {
  ready: ({ address }) => (address === '' ? 'ready' : `ready, reachable at ${address}`),
  listening: ({ name, address }) => `app listener "${name}" is served at ${address}`,
  'client-address-hidden': ({ text }) => `warning: ${text}`,
  'trust-expiry': ({ text }) => `warning: ${text}`,
  relay: ({ address }) => `relaying at ${address}`,
  'drop-in-ignored': ({ text }) => `warning: ${text}`,
  edge: ({ edge, state, release }) => `${shortId(release)} ${describeEdge(Number(edge)) ?? state}`,
  built: ({ release, commit }) =>
    `${shortId(release)} was built here, from commit ${shortId(commit)}`,
  'not-built': ({ release, message }) =>
    `${shortId(release)} was not built locally; using the signed build: ${message}`,
  shadowed: ({ release, shadow, inconclusive, why }) =>
    `${shortId(release)} shadow ${shadowOutcome(String(shadow), inconclusive === true)}${why ? `: ${why}` : ''}`,
  analysis: ({ release, text }) => `${shortId(release)} analysis: ${text}`,
  alarm: ({ code, text }) => `${code}: ${text}`,
  over: ({ code }) => `${code} cleared`,
  'app-exited': ({ code, signal }) => `the app exited ${signal ? `on ${signal}` : `with ${code}`}`,
  'watchdog-missed': () => 'the app missed its watchdog deadline',
  'took-back': () => 'rolled back to the previous version',
  'release-refused': ({ release, message }) => `${shortId(release)} was rejected: ${message}`,
  'state-not-moved': ({ text }) => `the state was not migrated: ${text}`,
  'hook-failed': ({ when, text }) => `[hooks] ${when}: ${text}`,
  'start-refused': ({ message }) => `the app was not started: ${message}`,
  'not-started': ({ message }) => `the app was not started: ${message}`,
  'no-daemon': ({ text }) => `the daemon did not start: ${text}`,
  'config-not-in-force': ({ message }) => `the configuration was not applied: ${message}`,
  'tree-damaged': ({ release }) => `${shortId(release)} has damaged files; repairing them`,
  'tree-repaired': ({ release }) =>
    `${shortId(release)} was repaired; replaced files are in damaged/`,
  'tree-not-repaired': ({ release, message }) =>
    `${shortId(release)} is not repaired yet: ${message}`,
  'file-repaired': ({ path, text }) => `${path} was damaged: ${text}`,
  'membership-renewed': ({ text }) => `${text}`,
  'owner-not-changed': ({ message }) => `${message}`,
  'runtime-cache-removed': ({ path }) => `removed an unsigned runtime cache: ${path}`,
  'era-unsupported': ({ text }) => `${text}`
}

/** Creates a log that prints each notable event as a readable line with the time of day. */
export function terminalLog(out: OutputStream, wallMs: () => number): Log {
  return (event, facts = {}) => {
    const format = Object.hasOwn(formatters, event) ? formatters[event] : undefined
    if (format === undefined) return
    const time = new Date(wallMs()).toTimeString().slice(0, 8)
    out.write(`${time}  ${escapeText(format(facts))}\n`)
  }
}

function shortId(release: unknown): string {
  return typeof release === 'string' ? release.slice(0, 8) : 'the node'
}
