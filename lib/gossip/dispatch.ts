import type { Bytes } from '../base/bytes.ts'
import { decodeAuthIds, decodeAuthWant, decodeHeads } from '../records/frames/authority.ts'
import { decodeHave, decodePush, decodeWant } from '../records/frames/evidence.ts'
import { FRAME, type FrameNumber } from '../records/frames/index.ts'
import { decodeData, decodeExchange } from '../records/frames/link.ts'
import { decodeBehind, decodeRuns } from '../records/frames/standing.ts'
import { decodeBuckets, decodeIds, decodeSums } from '../records/frames/walk.ts'
import type { Data } from './data/data.ts'
import type { Exchange } from './exchange.ts'
import type { Peer } from './peer.ts'
import type { Pull } from './pull/pull.ts'
import type { Spread } from './spread.ts'
import type { Advice } from './versions/advice.ts'
import type { Walk } from './walk/walk.ts'

/** Ignored from peers whose evidence is not accepted. Statements are exchanged with all peers. */
const evidenceFrames: ReadonlySet<number> = new Set([FRAME.push, FRAME.have, FRAME.sums, FRAME.ids])

export interface Parts {
  readonly pull: Pull
  readonly spread: Spread
  readonly walk: Walk
  readonly exchange: Exchange
  readonly advice: Advice
  readonly data: Data
}

export interface Frame {
  readonly number: FrameNumber
  readonly bytes: Bytes
}

/** Decodes a frame from a ready peer and passes it to its handler. Throws decoding errors. */
export function dispatch(handlers: Parts, peer: Peer, { number, bytes }: Frame): void {
  const { pull: statements, spread: broadcast, walk: antiEntropy, exchange, advice: versions, data } = handlers
  if (!peer.heard && evidenceFrames.has(number)) return
  switch (number) {
    case FRAME.push:
      return broadcast.push(peer, decodePush(bytes))
    case FRAME.have:
      return broadcast.have(peer, decodeHave(bytes))
    case FRAME.want:
      return broadcast.want(peer, decodeWant(bytes))
    case FRAME.sums:
      if (antiEntropy.sums(peer, decodeSums(bytes))) statements.tell(peer)
      return
    case FRAME.buckets:
      return antiEntropy.buckets(peer, decodeBuckets(bytes))
    case FRAME.ids:
      return antiEntropy.ids(peer, decodeIds(bytes))
    case FRAME.exchange:
      return exchange.keys(peer, decodeExchange(bytes))
    case FRAME.auth:
      return statements.auth(peer, bytes)
    case FRAME.heads:
      statements.heads(peer, decodeHeads(bytes))
      return antiEntropy.answered(peer)
    case FRAME.authIds:
      return statements.ids(peer, decodeAuthIds(bytes))
    case FRAME.authWant:
      return statements.wanted(peer, decodeAuthWant(bytes))
    case FRAME.runs:
      return versions.runs(peer, decodeRuns(bytes))
    case FRAME.behind:
      return versions.behind(peer, decodeBehind(bytes))
    case FRAME.data:
      return data.told(peer, decodeData(bytes))
    case FRAME.bye:
    case FRAME.proof:
      // Handled by `ConnectionManager`.
      return
  }
}
