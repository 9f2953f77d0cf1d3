/** The stored form of a canary analysis and of the measurement history. */
import * as json from '../../records/json-format.ts'
import { latencyBuckets, type MetricTotals, type RouteCounts } from '../../records/measurement.ts'
import type { Activity } from './activity.ts'
import type { Analysis, Verification } from './analysis.ts'
import type { History, HistoryBlock } from './baseline.ts'
import { noCoverage } from './coverage.ts'
import { declaredFormat, movementFormat } from './declared/format.ts'
import type { Attempt, Canary } from './driver.ts'
import type { HeldConnections } from './dropped-connections.ts'
import { outputKinds, type OutputCheck } from './error-output.ts'
import type { Histogram } from './histogram.ts'
import type { ActivityCheck, WatchedWorker } from './idle-workers.ts'
import type { ResourceCheck, Usage } from './resources.ts'
import type { Sample } from './sample.ts'
import { analysisStates } from './types.ts'

function map<T>(value: json.Format<T>): json.Format<ReadonlyMap<string, T>> {
  return json.converted(
    json.record(value),
    (stored): ReadonlyMap<string, T> => new Map(Object.entries(stored)),
    (entries) => Object.fromEntries(entries)
  )
}

const totals = json.object<MetricTotals>({
  count: ['count', json.count],
  sum: ['sum', json.number],
  sumOfSquares: ['sumOfSquares', json.number]
})

/** The number of leading zeros, then the remaining counts. */
const shortHistogram = json.converted(
  json.array(json.count),
  ([zeros = 0, ...counts]): Histogram => [
    ...Array.from({ length: Math.min(zeros, latencyBuckets) }, () => 0),
    ...counts
  ],
  (counts) => {
    const zeros = Math.max(
      0,
      counts.findIndex((count) => count > 0)
    )
    return [zeros, ...counts.slice(zeros)]
  }
)

const route = json.object<RouteCounts>({
  successes: ['ok', json.count],
  failures: ['failed', json.count],
  refusals: ['refused', json.count],
  unanswered: ['unanswered', json.count],
  late: ['late', json.count],
  broken: ['broken', json.optional(json.count)],
  latency: ['latency', shortHistogram],
  grpc: ['grpc', json.optional(json.record(json.count))],
  paths: [
    'paths',
    json.optional(json.record(json.struct({ failures: json.count, refusals: json.count })))
  ]
})

const sample = json.object<Sample>({
  requests: ['requests', json.count],
  errors: ['errors', json.count],
  latency: ['latency', json.array(json.count)],
  metrics: ['metrics', map(totals)],
  routes: ['routes', json.withDefault(map(route), new Map())],
  durationMs: ['durationMs', json.withDefault(json.number, 0)],
  routeMs: ['routeMs', json.optional(map(json.number))]
})

const usage = json.object<Usage>({
  durationMs: ['durationMs', json.number],
  requests: ['requests', json.count],
  cpuMs: ['cpuMs', json.number],
  errorLines: ['errorLines', json.nullable(json.count)],
  processErrorLines: ['processErrorLines', json.withDefault(json.count, 0)],
  wordLines: ['wordLines', json.withDefault(json.count, 0)],
  processWordLines: ['processWordLines', json.withDefault(json.count, 0)],
  stackTraces: ['stackTraces', json.withDefault(json.count, 0)],
  droppedStreams: ['droppedStreams', json.withDefault(json.count, 0)],
  openStreams: ['openStreams', json.withDefault(json.count, 0)],
  memoryBytes: ['memoryBytes', json.number]
})

const resources = json.object<ResourceCheck>({
  baseline: ['baseline', usage],
  peakCpu: ['peakCpu', json.number],
  peakErrorLines: ['peakErrorLines', json.number],
  ageMs: ['ageMs', json.number],
  recent: ['recent', usage],
  isRising: ['isRising', json.boolean],
  hold: ['hold', json.nullable(json.string)]
})

const held: json.Format<HeldConnections> = json.struct({ open: json.count, dropRate: json.number })

const noisyStart = json.struct({ forMs: json.number, rate: json.number })

