/** Says what will judge a release in the programs that embed the library. */
import { pluralize } from '../../core/base/format-text.ts'
import { planRules } from '../../core/evidence/modes.ts'
import type { Policy } from '../../core/records/authority/policy.ts'
import { isDataRelease } from '../../core/records/ota-json/data-release.ts'
import type { OtaJson } from '../../core/records/ota-json/types.ts'
import { analysisSettings } from '../../core/rollout/plan/analysis-settings.ts'
import { errorsMetric } from '../../core/rollout/plan/gate-extensions.ts'
import type { NodeRow } from '../fleet/types.ts'

type Program = Pick<NodeRow, 'kind' | 'recordsErrors'>

interface Subject {
  readonly otaJson: OtaJson
  readonly previous: OtaJson | 'none' | 'unknown'
  readonly policy: Policy
  /** The nodes of the channel, as far as they are known. */
  readonly nodes: readonly Program[]
}

const always = 'crashes and reported failures'

/**
 * The first line completes "judged". Without known nodes, as for a co-signer, any release that has
 * nothing for a node to start may be for such programs.
 */
export function describeProgramJudging(subject: Subject): readonly string[] {
  const { otaJson, previous, policy, nodes } = subject
  const programs = nodes.filter(({ kind }) => kind === 'library')
  const mayBeForPrograms = isDataRelease(otaJson) && otaJson.activate === undefined
  const isUnknown = nodes.length === 0
  if (previous === 'none' || (programs.length === 0 && !(isUnknown && mayBeForPrograms))) return []
  const where = `in ${isUnknown ? 'programs' : pluralize(programs.length, 'program')} with the library`
  const { policy: analysis, metrics } = analysisSettings(policy)
  const { isImmediate, isHotfix } = planRules(policy)
  if (analysis === 'off' || (isImmediate && !isHotfix))
    return [`${where}, only by ${always}: this plan waits for no metric`]
  const planned = metrics
    .filter(({ name }) => name !== errorsMetric.name)
    .map(({ name }) => `the plan's metric ${name} if they record it`)
  const { active, gaps } = errorsCheck(programs)
  const compared = [...active, ...planned]
  return [
    compared.length === 0
      ? `${where}, only by ${always}`
      : `${where}, by ${[always, ...compared].join(', ')}`,
    ...gaps
  ]
}

function errorsCheck(programs: readonly Program[]): {
  readonly active: readonly string[]
  readonly gaps: readonly string[]
} {
  const count = (value: boolean): number =>
    programs.filter(({ recordsErrors }) => recordsErrors === value).length
  const [recording, silent] = [count(true), count(false)]
  const of = (part: number): string => `${part} of ${programs.length}`
  const mayRecord = recording + silent === 0
  const unsure = mayRecord ? ['metric errors if they record it'] : []
  return {
    active: recording > 0 ? ['metric errors'] : unsure,
    gaps:
      silent > 0
        ? [`${of(silent)} record no errors; to judge their work, call metric('errors', 0 or 1)`]
        : []
  }
}
