/**
 * A shadow is a test start of a new version in a jail, without traffic or a network. These are the messages
 * between the daemon and the observer, the process in the jail that starts the app and checks it.
 */
import type { Argv } from '../../../core/records/ota-json/types.ts'
import type { Destination } from '../../sandbox/egress/destination.ts'
import type { ObservedEgress } from '../../sandbox/egress/verdict.ts'
import type { EgressMonitorOptions } from '../../sandbox/egress/monitor.ts'
import type { PassOptions, SpawnOrder } from '../../launcher/types.ts'
import type { Limits } from '../spec/runspec-format.ts'
import { probeTimeoutMs } from '../health/health-probe.ts'
import type { Probe } from '../../../core/records/ota-json/probes.ts'

/** Everything the observer needs to run a release. */
export interface ShadowJob {
  /** Options for recording the app's outbound traffic; null disables that. */
  readonly watch: EgressMonitorOptions | null
  readonly release: string
  readonly gen: string
  /** `${PORT}` and `${PORT_NAME}` stand for ports that are chosen inside. */
  readonly argv: Argv
  readonly env: Readonly<Record<string, string>>
  readonly literalEnv?: SpawnOrder['literalEnv']
  readonly cwd: string
  readonly pass: PassOptions
  /** `passed`: the app gets the socket; `port`: it gets a port number; `own`: it binds itself. */
  readonly listen: readonly {
    readonly name: string
    readonly address: string
    readonly how: 'passed' | 'port' | 'own'
    /** For `port`: a fixed number instead of a free one. */
    readonly port?: number | undefined
  }[]
  readonly probes: readonly Probe[]
  readonly shadowProbe: Argv | null
  readonly startTimeoutMs: number
  /** `argv` is a command that must exit with 0 within `startTimeoutMs`, and not the app. */
  readonly isCommand?: true
  /** Whether to give up early on an app that waits for a service outside the jail. */
  readonly isOptional?: boolean
  readonly intervalMs: number
  readonly timeoutMs?: number | undefined
  readonly badForMs: number
  readonly windowMs: number
  /** The stop signal and grace period after the window. */
  readonly stop: { readonly signal: SpawnOrder['signal']; readonly graceMs: number }
  readonly limits: Limits
}

/** Timeouts of the last checks: the app's answer to `OTA=shadow-check`, and the `shadow.probe` command. */
export const selfCheckMs = 10_000
export const shadowProbeMs = 60_000

/** The sum of all timeouts of a shadow. */
export function maxShadowMs(job: ShadowJob): number {
  const { startTimeoutMs, windowMs, badForMs, intervalMs, pass, shadowProbe, stop } = job
  const probingMs = intervalMs + badForMs + 2 * probeTimeoutMs(job)
  const checksMs = (pass.level < 2 ? 0 : selfCheckMs) + (shadowProbe === null ? 0 : shadowProbeMs)
  return startTimeoutMs + windowMs + probingMs + checksMs + stop.graceMs
}

/** Peak and total resource use of all the app's processes. */
export interface Meters {
  readonly rssBytes: number
  readonly cpuMs: number
  readonly pids: number
  readonly fds: number
  readonly writtenBytes: number
}

export const noMeters: Meters = { rssBytes: 0, cpuMs: 0, pids: 0, fds: 0, writtenBytes: 0 }

/** The journal reasons that the observer can report. */
export type ObserverReason =
  | 'exit'
  | 'start-timeout'
  | 'stop-timeout'
  | 'health'
  | 'watchdog'
  | 'over-limit'

/** `unavailable` says nothing about the release. */
export interface ObserverResult {
  readonly answer: 'pass' | 'fail' | 'unavailable'
  readonly reason: ObserverReason | null
  /** The explanation, unless the answer is `pass`. */
  readonly why: string
  readonly meters: Meters
  /** Null if the network was not monitored. */
  readonly seen: ObservedEgress | null
  /** Time from start to readiness; null if never ready. */
  readonly readyMs: number | null
  readonly selfCheck: 'ok' | 'bad' | 'silent'
  /** The answer to the last health probe, if that probe failed. */
  readonly probe?: string | null
  /** Connections of the app that failed, loopback included. */
  readonly refused?: number
  /** How the process ended, if it did so unasked or could not be started. */
  readonly exitCode?: number | null
  readonly signal?: string | null
  readonly errno?: string | null
}

/** A message from the observer. */
export type ObserverMessage =
  /** The job was received. Earlier failures are the host's fault, not the app's. */
  | { readonly tag: 'up' }
  | { readonly tag: 'ready' }
  | { readonly tag: 'tried'; readonly destination: Destination }
  | { readonly tag: 'end'; readonly end: ObserverResult }
