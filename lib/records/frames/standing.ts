import type { Bytes } from '../../base/bytes.ts'
import { decodeWhole, encodeWhole } from '../codec/codec.ts'
import { id } from '../codec/values.ts'
import { running, type Running } from './hello.ts'

/**
 * Versions of the gossip channel that this code speaks. 2 adds RUNS and BEHIND. What a version
 * needs to stay, and when one may go, is written in docs/gossip.md.
 */
export const wireVersions = { low: 1, high: 2 } as const

/** "I run this now": what HELLO said is over. Null: nothing. */
export function encodeRuns(value: Running | null): Bytes {
  return encodeWhole(running, value, 'runs')
}

/** Throws `NOT_CANONICAL` or `OVER_LIMIT`, as the one below. */
export function decodeRuns(bytes: Bytes): Running | null {
  return decodeWhole(running, bytes, { what: 'runs', bytesMax: 64 })
}

/** "The fleet has completed this release, and you run an older one." */
export function encodeBehind(release: Bytes): Bytes {
  return encodeWhole(id, release, 'behind')
}

export function decodeBehind(bytes: Bytes): Bytes {
  return decodeWhole(id, bytes, { what: 'behind', bytesMax: 32 })
}