const output = json.object<OutputCheck>({
  kind: ['kind', json.withDefault(json.oneOf(...outputKinds), 'errors')],
  includesMain: ['includesMain', json.boolean],
  usualRate: ['usualRate', json.number],
  peakRate: ['peakRate', json.number],
  held: ['held', json.withDefault(json.nullable(held), null)],
  usualLoad: ['usualLoad', json.withDefault(json.nullable(json.number), null)],
  requests: ['requests', json.withDefault(json.count, 0)],
  ageMs: ['ageMs', json.number],
  lines: ['lines', json.count],
  durationMs: ['durationMs', json.number],
  rises: ['rises', json.count],
  risenRate: ['risenRate', json.number],
  isHigh: ['isHigh', json.withDefault(json.boolean, false)],
  noisyStart: ['noisyStart', json.withDefault(json.nullable(noisyStart), null)]
})

const activity: json.Format<Activity> = json.struct({
  durationMs: json.number,
  instanceMs: json.number,
  cpuMs: json.number,
  readBytes: json.number,
  waits: json.number,
  lines: json.number,
  batchLines: json.withDefault(json.number, 0),
  errors: json.number
})

const watchedWorker: json.Format<WatchedWorker> = json.struct({
  name: json.string,
  recent: activity,
  idle: json.count,
  busy: json.count,
  whenIdle: json.withDefault(json.nullable(activity), null),
  batches: json.withDefault(json.count, 0)
})

const activityCheck: json.Format<ActivityCheck> = json.struct({
  usual: map(activity),
  watched: json.array(watchedWorker),
  ageMs: json.number
})

const coverage = json.struct({
  metrics: json.boolean,
  output: json.boolean,
  busy: json.array(json.string),
  silent: json.array(json.string)
})

const verification = json.object<Verification>({
  result: ['result', json.oneOf('pending', 'passed', 'failed')],
  failure: ['failure', json.nullable(json.string)],
  replacesTraffic: ['replacesTraffic', json.boolean],
  isAmbiguous: ['isAmbiguous', json.boolean],
  waitMs: ['waitMs', json.number]
})

function history<T>(format: json.Format<T>): json.Format<History<T>> {
  return json.array(
    json.object<HistoryBlock<T>>({
      release: ['release', json.string],
      fromMs: ['fromMs', json.number],
      sample: ['sample', format],
      parts: ['parts', json.optional(json.array(format))],
      calm: ['calm', json.optional(format)]
    })
  )
}

const question = json.struct({
  text: json.string,
  isGuess: json.boolean,
  ageMs: json.number,
  limitMs: json.nullable(json.number)
})

const cutOff = json.struct({
  oldVersion: json.oneOf('untested', 'works', 'fails'),
  lostMs: json.nullable(json.number),
  ageMs: json.number,
  proveMs: json.number
})

const regression = json.struct({
  signal: json.string,
  route: json.nullable(json.string),
  ageMs: json.withDefault(json.number, 0),
  onsetMs: json.withDefault(json.nullable(json.number), null),
  wasOnOldRoutes: json.withDefault(json.boolean, true)
})

const streak = json.struct({
  failed: json.number,
  requests: json.number,
  earlier: json.number,
  onsetMs: json.number,
  lastMs: json.number,
  recovered: json.number
})

const gross = json.struct({
  streaks: map(streak),
  sample,
  isUnsteady: json.boolean,
  worksSinceMs: json.nullable(json.number),
  oldBugs: json.array(json.string),
  isWaiting: json.boolean,
  found: json.nullable(json.struct({ scope: json.string, onsetMs: json.number }))
})

const tally = json.struct({ failed: json.number, requests: json.number })

const replaced = json.struct({
  before: sample,
  isProven: json.boolean,
  hasPrintedMore: json.boolean,
  usual: sample,
  since: tally,
  drop: tally
})

const keptBaseline = json.struct({
  release: json.string,
  previous: json.string,
  history: history(sample),
  usage: history(usage),
  activities: history(map(activity))
})

