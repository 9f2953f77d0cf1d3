/** Gossip frames about the release a peer runs: RUNS and BEHIND. */
import { encodeAndDecode } from '../codec/codec.ts'
import { id } from '../codec/primitives.ts'
import { running } from './hello.ts'

/** Supported gossip protocol versions. Version 2 adds RUNS and BEHIND. */
export const wireVersions = { low: 1, high: 2 } as const

/** Updates the running release announced in HELLO. Null if none is running. */
export const [encodeRuns, decodeRuns] = encodeAndDecode('runs', running, 64)

/** Tells a peer on an older release that the fleet has completed `release`. */
export const [encodeBehind, decodeBehind] = encodeAndDecode('behind', id, 32)
