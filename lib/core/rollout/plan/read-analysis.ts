/** Reads the `analysis` section of a policy file. */
import { PPM } from '../../base/units.ts'
import {
  defaultAnalysisTerms,
  type AnalysisTerms
} from '../../records/authority/analysis-extension.ts'
import {
  oneOf,
  readDuration,
  readFactor,
  readFlag,
  readShare,
  rejectField,
  rejectValue,
  type Section
} from './field-readers.ts'
import type { MetricSpec } from './gate-extensions.ts'

/** `metrics` are those of `gate.metrics`, which can be given an absolute margin here. */
export function readAnalysis(file: Section, metrics: readonly MetricSpec[]): AnalysisTerms {
  const base = defaultAnalysisTerms
  const errors = file.section('errors')
  const latency = file.section('latency')
  const margins = file.section('metricMargins')
  const terms: AnalysisTerms = {
    policy: file.get('policy', base.policy, oneOf(['off', 'prefer', 'require'])),
    errorRatio: errors.get('ratio', base.errorRatio, readRatio),
    errorMarginPpm: errors.get('margin', base.errorMarginPpm, readShare),
    latencyRatio: latency.get('ratio', base.latencyRatio, readRatio),
    latencyMarginMs: latency.get('margin', base.latencyMarginMs, readDuration),
    splitPpm: file.get('split', base.splitPpm, readSplit),
    sticky: file.get('sticky', base.sticky, readFlag),
    metricMargins: metrics
      .map(({ name }) => ({ name, margin: margins.get(name, 0, readMargin) }))
      .filter(({ margin }) => margin > 0)
  }
  for (const section of [errors, latency, margins, file]) section.end()
  if (terms.sticky && terms.splitPpm === 0) rejectField(file.at('sticky'), 'needs `split`')
  if (terms.policy === 'off' && terms.splitPpm > 0) {
    rejectField(file.at('split'), 'has no effect while the analysis is off')
  }
  return terms
}

function readRatio(value: unknown, path: string): number {
  const isValid = typeof value === 'number' && value >= 1 && value <= 1_000
  return isValid ? readFactor(value, path) : rejectValue(value, path, 'a number from 1 to 1000')
}

function readSplit(value: unknown, path: string): number {
  const ppm = readShare(value, path)
  return ppm <= PPM / 2 ? ppm : rejectValue(value, path, 'at most 50 %')
}

function readMargin(value: unknown, path: string): number {
  const isValid = typeof value === 'number' && value >= 0 && value <= 1e9
  return isValid ? Math.ceil(value * PPM) : rejectValue(value, path, 'a number from 0 to 1e9')
}
