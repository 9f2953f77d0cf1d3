import { equal, fromText, alloc, concat, type Bytes } from '../../../core/base/bytes.ts'
import { OtaError } from '../../../core/base/errors.ts'
import { noop } from '../../../core/base/noop.ts'
import { FRAME } from '../../../core/records/frames/frame-numbers.ts'
import { HELLO_FEATURE } from '../../../core/records/frames/hello.ts'
import { signerFrame, type SignerProof } from '../../../core/records/frames/signer.ts'
import type { StatusReport } from '../../../core/records/status-report.ts'
import { hash } from '../../../core/trust/hash.ts'
import { sign, verify, type KeyPair } from '../../../core/trust/keys.ts'
import { box, boxKeyOf, boxPairOf, openBox, type BoxPair } from '../../../core/trust/private/box.ts'
import type { GossipContext } from '../context.ts'
import { maySeeNames, sendMembershipProof } from '../membership-proof.ts'
import type { GossipOptions } from '../options.ts'
import type { Peer } from '../peer.ts'
import { withRouteNames } from './route-names.ts'
import { StatusGossip } from './status-gossip.ts'
import type { StatusSource } from './status-reporter.ts'
import type { KnownStatus } from './status-table.ts'

/** Four feeds and a reader key, with room for a change of trust. */
const signerKeysMax = 16
const anonymous = { name: '', labels: [], hasInvite: undefined, routeNames: undefined }
const stateless = {
  channel: '',
  state: '',
  running: null,
  target: null,
  reason: null,
  rollout: null,
  rates: null,
  faults: undefined,
  processes: undefined,
  runningProcesses: undefined,
  variables: undefined
}

interface NameGossipDeps {
  readonly status: StatusGossip
  readonly options: Pick<GossipOptions, 'membership' | 'nodePair' | 'feedPairs' | 'feedKeyOf'>
  readonly swarmPair: () => KeyPair | null
}

/**
 * Keeps node names, labels and routes among the members and signers of a private network. The status is then
 * anonymous, and they travel in a second table of records, which no other peer is sent.
 */
export class NameGossip {
  readonly records: StatusGossip
  readonly #context: GossipContext
  readonly #deps: NameGossipDeps
  /** The keys already proven to each peer. */
  readonly #links = new Map<Peer, Set<Bytes>>()
  #reader: BoxPair | null = null
  #own: StatusReport | null = null
  #privacy: ReturnType<GossipContext['authority']['privacy']>

  constructor(context: GossipContext, deps: NameGossipDeps) {
    this.#context = context
    this.#deps = deps
    this.#privacy = context.authority.privacy()
    const network = hash([fromText('upswell/names/1'), context.network])
    // The status records already raise the alarm about a clone.
    this.records = new StatusGossip(
      { ...context, network, log: noop },
      {
        feature: HELLO_FEATURE.privacy,
        frames: { records: FRAME.names, have: FRAME.namesHave, want: FRAME.namesWant },
        mayReceive: (peer) => maySeeNames(context, peer)
      }
    )
  }

  /** Starts to publish this node's status, with its name only if the network is known to be public. */
  report({ pair, read, systemMs }: StatusSource): void {
    const readPublic = async (): Promise<StatusReport> => {
      const report = await read()
      if (this.#privacy === 'public') return { ...report, routeNames: undefined }
      if (this.#privacy === 'private') this.#publishName(pair, report)
      return { ...report, ...anonymous }
    }
    this.#deps.status.report({ pair, read: readPublic, systemMs })
  }

  /** All status reports, with their private names. What a node publishes must not quote these. */
  list(): readonly KnownStatus[] {
    return this.#deps.status.table.list().map((status) => {
      const named = this.#privateReport(status.key)
      if (named === null) return status
      const { name, labels, hasInvite, routeNames } = named
      const report = withRouteNames(status.report, routeNames)
      return { ...status, report: { ...report, name, labels, hasInvite } }
    })
  }

  nameOf(key: Bytes): string | null {
    return this.#privateReport(key)?.name || this.#deps.status.table.nameOf(key)
  }

  /** Proves this key to all present and future peers of a private network. */
  proveReader(pair: BoxPair): void {
    this.#reader = pair
    this.review()
  }

  joined(peer: Peer): void {
    if (((peer.hello?.features ?? 0) & HELLO_FEATURE.privacy) === 0) return
    this.#links.set(peer, new Set())
    this.records.joined(peer)
    this.update(peer)
  }

  left(peer: Peer): void {
    this.#links.delete(peer)
    this.records.left(peer)
  }

