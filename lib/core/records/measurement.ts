/**
 * The counters that a node keeps for each running version of its app (requests, latency, output, workers),
 * and the interface through which the daemon reads them from the launcher, the process that runs the app and
 * its proxy. A slot, `a` or `b`, is one of the launcher's two positions for a running version.
 */

import type { GrpcCounts } from './grpc-status.ts'

/** Cumulative counts of HTTP requests. */
export interface RequestCounts {
  /** Requests that ended in a final response or a reset. */
  readonly requests: number
  /** Responses with a status of 500 to 599. */
  readonly serverErrors: number
  /** Requests that the app dropped or answered incompletely. Never also a server error. */
  readonly resets: number
  /** Requests that the client gave up before a response. Not part of `requests`. */
  readonly aborted: number
  /** Responses below status 400 to clients on this machine. Absent with a launcher before 0.34.0. */
  readonly local?: number
  /**
   * Histogram of the time from the end of a request to the head of its response; see
   * `latencyBucket`. Includes requests aborted after a second or more, so that a hang is visible.
   */
  readonly latency: readonly number[]
  readonly latencySumMs: number
}

/** A request that has waited this long for its answer counts as unanswered at once. */
export const unansweredAfterMs = 5_000

/**
 * Cumulative outcomes on one route. The number of requests is `successes + failures + refusals +
 * unanswered - late`. A request that the client gives up within a second is not counted.
 */
export interface RouteCounts {
  /** Complete answers below status 400, and streams that have begun. Falls when one breaks. */
  readonly successes: number
  /** 5xx, a gRPC status that blames the server, dropped or truncated answers, and loops of redirects. */
  readonly failures: number
  /** 4xx, a gRPC status that blames the client, and 200 without a body. */
  readonly refusals: number
  /** Waited `unansweredAfterMs`, or a second or more until the client gave up. */
  readonly unanswered: number
  /** Unanswered requests that later became a success, failure or refusal, as long polls do. */
  readonly late: number
  /** Histogram of the successes; see `latencyBucket`. Trailing zeros are omitted. */
  readonly latency: readonly number[]
  /** The failures that were first counted as successes: streams that broke. Absent if none were. */
  readonly broken?: number | undefined
  /** The successes that sent the client elsewhere. Absent if none did, and with a launcher of 0.34.0. */
  readonly redirects?: number | undefined
  /** The failures and refusals that had a gRPC status. Absent if none had. */
  readonly grpc?: GrpcCounts | undefined
  /** Only on `unmatchedRoute`. Absent if none has failed, and with a launcher before 0.34.0. */
  readonly paths?: FailingPaths | undefined
}

/** The paths of `unmatchedRoute` that failed or got no answer, named like routes. */
export type FailingPaths = Readonly<Record<string, PathCounts>>

export interface PathCounts {
  readonly failures: number
  /** Counted from the first failure. */
  readonly refusals: number
  /** Absent if there are none, and with a launcher of 0.34.0. */
  readonly unanswered?: number
}

/** A request that waits and then fails is in both counts. */
export function lostOnPath({ failures, unanswered = 0 }: PathCounts): number {
  return Math.max(failures, unanswered)
}

/** The `failingPathsMax` paths that have lost the most requests. */
export function worstPaths(paths: readonly (readonly [string, PathCounts])[]): FailingPaths {
  const worst = paths.toSorted(([, a], [, b]) => lostOnPath(b) - lostOnPath(a))
  return Object.fromEntries(worst.slice(0, failingPathsMax))
}

const failingPathsMax = 16

/**
 * By name: `GET /users/:id`, or `TCP name` and `TLS name` for the connections to a listen entry. A
 * route that is absent has no requests, or was too rare to keep. Names are not gossiped.
 */
export type RouteTotals = Readonly<Record<string, RouteCounts>>

/** The sums over all routes. */
export type OutcomeTotals = Omit<
  RouteCounts,
  'late' | 'latency' | 'broken' | 'redirects' | 'grpc' | 'paths'
>

/** Collects requests for paths that never worked, such as a scanner's. It has no successes. */
export const unmatchedRoute = 'unmatched'
/** The most routes that are named after paths. */
export const maxRoutes = 1_000

/** Cumulative counts of what the app printed, on both streams together. */
export interface OutputCounts {
  readonly lines: number
  /** Lines that report an error, by their log level or form. A stack trace counts once. */
  readonly errors: number
  /**
   * Those of them with the level ERROR, with a stack trace, or in a queue library's own format. The
   * others only have a word such as "failed". A launcher before 0.30.0 lacks this and the next counts.
   */
  readonly definiteErrors?: number
  readonly stackTraces?: number
  /** Lines that report a batch of jobs, such as `wrote 50 events`. */
  readonly batchLines?: number
}

/** What the instances of one worker have done, with their child processes. */
export interface WorkerCounts extends OutputCounts {
  readonly cpuMs: number
  /** From files, pipes and sockets. Linux leaves out what a program receives with `recv`. */
  readonly readBytes: number
  /** How often a thread has waited, for example for an answer from the queue. */
  readonly waits: number
}

/** Cumulative counts. */
export interface WorkerMeasurement extends WorkerCounts {
  /** Changes when an instance restarts. Null while one is starting, which is work but no job. */
  readonly series: string | null
  readonly instances: number
}

