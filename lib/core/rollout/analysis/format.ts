/** The stored form of a canary analysis and of the measurement history. */
import * as json from '../../records/json-format.ts'
import { activityFormat } from './checks/processes/activity.ts'
import {
  questionFormat,
  replacedFormat,
  type Analysis,
  type EarlierRegression,
  type CheckStates
} from './analysis.ts'
import type { History, HistoryBlock } from './baseline.ts'
import { noCoverage } from './coverage.ts'
import type { Attempt, Canary } from './driver.ts'
import { sampleFormat } from './sample.ts'
import { analysisStates } from './types.ts'
import { usageFormat } from './usage.ts'
import { checkFormats } from './checks/list.ts'
import { findingFormat } from './finding.ts'
import { movementFormat } from './checks/declared/movement.ts'

const coverage = json.struct({
  metrics: json.boolean,
  output: json.boolean,
  busy: json.array(json.string),
  silent: json.array(json.string)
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

const regression = json.object<EarlierRegression>({
  finding: ['signal', findingFormat],
  route: ['route', json.nullable(json.string)],
  ageMs: ['ageMs', json.withDefault(json.number, 0)],
  onsetMs: ['onsetMs', json.orNull(json.number)],
  wasOnOldRoutes: ['wasOnOldRoutes', json.withDefault(json.boolean, true)]
})

const keptBaseline = json.struct({
  release: json.string,
  previous: json.string,
  history: history(sampleFormat),
  usage: history(usageFormat),
  activities: history(json.map(activityFormat))
})

const commonFields = json.object<Omit<Analysis, keyof CheckStates>>({
  state: ['state', json.oneOf(...analysisStates)],
  method: ['method', json.oneOf('baseline', 'split')],
  attempt: ['attempt', json.count],
  uncountedAttempts: ['uncountedAttempts', json.withDefault(json.count, 0)],
  confirmations: ['confirmations', json.count],
  isFirstStage: ['isFirstStage', json.withDefault(json.boolean, true)],
  isFirstNode: ['isFirstNode', json.withDefault(json.boolean, true)],
  elapsedMs: ['elapsedMs', json.number],
  ageMs: ['ageMs', json.withDefault(json.number, 0)],
  waitedMs: ['waitedMs', json.orNull(json.number)],
  warmedUpMs: ['warmedUpMs', json.orNull(json.number)],
  lastingFinding: ['lastingSignal', json.orNull(findingFormat)],
  repeats: ['repeats', json.orNull(regression)],
  earlierFaults: ['earlierFaults', json.withDefault(json.array(findingFormat), [])],
  watchMs: ['watchMs', json.withDefault(json.number, 0)],
  windows: ['windows', json.count],
  baseline: ['baseline', sampleFormat],
  replaced: ['replaced', json.optional(replacedFormat)],
  control: ['control', sampleFormat],
  canary: ['canary', sampleFormat],
  recent: ['recent', sampleFormat],
  evidence: ['evidence', json.map(json.number)],
  finding: ['signal', json.nullable(findingFormat)],
  route: ['route', json.orNull(json.string)],
  question: ['question', json.orNull(questionFormat)],
  wasUnanswered: ['wasUnanswered', json.withDefault(json.boolean, false)],
  decidedBy: ['decidedBy', json.optional(json.string)],
  coverage: ['coverage', json.withDefault(coverage, noCoverage)]
})

export const analysisFormat = json.merged<Analysis>([commonFields, ...checkFormats])

/** The daemon and the updater store the attempt and its id under different names. */
export function canaryFormat(names: { attempt: string; id: string }): json.Format<Canary> {
  const attempt = json.object<Attempt>({
    release: ['release', json.id],
    previous: ['previous', json.string],
    id: [names.id, json.number],
    analysis: ['analysis', analysisFormat]
  })
  const impactFormat = json.struct({
    release: json.string,
    requests: json.number,
    failed: json.number,
    unanswered: json.number,
    crashes: json.number,
    hadOutage: json.boolean
  })
  return json.object<Canary>(
    {
      history: ['history', history(sampleFormat)],
      usage: ['usage', json.withDefault(history(usageFormat), [])],
      activities: ['activities', json.withDefault(history(json.map(activityFormat)), [])],
      kept: ['kept', json.optional(keptBaseline)],
      proven: ['proven', json.optional(keptBaseline)],
      movements: ['movements', json.optional(json.map(movementFormat))],
      impact: ['impact', json.optional(impactFormat)],
      testers: [
        'testers',
        json.optional(json.struct({ release: json.string, keys: json.array(json.string) }))
      ],
      attempt: [names.attempt, json.nullable(attempt)]
    },
    { v: 1 }
  )
}