  close(): void {
    this.#links.clear()
    this.records.close()
  }

  /** Call when the trust may have changed. */
  review(): void {
    const previous = this.#privacy
    this.#privacy = this.#context.authority.privacy()
    if (previous !== this.#privacy) this.#deps.status.refresh()
    for (const peer of this.#links.keys()) this.update(peer)
  }

  /** Sends the proofs and offers that are due. Call when the peer has proven something. */
  update(peer: Peer): void {
    const proven = this.#links.get(peer)
    if (proven === undefined || this.#privacy !== 'private') return
    const { membership, nodePair, feedPairs = [] } = this.#deps.options
    const prove = (key: Bytes, listedKey: Bytes | undefined, create: () => SignerProof): void => {
      if (proven.has(key) || !listedKey || !this.#context.authority.isSignerKey(listedKey)) return
      proven.add(key)
      peer.send(FRAME.signer, signerFrame.encode(create()))
    }
    for (const pair of feedPairs) {
      prove(pair.key, this.#deps.options.feedKeyOf?.(pair.key), () => proveFeedKey(peer, pair))
    }
    const reader = this.#reader
    if (reader !== null) prove(reader.key, reader.key, () => proveReaderKey(peer, reader))
    if (!maySeeNames(this.#context, peer)) return
    // A signer's publisher relays names only to the members that it can recognise.
    if (!peer.proofSent && membership !== null && nodePair !== null) {
      sendMembershipProof(peer, { membership, pair: nodePair })
    }
    this.records.offer(peer)
  }

  /** Throws `BAD_SIGNATURE`. */
  handleProof(peer: Peer, proof: SignerProof): void {
    const swarmPair = this.#deps.swarmPair()
    const key = proof.kind === 'feed' ? this.#deps.options.feedKeyOf?.(proof.key) : proof.key
    const canVerify = proof.kind === 'feed' || swarmPair !== null
    if (key === undefined || !canVerify || peer.signerKeys.length >= signerKeysMax) return
    if (!verifySignerProof(peer, proof, swarmPair)) {
      throw new OtaError('BAD_SIGNATURE', 'signer proof does not match this connection')
    }
    if (!peer.signerKeys.some((known) => equal(known, key))) peer.signerKeys.push(key)
    this.update(peer)
  }

  #privateReport(key: Bytes): StatusReport | null {
    return this.#privacy === 'private' ? this.records.table.reportOf(key) : null
  }

  #publishName(pair: KeyPair, report: StatusReport): void {
    const isFirst = this.#own === null
    const first = (this.#own = { ...report, ...stateless })
    if (isFirst) this.records.report({ pair, read: () => this.#own ?? first })
    else this.records.refresh()
  }
}

type Link = Pick<Peer, 'key' | 'linkKey' | 'outbound'> & {
  readonly hello?: { readonly features?: number } | null
}

/** Proves on a connection that a publisher holds a signer's feed key or reader key. */
export function proveFeedKey(link: Link, pair: KeyPair): SignerProof {
  return { kind: 'feed', key: pair.key, proof: sign(proofInput(link, link.outbound), pair) }
}

/** An X25519 key cannot sign, so the proof is a box for the peer's swarm key. */
export function proveReaderKey(link: Link, pair: BoxPair): SignerProof {
  const proof = box(proofInput(link, link.outbound), nonceOf(link), pair, boxKeyOf(link.key))
  return { kind: 'reader', key: pair.key, proof }
}

/** Whether the peer holds the key. `swarmPair` is needed only for a reader key. */
export function verifySignerProof(
  link: Link,
  { kind, key, proof }: SignerProof,
  swarmPair: KeyPair | null
): boolean {
  const input = proofInput(link, !link.outbound)
  if (kind === 'feed') return verify(input, proof, key)
  const opened = swarmPair && openBox(proof, nonceOf(link), key, boxPairOf(swarmPair))
  return opened !== null && equal(opened, input)
}

function proofInput({ linkKey }: Link, isFromDialler: boolean): Bytes {
  return concat([fromText('upswell/gossip/signer'), linkKey, Uint8Array.of(isFromDialler ? 0 : 1)])
}

/** Both keys are long-lived, so only the nonce separates connections. Older peers use four bytes. */
function nonceOf({ linkKey, hello }: Link): Bytes {
  const length = ((hello?.features ?? 0) & HELLO_FEATURE.longNonce) === 0 ? 4 : 24
  return concat([linkKey.subarray(0, length), alloc(24 - length)])
}
