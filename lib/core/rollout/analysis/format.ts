/** The stored form of a canary analysis and of the measurement history. */
import * as json from '../../records/json-format.ts'
import { activityFormat } from './checks/processes/idle-workers.ts'
import { sharedFormat, type Analysis } from './analysis.ts'
import type { History, HistoryBlock } from './baseline.ts'
import type { Attempt, Canary } from './driver.ts'
import { sampleFormat } from './sample.ts'
import { usageFormat } from './usage.ts'
import { checks } from './checks/list.ts'
import { movementFormat } from './checks/declared/usual-progress.ts'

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

const keptBaseline = json.struct({
  release: json.string,
  previous: json.string,
  history: history(sampleFormat),
  usage: history(usageFormat),
  activities: history(json.map(activityFormat))
})

export const analysisFormat = json.merged<Analysis>([
  // The types differ only in that an absent field may also be undefined.
  { ...sharedFormat, toJson: (analysis) => sharedFormat.toJson(analysis as never) },
  ...checks.flatMap(({ format }) => format ?? [])
])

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
