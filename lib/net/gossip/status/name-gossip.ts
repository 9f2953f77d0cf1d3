import { fromText, type Bytes } from '../../../core/base/bytes.ts'
import { noop } from '../../../core/base/noop.ts'
import { FRAME } from '../../../core/records/frames/frame-numbers.ts'
import { HELLO_FEATURE } from '../../../core/records/frames/hello.ts'
import { signerFrame, type SignerProof } from '../../../core/records/frames/connection.ts'
import type { StatusReport } from '../../../core/records/status-report.ts'
import { hash } from '../../../core/trust/hash.ts'
import type { KeyPair } from '../../../core/trust/keys.ts'
import type { BoxPair } from '../../../core/trust/private/box.ts'
import type { GossipContext } from '../context.ts'
import { maySeeNames, sendProofs, type Credentials } from '../membership-proof.ts'
import type { GossipOptions } from '../options.ts'
import type { Peer } from '../peer.ts'
import { acceptSignerProof, proveFeedKey, proveReaderKey } from '../signer-proof.ts'
import { withRouteNames } from './route-names.ts'
import { StatusGossip } from './status-gossip.ts'
import type { StatusSource } from './status-reporter.ts'
import type { KnownStatus } from './status-table.ts'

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

/** A metric's value can be confidential, as a count of orders is, so it travels with the name. */
function withProgressValue(report: StatusReport, value: number | null): StatusReport {
  const { figures } = report
  if (!figures?.progress) return report
  return { ...report, figures: { ...figures, progress: { ...figures.progress, value } } }
}

const progressValue = ({ figures }: StatusReport): number | null => figures?.progress?.value ?? null

interface NameGossipDeps {
  readonly status: StatusGossip
  readonly options: Credentials & Pick<GossipOptions, 'feedPairs' | 'feedKeyOf'>
  readonly swarmPair: () => KeyPair | null
}

/**
 * Keeps node names, labels, routes and metrics among the members and signers of a private network. The status is
 * then anonymous, and they travel in a second table of records, which no other peer is sent.
 */
export class NameGossip {
  readonly records: StatusGossip
  readonly #context: GossipContext
  readonly #deps: NameGossipDeps
  /** The keys already proven to each peer. */
  readonly #links = new Map<Peer, Set<Bytes>>()
  #reader: BoxPair | null = null
  #own: StatusReport | null = null
  #isPolled = false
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
      if (this.#privacy === 'private') await this.#publishName(pair, report)
      const hidden = this.#privacy === 'public' ? { routeNames: undefined } : anonymous
      return { ...withProgressValue(report, null), ...hidden }
    }
    this.#deps.status.report({ pair, read: readPublic, systemMs })
  }

  /** All status reports, with their private names. What a node publishes must not quote these. */
  list(): readonly KnownStatus[] {
    return this.#deps.status.table.list().map((status) => {
      const named = this.#privateReport(status.key)
      if (named === null) return status
      const { name, labels, hasInvite, routeNames } = named
      const report = withRouteNames(
        withProgressValue(status.report, progressValue(named)),
        routeNames
      )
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

  /** Call when the peer polls the statuses. */
  followPoll(peer: Peer): void {
    this.#isPolled = true
    this.records.followPoll(peer)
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
    const { feedPairs = [] } = this.#deps.options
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
    sendProofs(this.#context, peer, this.#deps.options)
    this.records.offer(peer)
  }

  /** Throws `BAD_SIGNATURE`. */
  handleProof(peer: Peer, proof: SignerProof): void {
    const swarmPair = this.#deps.swarmPair()
    const key = proof.kind === 'feed' ? this.#deps.options.feedKeyOf?.(proof.key) : proof.key
    const canVerify = proof.kind !== 'reader' || swarmPair !== null
    if (key === undefined || !canVerify) return
    acceptSignerProof(peer, proof, { key, swarmPair })
    this.update(peer)
  }

  #privateReport(key: Bytes): StatusReport | null {
    return this.#privacy === 'private' ? this.records.table.reportOf(key) : null
  }

  async #publishName(pair: KeyPair, report: StatusReport): Promise<void> {
    const isFirst = this.#own === null
    const first = (this.#own = { ...report, ...stateless })
    if (isFirst) this.records.report({ pair, read: () => this.#own ?? first })
    else this.records.refresh()
    // A new value alone causes no record, so whoever polls would show an old one.
    const isDue = this.#isPolled && progressValue(report) !== null
    this.#isPolled = false
    if (isDue) await this.records.republish()
  }
}
