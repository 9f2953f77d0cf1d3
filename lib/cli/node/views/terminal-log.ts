import type { Facts } from '../../../core/base/errors.ts'
import type { Log } from '../../../core/base/ports.ts'
import { shadowOutcome } from '../../../host/deploy/shadow/report.ts'
import type { OutputStream } from '../../shared/output.ts'
import { escapeText } from '../../../core/base/format-text.ts'
import { describeEdge } from './history.ts'

/** Formatters for the readable events. Other events appear only in the JSON log. */
const formatters: Readonly<Record<string, (facts: Facts) => string>> = {
  ready: ({ address }) => (address === '' ? 'ready' : `ready, reachable at ${address}`),
  listening: ({ name, address }) => `app listener "${name}" is served at ${address}`,
  relay: ({ address }) => `relaying at ${address}`,
  'tcp-listening': ({ address }) => `accepting peers at ${address}`,
  'tcp-peer-failed': ({ address, error }) =>
    `cannot reach ${String(address).replace(/#.*/, '')}: ${error}`,
  'settings-changed': ({ text }) => `${text}`,
  variables: ({ text }) => `variables: ${text}`,
  'variables-not-kept': ({ code }) => `the variables cannot be stored (${code})`,
  'canary-group': ({ text }) => `${text}`,
  'group-work': ({ text }) => `${text}`,
  'stop-waits': ({ text }) => `${text}`,
  'restart-requested': () => 'a signer has asked for a restart',
  edge: ({ edge, state, release }) =>
    `${shortId(release)} ${describeEdge(Number(edge), state) ?? state}`,
  built: ({ release, commit }) =>
    `${shortId(release)} was built here, from commit ${shortId(commit)}`,
  'not-built': ({ release, message }) =>
    `${shortId(release)} was not built locally; using the signed build: ${message}`,
  shadowed: ({ release, shadow, inconclusive, why }) =>
    `${shortId(release)} shadow ${inconclusive === true ? 'run cannot test it' : shadowOutcome(String(shadow), false)}${why ? `: ${why}` : ''}`,
  analysis: ({ release, text }) => `${shortId(release)} analysis: ${text}`,
  blame: ({ release, text }) => `${shortId(release)}: ${text}`,
  alarm: ({ code, text }) => `${code}: ${text}`,
  over: ({ code }) => `${code} cleared`,
  'app-exited': ({ code, signal, isPlanned }) =>
    `the app exited ${signal ? `on ${signal}` : `with ${code}`}${isPlanned === true ? ' and is restarted' : ''}`,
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
    `${shortId(release)} was repaired; replaced files are in rescued/ or damaged/`,
  'tree-not-repaired': ({ release, message }) =>
    `${shortId(release)} is not repaired yet: ${message}`,
  'file-repaired': ({ path, text }) => `${path} was damaged: ${text}`,
  'channel-keys-missing': ({ text }) => `${text}`,
  'membership-renewed': ({ text }) => `${text}`,
  'owner-not-changed': ({ message }) => `${message}`,
  'files-rescued': ({ release, path }) =>
    `files that were added or changed in ${shortId(release)} are now in ${path}`,
  exclusive: ({ text }) => `${text}`,
  'data-copied': ({ text }) => `${text}`,
  'data-copy-removed': ({ text }) => `${text}`,
  'data-not-copied': ({ text }) => `${text}`,
  'files-adopted': ({ release, path }) => `${shortId(release)} now keeps ${path} in persist/`,
  'paths-not-linked': ({ message }) => `persistent paths are not ready: ${message}`,
  'release-command-queued': () => 'waiting for another node to run the release command first',
  'release-command-started': ({ release, command }) => `${shortId(release)} runs ${command}`,
  'release-command-repeated': ({ release, exitCode }) =>
    `${shortId(release)}: the release command exited with ${exitCode} and is repeated, since another node may hold a lock`,
  'release-command-skipped': ({ release }) =>
    `${shortId(release)} starts although its release command failed: a later release may have migrated the database`,
  'release-command-failed': ({ release, message }) => `${shortId(release)}: ${message}`,
  'activate-started': ({ release, command }) => `${shortId(release)} runs ${command}`,
  'activate-failed': ({ release, message }) => `${shortId(release)}: ${message}`,
  'runtime-cache-removed': ({ path }) => `removed an unsigned runtime cache: ${path}`,
  'era-unsupported': ({ text }) => `${text}`,
  era: ({ era, phase }) => `era ${era} is ${phase}`,
  'fetch-failed': ({ message }) => `the download failed and will be retried: ${message}`,
  'host-fault': ({ release, text, remedy }) =>
    `${shortId(release)} cannot run on this machine: ${text}; remedy: ${remedy}`,
  'host-fault-repaired': ({ release, text }) => `${shortId(release)} is retried; repaired: ${text}`,
  'params-refused': ({ reason }) => `the app refused the new parameters: ${reason}`,
  'no-jail': ({ why }) => `the migration needs a jail: ${why}`,
  'mirror-dropped': ({ mirror, text }) => `the mirror ${mirror} is suspended: ${text}`,
  'own-daemon-next': ({ release }) => `switching to daemon ${shortId(release)}`,
  'own-daemon-left': ({ release, why }) => `daemon ${shortId(release)} was rolled back: ${why}`
}

