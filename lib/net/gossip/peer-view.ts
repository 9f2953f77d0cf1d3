import type { Bytes } from '../../core/base/bytes.ts'
import { HELLO_FEATURE, HELLO_ROLE } from '../../core/records/frames/hello.ts'
import type { PeerView } from './options.ts'
import type { Peer } from './peer.ts'

/** Takes a snapshot of a peer for use outside the gossip module. */
export function toPeerView(peer: Peer): PeerView {
  const { key, outbound, hello, heads, skewMs, member, ready, running, verdict } = peer
  return {
    key,
    outbound,
    running,
    verdict,
    protoLow: hello?.low ?? 0,
    protoHigh: hello?.high ?? 0,
    trustVersion: heads?.trustVersion ?? 0,
    digest: heads?.digest ?? null,
    variables: peer.variables,
    offers: peer.offers,
    isSlow: !peer.hasFeature(HELLO_FEATURE.recent),
    skewMs,
    member,
    ready
  }
}

/** What replication knows about the peer on a stream. */
export interface StreamInfo {
  readonly key: Bytes
  readonly network: Bytes
  readonly outbound: boolean
  /** Whether the peer says that it keeps serving the releases that it has. */
  readonly seeds: boolean
  /** Whether the peer currently reports a release older than the newest completed one. */
  readonly isBehind: boolean
  /** True for a data connection, false for a swarm connection. */
  readonly isData: boolean
  /** Returns the peer's data connection, or null. Starts one if possible. */
  data(): object | null
  /** Calls `fn` if replication must end although the connection stays open. */
  onDetach(fn: () => void): void
}

export function toStreamInfo(
  peer: Peer,
  stream: Pick<StreamInfo, 'network' | 'isData' | 'data'>
): StreamInfo {
  return {
    ...stream,
    key: peer.key,
    outbound: peer.outbound,
    get seeds() {
      return peer.hasRole(HELLO_ROLE.servesBytes)
    },
    get isBehind() {
      return peer.isBehind
    },
    onDetach: (fn) => void peer.detachListeners.push(fn)
  }
}
