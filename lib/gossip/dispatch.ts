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

/** What brings evidence or sums it up; statements by id pass from and to everybody. */
const ofEvidence: ReadonlySet<number> = new Set([FRAME.push, FRAME.have, FRAME.sums, FRAME.ids])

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

/** Decodes a frame of a ready peer and hands it to its part; throws what the codec throws. */
export function dispatch(parts: Parts, peer: Peer, { number, bytes }: Frame): void {
  const { pull, spread, walk, exchange, advice, data } = parts
  if (!peer.heard && ofEvidence.has(number)) return
  switch (number) {
    case FRAME.push:
      return spread.push(peer, decodePush(bytes))
    case FRAME.have:
      return spread.have(peer, decodeHave(bytes))
    case FRAME.want:
      return spread.want(peer, decodeWant(bytes))
    case FRAME.sums:
      if (walk.sums(peer, decodeSums(bytes))) pull.tell(peer)
      return
    case FRAME.buckets:
      return walk.buckets(peer, decodeBuckets(bytes))
    case FRAME.ids:
      return walk.ids(peer, decodeIds(bytes))
    case FRAME.exchange:
      return exchange.keys(peer, decodeExchange(bytes))
    case FRAME.auth:
      return pull.auth(peer, bytes)
    case FRAME.heads:
      pull.heads(peer, decodeHeads(bytes))
      return walk.answered(peer)
    case FRAME.authIds:
      return pull.ids(peer, decodeAuthIds(bytes))
    case FRAME.authWant:
      return pull.wanted(peer, decodeAuthWant(bytes))
    case FRAME.runs:
      return advice.runs(peer, decodeRuns(bytes))
    case FRAME.behind:
      return advice.behind(peer, decodeBehind(bytes))
    case FRAME.data:
      return data.told(peer, decodeData(bytes))
    case FRAME.bye:
    case FRAME.proof:
      // Handled before a peer is ready, by `links`.
      return
  }
}