/** The first check of output has a field of its own. */
interface StoredAnalysis extends Omit<Analysis, 'outputs'> {
  readonly firstOutput: OutputCheck | null
  readonly otherOutputs: readonly OutputCheck[]
}

const storedAnalysis = json.object<StoredAnalysis>({
  state: ['state', json.oneOf(...analysisStates)],
  method: ['method', json.oneOf('baseline', 'split')],
  attempt: ['attempt', json.count],
  uncountedAttempts: ['uncountedAttempts', json.withDefault(json.count, 0)],
  confirmations: ['confirmations', json.count],
  isFirstStage: ['isFirstStage', json.withDefault(json.boolean, true)],
  isFirstNode: ['isFirstNode', json.withDefault(json.boolean, true)],
  elapsedMs: ['elapsedMs', json.number],
  ageMs: ['ageMs', json.withDefault(json.number, 0)],
  waitedMs: ['waitedMs', json.withDefault(json.nullable(json.number), null)],
  gross: ['gross', json.withDefault(json.nullable(gross), null)],
  warmedUpMs: ['warmedUpMs', json.withDefault(json.nullable(json.number), null)],
  lastingSignal: ['lastingSignal', json.withDefault(json.nullable(json.string), null)],
  repeats: ['repeats', json.withDefault(json.nullable(regression), null)],
  earlierFaults: ['earlierFaults', json.withDefault(json.array(json.string), [])],
  watchMs: ['watchMs', json.withDefault(json.number, 0)],
  windows: ['windows', json.count],
  baseline: ['baseline', sample],
  replaced: ['replaced', json.optional(replaced)],
  control: ['control', sample],
  canary: ['canary', sample],
  recent: ['recent', sample],
  evidence: ['evidence', map(json.number)],
  signal: ['signal', json.nullable(json.string)],
  route: ['route', json.withDefault(json.nullable(json.string), null)],
  resources: ['resources', json.withDefault(json.nullable(resources), null)],
  firstOutput: ['output', json.withDefault(json.nullable(output), null)],
  otherOutputs: ['otherOutputs', json.withDefault(json.array(output), [])],
  oldWorkers: ['oldWorkers', json.withDefault(json.nullable(activityCheck), null)],
  question: ['question', json.withDefault(json.nullable(question), null)],
  wasUnanswered: ['wasUnanswered', json.withDefault(json.boolean, false)],
  decidedBy: ['decidedBy', json.optional(json.string)],
  activity: ['activity', json.withDefault(json.nullable(activityCheck), null)],
  coverage: ['coverage', json.withDefault(coverage, noCoverage)],
  declared: ['declared', json.withDefault(json.nullable(declaredFormat), null)],
  cutOff: ['cutOff', json.optional(cutOff)],
  verification: ['verification', json.withDefault(json.nullable(verification), null)]
})

export const analysisFormat = json.converted(
  storedAnalysis,
  ({ firstOutput, otherOutputs, ...rest }): Analysis => ({
    ...rest,
    outputs: firstOutput === null ? [] : [firstOutput, ...otherOutputs]
  }),
  ({ outputs: [firstOutput = null, ...otherOutputs], ...rest }) => ({
    ...rest,
    firstOutput,
    otherOutputs
  })
)

/** The daemon and the updater store the attempt and its id under different names. */
export function canaryFormat(names: { attempt: string; id: string }): json.Format<Canary> {
  const attempt = json.object<Attempt>({
    release: ['release', json.id],
    previous: ['previous', json.string],
    id: [names.id, json.number],
    analysis: ['analysis', analysisFormat]
  })
  return json.object<Canary>(
    {
      history: ['history', history(sample)],
      usage: ['usage', json.withDefault(history(usage), [])],
      activities: ['activities', json.withDefault(history(map(activity)), [])],
      kept: ['kept', json.optional(keptBaseline)],
      proven: ['proven', json.optional(keptBaseline)],
      movements: ['movements', json.optional(map(movementFormat))],
      testers: [
        'testers',
        json.optional(json.struct({ release: json.string, keys: json.array(json.string) }))
      ],
      attempt: [names.attempt, json.nullable(attempt)]
    },
    { v: 1 }
  )
}