const ownText = ({ text }: Facts): string => `${text}`

/** Like `formatters`, for events that are shown as warnings. */
const warnings: typeof formatters = {
  'client-address-hidden': ownText,
  'private-port-exposed': ownText,
  'port-lingers': ownText,
  'probe-limited': ownText,
  'every-proxy-trusted': ownText,
  'assets-not-served': ownText,
  'trust-expiry': ownText,
  'address-not-found': ownText,
  'env-file-ambiguous': ownText,
  'env-file-not-found': ownText,
  'env-file-empty': ownText,
  'variable-not-applied': ownText,
  'drop-in-ignored': ownText,
  'seeder-runs-as-root': ownText,
  'config-not-saved': ownText,
  'stop-order-failed': ownText,
  'notify-failed': ownText,
  'hook-timing': ownText,
  'app-killed': ownText,
  'other-instance': ownText,
  'disk-missing': ownText,
  'state-adopted': ownText,
  'files-not-persisted': ({ path }) =>
    `${path} was added or changed, and the next release will not see it unless its signers list it under "persist"`
}

/** Events that `journalctl -p warning` shows. */
const problems =
  /^(?:alarm|app-exited|took-back|host-fault|no-\w+|\S*(?:failed|refused|missed|damaged|unsupported)|(?:\S+-)?not-\S+)$/
/** Failures of single connections, which the node handles by itself. */
const routine = /^(?:gossip-|way-failed|block-refused|metrics-not-read)/

/**
 * Creates a log for the systemd journal, which adds the time and reads a `<priority>` prefix. It
 * also shows any other event that has a message.
 */
export function journalLog(out: OutputStream): Log {
  return (event, facts = {}) => {
    const line = describeEvent(event, facts) ?? describeOther(event, facts)
    if (line === null) return
    const isProblem = problems.test(event) && facts['isPlanned'] !== true
    const priority = isProblem || Object.hasOwn(warnings, event) ? '<4>' : ''
    out.write(`${priority}upswell: ${facts['of'] === 'self' ? 'self-update: ' : ''}${line}\n`)
  }
}

function describeEvent(event: string, facts: Facts): string | null {
  if (Object.hasOwn(warnings, event)) return escapeText(`warning: ${warnings[event]?.(facts)}`)
  const format = Object.hasOwn(formatters, event) ? formatters[event] : undefined
  return format === undefined ? null : escapeText(format(facts))
}

function describeOther(event: string, facts: Facts): string | null {
  const text = facts['text'] ?? facts['message']
  if (typeof text !== 'string' || routine.test(event)) return null
  return escapeText(`${event.replaceAll('-', ' ')}: ${text}`)
}

/** Creates a log that prints each notable event as a readable line with the time of day. */
export function terminalLog(out: OutputStream, wallMs: () => number): Log {
  return (event, facts = {}) => {
    const line = describeEvent(event, facts)
    if (line === null) return
    const time = new Date(wallMs()).toTimeString().slice(0, 8)
    out.write(`${time}  ${line}\n`)
  }
}

function shortId(release: unknown): string {
  return typeof release === 'string' ? release.slice(0, 8) : 'the node'
}
