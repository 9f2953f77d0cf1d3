/** Gossip frames about the release a peer runs: RUNS and BEHIND. */
import type { Bytes } from '../../base/bytes.ts'
import { decodeWhole, encodeWhole } from '../codec/codec.ts'
import { id } from '../codec/primitives.ts'
import { running, type Running } from './hello.ts'

/** Supported gossip protocol versions. Version 2 adds RUNS and BEHIND. */
export const wireVersions = { low: 1, high: 2 } as const

/** Updates the running release announced in HELLO. Null if none is running. */
export function encodeRuns(value: Running | null): Bytes {
  return encodeWhole(running, value, 'runs')
}

/** Throws `NOT_CANONICAL` or `OVER_LIMIT`, as the one below. */
export function decodeRuns(bytes: Bytes): Running | null {
  return decodeWhole(running, bytes, { what: 'runs', bytesMax: 64 })
}

/** Tells a peer on an older release that the fleet has completed `release`. */
export function encodeBehind(release: Bytes): Bytes {
  return encodeWhole(id, release, 'behind')
}

export function decodeBehind(bytes: Bytes): Bytes {
  return decodeWhole(id, bytes, { what: 'behind', bytesMax: 32 })
}
