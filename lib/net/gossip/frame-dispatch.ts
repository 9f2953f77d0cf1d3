import type { Bytes } from '../../core/base/bytes.ts'
import {
  decodeAddresses,
  decodeBehind,
  decodeData,
  decodeExchange,
  decodeRuns,
  signerFrame
} from '../../core/records/frames/connection.ts'
import {
  decodeAuthIds,
  decodeAuthWant,
  decodeVariablesDigest,
  decodeHeads
} from '../../core/records/frames/authority.ts'
import {
  decodeBuckets,
  decodeHave,
  decodeIds,
  decodePush,
  decodeSums,
  decodeWant
} from '../../core/records/frames/evidence.ts'
import { FRAME, type FrameNumber } from '../../core/records/frames/frame-numbers.ts'
import {
  statusFrame,
  statusHaveFrame,
  statusPollFrame,
  statusWantFrame
} from '../../core/records/frames/status.ts'
import { failureAnswerFrame, failureRequestFrame } from '../../core/records/frames/failures.ts'
import { groupAnswerFrame, groupRequestFrame } from '../../core/records/frames/group.ts'
import { peerAnswerFrame, peerRequestFrame } from '../../core/records/frames/peer-test.ts'
import type { FailureExchange } from './status/failure-exchange.ts'
import type { NameGossip } from './status/name-gossip.ts'
import type { StatusGossip } from './status/status-gossip.ts'
import type { DataConnections } from './data/data-connections.ts'
import type { AddressExchange } from './discovery/address-exchange.ts'
import type { PeerExchange } from './discovery/peer-exchange.ts'
import type { Peer } from './peer.ts'
import type { StatementSync } from './statement-sync.ts'
import type { Broadcast } from './evidence/broadcast.ts'
import type { VersionExchange } from './versions/version-exchange.ts'
import type { AntiEntropy } from './evidence/anti-entropy.ts'
import { remoteAnswerFrame, remoteRequestFrame } from '../../core/records/frames/remote.ts'
import type { RemoteExchange } from './status/remote-exchange.ts'
import { signingQueryFrame, signingReplyFrame } from '../../core/records/frames/signing.ts'

/** Ignored from peers whose evidence is not accepted. Statements are exchanged with all peers. */
const evidenceFrames: ReadonlySet<number> = new Set([FRAME.push, FRAME.have, FRAME.sums, FRAME.ids])

export interface FrameHandlers {
  readonly statements: StatementSync
  readonly broadcast: Broadcast
  readonly antiEntropy: AntiEntropy
  readonly exchange: PeerExchange
  readonly addresses: AddressExchange
  readonly versions: VersionExchange
  readonly data: DataConnections
  readonly status: StatusGossip
  readonly names: NameGossip
  readonly failures: FailureExchange['relay']
  readonly remote: RemoteExchange
}

export interface Frame {
  readonly number: FrameNumber
  readonly bytes: Bytes
}