export type UnmeasuredReason =
  | 'old-launcher'
  | 'passed-sockets'
  | 'no-proxy'
  | 'not-http'
  | 'tls'
  | 'no-parser'

export const unmeasuredText: Readonly<Record<UnmeasuredReason, string>> = {
  'old-launcher': 'the launcher is too old; restart the service',
  'passed-sockets': 'the app accepts its own connections',
  'no-proxy': 'the app is not behind a proxy',
  'not-http': 'the traffic is not HTTP',
  tls: 'the traffic is encrypted',
  'no-parser': 'this version of Node has no usable HTTP parser'
}

/** Cumulative readings of one named app metric. */
export interface MetricTotals {
  readonly count: number
  readonly sum: number
  readonly sumOfSquares: number
}

/** One scrape of a reading with `"progress": true`. */
export interface ProgressReading {
  readonly name: string
  readonly isGauge: boolean
  /** The rate, for a counter. Null if it could not be read. */
  readonly value: number | null
}

/** WebSockets, and connections that are neither HTTP nor TLS. */
export interface StreamCounts {
  readonly open: number
  /** Cumulative: those that the app closed within seconds of their start. */
  readonly dropped: number
}

/** One running version. Its counters continue when the process restarts after a crash. */
export interface AppMeasurement {
  readonly slot: 'a' | 'b'
  readonly release: string
  /** Two measurements can be subtracted only if their `series` is the same. */
  readonly series: string
  /** Whether it receives the traffic that no split diverts. */
  readonly isRouted: boolean
  /** Null exactly if `unmeasured` is set. */
  readonly http: RequestCounts | null
  readonly unmeasured: UnmeasuredReason | null
  /** Absent without a proxy or with an old launcher. TLS and TCP have routes but no `http`. */
  readonly routes?: RouteTotals
  readonly outcomes?: OutcomeTotals
  /** Absent until the proxy has seen a stream, and with a launcher before 0.25.0. */
  readonly streams?: StreamCounts
  /** Absent with an old launcher. */
  readonly output?: OutputCounts
  /** The sum for the release's workers. Absent if none runs on this server. */
  readonly processOutput?: OutputCounts
  /** By name, the running processes that may take jobs from a queue. Absent if the release has none. */
  readonly workers?: Readonly<Record<string, WorkerMeasurement>>
  /** A worker that has been replaced is still finishing its job. */
  readonly hasOldWorkers?: true
  /** Cumulative CPU time of the app's processes; null while none runs. */
  readonly cpuMs: number | null
  /** Their current resident memory. */
  readonly memoryBytes: number | null
  readonly metrics: Readonly<Record<string, MetricTotals>>
}

/** The last run of a scheduled job that has ended on this node. */
export interface JobRun {
  readonly name: string
  readonly release: string
  readonly dueMs: number
  readonly hasFailed: boolean
}

export interface ScheduledJobs {
  /** The names of those whose last run succeeded, here or on the node that had them. */
  readonly workingJobs: readonly string[]
  readonly jobRuns: readonly JobRun[]
}

/** Sends a random share of the traffic to one slot and the rest to the other. */
export interface TrafficSplit {
  readonly slot: 'a' | 'b'
  /** From 0 to 1. */
  readonly share: number
  /** Keeps each client address on one version. */
  readonly sticky: boolean
}

export interface Measurements {
  readonly apps: readonly AppMeasurement[]
  /** The split in force. */
  readonly split: TrafficSplit | null
}

/** For status output: route names can hold parts of URLs. */
export function withoutRoutes({ apps, split }: Measurements): Measurements {
  return { apps: apps.map(({ routes: _routes, ...app }) => app), split }
}

/** Selects the error lines of the app's output that are quoted to explain a regression. */
export interface QuotedErrors {
  readonly kind: 'errors' | 'definiteErrors' | 'stackTraces'
  readonly from: 'main' | 'workers' | 'all'
}

export interface TrafficPort {
  /** Lists no apps if the launcher does not answer. */
  read(): Promise<Measurements>
  /**
   * Sets or clears the split. False unless both versions run behind the same kind of proxy. It ends
   * by itself when the route changes or either process exits or is stopped.
   */
  split(split: TrafficSplit | null): Promise<boolean>
  /** The end of what a running release has printed, or else the last of the `quoted` errors. */
  lastOutput?(release: string, quoted?: QuotedErrors): Promise<string>
}

const firstBoundMs = 0.125
export const latencyBucketsPerDoubling = 4
/** The last finite bound is 65.5 s. */
export const latencyBuckets = 78
const boundsMs = Array.from({ length: latencyBuckets }, (_, bucket) => latencyBoundMs(bucket))

/** The first bucket whose bound is at least `ms`. */
export function latencyBucket(ms: number): number {
  let low = 0
  for (let high = latencyBuckets - 1; low < high;) {
    const middle = (low + high) >> 1
    if (ms > (boundsMs[middle] ?? Infinity)) low = middle + 1
    else high = middle
  }
  return low
}

/** The inclusive upper bound of a bucket; `Infinity` for the last. */
export function latencyBoundMs(bucket: number): number {
  if (bucket >= latencyBuckets - 1) return Infinity
  return firstBoundMs * 2 ** (bucket / latencyBucketsPerDoubling)
}
