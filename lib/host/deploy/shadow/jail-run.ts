/**
 * Runs a shadow: a test start of a new version in a jail (a sandbox without a network). An observer process
 * in the jail watches the app and reports back. A decoy of the live data folder shows whether the app writes
 * there.
 */

import * as fs from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { isOtaError } from '../../../core/base/errors.ts'
import type { Log } from '../../../core/base/ports.ts'
import { formatDestination } from '../../sandbox/egress/destination.ts'
import type { Jail } from '../../sandbox/jail/jail.ts'
import {
  runJailSession,
  type SessionExit,
  type SessionHandlers
} from '../../sandbox/jail/session.ts'
import { walkState } from '../home/walk.ts'
import { stageShadow, type Staging } from './jail-layout.ts'
import {
  maxShadowMs,
  noMeters,
  type ObserverMessage,
  type ObserverResult,
  type ShadowJob
} from './messages.ts'

const entriesMax = 2_000
const shownMax = 16
/** Decoy files are sparse and capped at this size. */
const sizeMax = 1 << 30

/**
 * Creates a folder with the names and sizes of the live state but no data. It is mounted at the
 * live state's path, so a program that writes there leaves a trace.
 */
export async function createDecoyState(live: string, into: string): Promise<void> {
  await fs.mkdir(into, { recursive: true, mode: 0o700 })
  let left = entriesMax
  await walkState(live, async ({ path, stats }) => {
    if (left-- <= 0 || path === '') return
    const target = join(into, path)
    if (stats.isDirectory()) await fs.mkdir(target, { recursive: true, mode: 0o700 })
    if (!stats.isFile()) return
    await fs.mkdir(dirname(target), { recursive: true, mode: 0o700 })
    await fs.writeFile(target, '', { mode: 0o600 })
    await fs.truncate(target, Math.min(stats.size, sizeMax))
  })
}

export type EntryFingerprints = ReadonlyMap<string, string>

/** Fingerprints every entry. Includes ctime, which a program cannot set. */
async function fingerprintEntries(folder: string): Promise<EntryFingerprints> {
  const fingerprints = new Map<string, string>()
  await walkState(folder, ({ path, inode, stats: { size, mode, ctimeMs } }) => {
    fingerprints.set(path, `${inode} ${size} ${mode} ${ctimeMs}`)
  })
  return fingerprints
}

/** Paths created, changed or removed; "." is the folder itself. */
export function changedPaths(
  before: EntryFingerprints,
  after: EntryFingerprints
): readonly string[] {
  const paths = [...new Set([...before.keys(), ...after.keys()])]
  const changed = paths.filter((path) => before.get(path) !== after.get(path))
  const files = changed.filter((path) => path !== '')
  return (files.length > 0 ? files : changed.map(() => '.')).toSorted().slice(0, shownMax)
}

/** The observer's result, plus what the daemon saw from outside the jail. */
export interface JailRunResult extends ObserverResult {
  /** Paths of the live state that it tried to write. */
  readonly written: readonly string[]
  /** The end of the app's output. */
  readonly output: string
}

export interface ShadowRunOptions {
  readonly log: Log
  readonly signal: AbortSignal
  readonly onReady: () => void
  /** Time allowed beyond the shadow's own timeouts; two minutes by default. */
  readonly slackMs?: number | undefined
}

/** For a busy machine. */
const defaultSlackMs = 120_000

/** An observer process, and the job to send it. */
export interface Observer extends Pick<Staging, 'decoy'> {
  readonly order: ShadowJob
  readonly start: (signal: AbortSignal, handlers: SessionHandlers) => Promise<SessionExit>
}

/** Runs a release as a process in a jail. */
export async function runShadow(
  jail: Jail,
  staging: Staging,
  options: ShadowRunOptions
): Promise<JailRunResult> {
  const { job, order } = await stageShadow(staging, jail.system)
  const start: Observer['start'] = async (signal, handlers) =>
    await runJailSession(jail, { ...job, signal }, handlers)
  return await observeShadow({ order, decoy: staging.decoy, start }, options)
}

/**
 * Runs a shadow until its window ends. Host limitations and an aborted `signal` give `unavailable`.
 * An app that keeps the observer from finishing in time fails.
 */
export async function observeShadow(
  { order, decoy, start }: Observer,
  options: ShadowRunOptions
): Promise<JailRunResult> {
  let isUp = false
  let before: EntryFingerprints = new Map()
  let end: ObserverResult | null = null
  const onMessage = (message: ObserverMessage): void => {
    if (message.tag === 'up') isUp = true
    else if (message.tag === 'ready') options.onReady()
    else if (message.tag === 'end') end ??= message.end
    else options.log('shadow-tried', { destination: formatDestination(message.destination) })
  }
  const begin = async (send: (line: string) => void): Promise<void> => {
    // Fingerprint after the chown and before the app starts.
    if (decoy !== null) before = await fingerprintEntries(decoy.path)
    send(JSON.stringify(order))
  }
  const timeout = AbortSignal.timeout(maxShadowMs(order) + (options.slackMs ?? defaultSlackMs))
  try {
    const session = await start(AbortSignal.any([options.signal, timeout]), {
      onBegin: (send) => void begin(send).catch(() => undefined),
      // The line comes from our own observer process.
      onLine: (line) => onMessage(JSON.parse(line) as ObserverMessage)
    })
    const result = end ?? missingResult(isUp && !options.signal.aborted, session.output)
    const after =
      decoy === null || before.size === 0 ? before : await fingerprintEntries(decoy.path)
    return { ...result, written: changedPaths(before, after), output: session.output }
  } catch (error) {
    if (options.signal.aborted) return skippedShadow('the shadow was cancelled')
    if (!isOtaError(error)) throw error
    return skippedShadow(error.message)
  }
}

/** The result of a shadow that did not run. */
export function skippedShadow(why: string): JailRunResult {
  return { ...unavailable(why), written: [], output: '' }
}

/** If a started jail exits without a result, blame the release, not the host. */
function missingResult(isUp: boolean, output: string): ObserverResult {
  const lines = output.trim().split('\n')
  // Node ends its report of an error with its own version.
  const last = lines.find((line) => /\berror\b/i.test(line)) ?? lines.at(-1) ?? ''
  if (!isUp)
    return unavailable(`the first process of the jail did not start: ${last.slice(0, 200)}`)
  return { ...unavailable('the jail exited prematurely'), answer: 'fail', reason: 'exit' }
}

function unavailable(why: string): ObserverResult {
  const facts = { meters: noMeters, seen: null, readyMs: null, selfCheck: 'silent' } as const
  return { answer: 'unavailable', reason: null, why, ...facts }
}
