import { strataMax, stratumBytesMax } from '../../records/authority/strata.ts'
import { isMetricName, metricsMax, type ExtraStop, type MetricSpec } from './extras.ts'
import { readSelector } from './selector.ts'
import {
  oneOf,
  readCount,
  readList,
  readShare,
  readText,
  refuse,
  refuseNames,
  Section
} from './values.ts'

/** `gate.metrics`: what is compared beside success and failure. */
export function readMetrics(value: unknown, path: string): readonly MetricSpec[] {
  const list = readList(value, path)
  if (list.length > metricsMax) refuse(path, `at most ${metricsMax}, have ${list.length}`)
  return list.map((entry, i) => readMetric(new Section(entry, `${path}[${i}]`)))
}

function readMetric(entry: Section): MetricSpec {
  const out = {
    name: entry.get('name', '', readText),
    kind: entry.get<MetricSpec['kind']>('kind', 'number', oneOf(['rate', 'latency', 'number'])),
    margin: Math.round(entry.get('margin', 100_000, readShare) / 1_000),
    bad: entry.get<MetricSpec['bad']>('bad', 'up', oneOf(['up', 'down'])),
    denMin: entry.get('denMin', 100, readCount)
  }
  refuseNames(entry, { weight: 'crashes count for half, and metrics share the rest evenly' })
  entry.end()
  if (!isMetricName(out.name)) refuse(entry.at('name'), 'must be lower case, like "p95"')
  if (out.denMin < 1) refuse(entry.at('denMin'), 'must be at least 1')
  return out
}

/** `extraStop`: fixed thresholds, as hawkBit and AWS have them; they hold and never halt. */
export function readStops(value: unknown, path: string): readonly ExtraStop[] {
  const list = readList(value, path)
  if (list.length > 8) refuse(path, `at most 8, have ${list.length}`)
  return list.map((entry, i) => readStop(new Section(entry, `${path}[${i}]`)))
}

function readStop(entry: Section): ExtraStop {
  entry.get('action', 'hold', oneOf(['hold']))
  const out = {
    what: entry.get<ExtraStop['what']>('what', 'failed', oneOf(['failed', 'silent'])),
    sharePpm: entry.get<number | null>('share', null, readShare),
    count: entry.get<number | null>('count', null, readCount),
    minSample: entry.get('minSample', 1, readCount)
  }
  refuseNames(entry, { types: 'say `what`: "failed" or "silent"' })
  entry.end()
  if ((out.sharePpm === null) === (out.count === null)) {
    refuse(entry.path, 'has a share or a count, one of them')
  }
  if (out.minSample < 1) refuse(entry.at('minSample'), 'must be at least 1')
  return out
}

/** `gate.strata`: tests of labels, whose nodes are compared among themselves. */
export function readStrata(value: unknown, path: string): readonly string[] {
  const tests = readList(value, path).map((one, i) => {
    const text = readText(one, `${path}[${i}]`).trim()
    const isRead = text.length <= stratumBytesMax && readSelector(text) !== null
    return isRead ? text : refuse(`${path}[${i}]`, `"${text}" is not like "site = a"`)
  })
  if (tests.length > strataMax) refuse(path, `at most ${strataMax}, have ${tests.length}`)
  if (new Set(tests).size < tests.length) refuse(path, 'two are the same')
  return tests
}