/** Decodes a frame from a ready peer and passes it to its handler. Throws decoding errors. */
export function dispatchFrame(handlers: FrameHandlers, peer: Peer, { number, bytes }: Frame): void {
  const { statements, broadcast, antiEntropy, exchange, versions, data, status } = handlers
  if (!peer.acceptsEvidence && evidenceFrames.has(number)) return
  // oxlint-disable-next-line typescript/switch-exhaustiveness-check -- The compiler checks that `relayed` takes the rest.
  switch (number) {
    case FRAME.push:
      return broadcast.handlePush(peer, decodePush(bytes))
    case FRAME.have:
      return broadcast.handleHave(peer, decodeHave(bytes))
    case FRAME.want:
      return broadcast.handleWant(peer, decodeWant(bytes))
    case FRAME.sums:
      if (antiEntropy.handleSums(peer, decodeSums(bytes))) statements.sendHeads(peer)
      return
    case FRAME.buckets:
      return antiEntropy.handleBuckets(peer, decodeBuckets(bytes))
    case FRAME.ids:
      return antiEntropy.handleIds(peer, decodeIds(bytes))
    case FRAME.exchange:
      return exchange.handleKeys(peer, decodeExchange(bytes))
    case FRAME.addresses:
      return handlers.addresses.handleAddresses(peer, decodeAddresses(bytes))
    case FRAME.auth:
      return statements.handleStatement(peer, bytes)
    case FRAME.heads:
      statements.handleHeads(peer, decodeHeads(bytes))
      return antiEntropy.completeRound(peer)
    case FRAME.variables:
      return statements.handleVariables(peer, decodeVariablesDigest(bytes))
    case FRAME.authIds:
      return statements.handleIds(peer, decodeAuthIds(bytes))
    case FRAME.authWant:
      return statements.handleWant(peer, decodeAuthWant(bytes))
    case FRAME.runs:
      return versions.handleRuns(peer, decodeRuns(bytes))
    case FRAME.behind:
      return versions.handleBehind(peer, decodeBehind(bytes))
    case FRAME.data:
      return data.handlePort(peer, decodeData(bytes))
    case FRAME.status:
      return status.handleRecords(peer, statusFrame.decode(bytes))
    case FRAME.statusHave:
      return status.handleHave(peer, statusHaveFrame.decode(bytes))
    case FRAME.statusWant:
      return status.handleWant(peer, statusWantFrame.decode(bytes))
    case FRAME.statusPoll:
      handlers.names.followPoll(peer)
      return status.handlePoll(peer, statusPollFrame.decode(bytes))
    case FRAME.failuresWant:
      return handlers.failures.handleRequest(peer, failureRequestFrame.decode(bytes))
    case FRAME.failures:
      return handlers.failures.handleAnswer(failureAnswerFrame.decode(bytes))
    case FRAME.names:
      return handlers.names.records.handleRecords(peer, statusFrame.decode(bytes))
    case FRAME.namesHave:
      return handlers.names.records.handleHave(peer, statusHaveFrame.decode(bytes))
    case FRAME.namesWant:
      return handlers.names.records.handleWant(peer, statusWantFrame.decode(bytes))
    case FRAME.signer:
      return handlers.names.handleProof(peer, signerFrame.decode(bytes))
    case FRAME.bye:
    case FRAME.proof:
      return // Handled by `ConnectionManager`.
    default:
      return relayed[number](handlers.remote, peer, bytes)
  }
}

/** The requests that are passed on between peers, and their answers. */
const relayed = {
  [FRAME.remoteRequest]: (remote, peer, bytes) =>
    remote.handleRequest(peer, remoteRequestFrame.decode(bytes)),
  [FRAME.remoteAnswer]: (remote, _, bytes) => remote.handleAnswer(remoteAnswerFrame.decode(bytes)),
  [FRAME.groupRequest]: ({ group }, peer, bytes) =>
    group.handleRequest(peer, groupRequestFrame.decode(bytes)),
  [FRAME.groupAnswer]: ({ group }, _, bytes) => group.handleAnswer(groupAnswerFrame.decode(bytes)),
  [FRAME.peerTestRequest]: ({ peerTests }, peer, bytes) =>
    peerTests.handleRequest(peer, peerRequestFrame.decode(bytes)),
  [FRAME.peerTestAnswer]: ({ peerTests }, _, bytes) =>
    peerTests.handleAnswer(peerAnswerFrame.decode(bytes)),
  [FRAME.signingQuery]: ({ signing }, peer, bytes) =>
    signing.handleQuery(peer, signingQueryFrame.decode(bytes)),
  [FRAME.signingReply]: ({ signing }, peer, bytes) =>
    signing.handleReply(peer, signingReplyFrame.decode(bytes))
} satisfies Record<number, (remote: RemoteExchange, peer: Peer, bytes: Bytes) => void>
