/** Reads the metrics, fixed thresholds and strata of a policy file. */
import { strataMax, stratumBytesMax } from '../../records/authority/strata-extension.ts'
import { isMetricName, metricsMax, type ExtraStop, type MetricSpec } from './gate-extensions.ts'
import { parseSelector } from './selector.ts'
import {
  oneOf,
  readCount,
  readList,
  readShare,
  readText,
  rejectField,
  rejectKeys,
  Section
} from './field-readers.ts'

/** Reads `gate.metrics`: the metrics compared in addition to failures. */
export function readMetrics(value: unknown, path: string): readonly MetricSpec[] {
  const list = readList(value, path)
  if (list.length > metricsMax) rejectField(path, `at most ${metricsMax}, have ${list.length}`)
  return list.map((entry, i) => readMetric(new Section(entry, `${path}[${i}]`)))
}

function readMetric(entry: Section): MetricSpec {
  const metric = {
    name: entry.get('name', '', readText),
    kind: entry.get<MetricSpec['kind']>('kind', 'number', oneOf(['rate', 'latency', 'number'])),
    margin: Math.round(entry.get('margin', 100_000, readShare) / 1_000),
    bad: entry.get<MetricSpec['bad']>('bad', 'up', oneOf(['up', 'down'])),
    denMin: entry.get('denMin', 100, readCount)
  }
  rejectKeys(entry, { weight: 'crashes count for half, and metrics share the rest evenly' })
  entry.end()
  if (!isMetricName(metric.name)) rejectField(entry.at('name'), 'must be lower case, like "p95"')
  if (metric.denMin < 1) rejectField(entry.at('denMin'), 'must be at least 1')
  return metric
}

/** Reads `extraStop`: fixed thresholds that hold a rollout. */
export function readStops(value: unknown, path: string): readonly ExtraStop[] {
  const list = readList(value, path)
  if (list.length > 8) rejectField(path, `at most 8, have ${list.length}`)
  return list.map((entry, i) => readStop(new Section(entry, `${path}[${i}]`)))
}

function readStop(entry: Section): ExtraStop {
  entry.get('action', 'hold', oneOf(['hold']))
  const stop = {
    what: entry.get<ExtraStop['what']>('what', 'failed', oneOf(['failed', 'silent'])),
    sharePpm: entry.get<number | null>('share', null, readShare),
    count: entry.get<number | null>('count', null, readCount),
    minSample: entry.get('minSample', 1, readCount)
  }
  rejectKeys(entry, { types: 'use `what`: "failed" or "silent"' })
  entry.end()
  if ((stop.sharePpm === null) === (stop.count === null)) {
    rejectField(entry.path, 'needs exactly one of share and count')
  }
  if (stop.minSample < 1) rejectField(entry.at('minSample'), 'must be at least 1')
  return stop
}

/** Reads `gate.strata`: selectors for groups of nodes that are compared separately. */
export function readStrata(value: unknown, path: string): readonly string[] {
  const selectors = readList(value, path).map((item, i) => {
    const text = readText(item, `${path}[${i}]`).trim()
    const isValid = text.length <= stratumBytesMax && parseSelector(text) !== null
    return isValid
      ? text
      : rejectField(`${path}[${i}]`, `"${text}" is not a selector like "site = a"`)
  })
  if (selectors.length > strataMax)
    rejectField(path, `at most ${strataMax}, have ${selectors.length}`)
  if (new Set(selectors).size < selectors.length) rejectField(path, 'duplicate selector')
  return selectors
}
