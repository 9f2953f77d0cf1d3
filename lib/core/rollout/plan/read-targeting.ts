/** Reads the fields of a policy file that determine which nodes a release is for. */
import type { Bytes } from '../../base/bytes.ts'
import type { OrderBound, Policy, Waypoint } from '../../records/authority/policy.ts'
import { parseSelector } from './selector.ts'
import {
  readCount,
  readList,
  readText,
  rejectField,
  rejectKeys,
  type Section,
  listOf
} from './field-readers.ts'
import { normalizeNote } from '../../base/user-text.ts'

/** A release that a policy file refers to by label or id. */
export interface NamedRelease {
  readonly id: Bytes
  readonly order: OrderBound
}

/** Resolves a label or id. Throws `USAGE` if there is no such release. */
export type FindRelease = (reference: string) => NamedRelease

/** The resolver used when no network is available. It rejects every name. */
export const rejectReleaseLookup: FindRelease = (reference) =>
  rejectField('', `cannot look up the release "${reference}" without a network`)

const waypointsMax = 16

/** Reads requirements, selector, `from` range, barriers and dead ends. */
export function readTargeting(file: Section, base: Policy, find: FindRelease): Policy['targeting'] {
  const requires = file.section('requires')
  const [protoLow, protoHigh] = requires.get('protocol', [1, 255] as const, readRange)
  const daemon = requires.get('daemon', '', readText)
  const eras = requires.get('eras', [], readEras)
  rejectKeys(requires, {
    schema: 'is an app setting: set `state.from` in ota.json',
    platform: "is determined by the release's packs"
  })
  requires.end()
  const readWaypoints = listOf(waypointsMax, (entry) => readWaypoint(entry, find))
  return {
    selector: file.get('selector', '', (value, path) => {
      const text = readText(value, path).trim()
      const isValid = text === '' || parseSelector(text) !== null
      return isValid
        ? text
        : rejectField(path, `"${text}" is not a selector like "site = a and rack in (1, 2)"`)
    }),
    from: readFrom(file, find),
    barriers: file.get('barriers', [], readWaypoints),
    deadends: file.get('deadends', [], readWaypoints),
    requires: { ...base.targeting.requires, daemon, protoLow, protoHigh, eras }
  }
}

/** Reads `{ min, max }`: the range of releases that may upgrade to this one. */
function readFrom(file: Section, find: FindRelease): Policy['targeting']['from'] {
  const from = file.section('from')
  const order = (key: 'min' | 'max'): OrderBound | null =>
    from.get<OrderBound | null>(key, null, (value, path) => find(readText(value, path)).order)
  const [min, max] = [order('min'), order('max')]
  from.end()
  if (min === null && max === null) return null
  const last = { epoch: Number.MAX_SAFE_INTEGER, seq: 0xffff_ffff }
  return { min: min ?? { epoch: 0, seq: 0 }, max: max ?? last }
}

function readWaypoint(entry: Section, find: FindRelease): Waypoint {
  const release = find(entry.get('release', '', readText)).id
  const reason = normalizeNote(entry.get('reason', '', readText))
  entry.end()
  return { release, reason }
}

/** Reads the eras that must be active because the release dropped the earlier behaviour. */
function readEras(value: unknown, path: string): readonly string[] {
  const names = readList(value, path).map((item) => readText(item, path))
  const areNames = names.every((name) => /^[a-z0-9][a-z0-9.-]{0,31}$/.test(name))
  if (names.length > 16 || !areNames) rejectField(path, 'must be up to 16 era names')
  return [...new Set(names)]
}

/** Lowest and highest protocol version. */
function readRange(value: unknown, path: string): readonly [number, number] {
  const [low, high, ...rest] = readList(value, path).map((item) => readCount(item, path))
  if (low === undefined || high === undefined || rest.length > 0) {
    return rejectField(path, 'must be the lowest and the highest version')
  }
  if (low < 1 || high < low || high > 255) {
    return rejectField(path, `${low} to ${high} is not a version range within 1 to 255`)
  }
  return [low, high]
}
