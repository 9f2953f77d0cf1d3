/** A signer's requests to nodes, whose replies only this process can read. */
import { alloc, equal, type Bytes } from '../../core/base/bytes.ts'
import { orNull } from '../../core/base/errors.ts'
import { sleep } from '../../core/base/sleep.ts'
import { SECOND } from '../../core/base/units.ts'
import {
  decodeRemoteReply,
  requestSigningInput,
  type RemoteReply,
  type RemoteRequest
} from '../../core/records/frames/remote.ts'
import { boxPairFromSeed, unseal, type BoxPair } from '../../core/trust/private/box.ts'
import type { PublisherContext } from '../context.ts'
import type { SigningKey } from '../keys/key-store.ts'
import type { PublisherPeer } from '../network/publisher-peer.ts'

export type RemoteQuery = Pick<RemoteRequest, 'action'> &
  Partial<
    Pick<
      RemoteRequest,
      'node' | 'channel' | 'lines' | 'sinceMs' | 'follows' | 'ticket' | 'grant' | 'process'
    >
  >

export interface RemoteLink extends Pick<PublisherContext, 'clock' | 'random'> {
  readonly network: Bytes
  readonly peer: Pick<PublisherPeer, 'gossip'>
  readonly key: Pick<SigningKey, 'key' | 'sign'>
}

export class RemoteSession {
  readonly #link: RemoteLink
  readonly #pair: BoxPair
  readonly #receive: (reply: RemoteReply) => void

  constructor(link: RemoteLink, receive: (reply: RemoteReply) => void) {
    this.#link = link
    this.#pair = boxPairFromSeed(link.random.fill(alloc(32)))
    this.#receive = receive
  }

  /** Repeat it to reach nodes that have missed it, and to keep replies coming. */
  async send(query: RemoteQuery): Promise<void> {
    const { clock, random, network, peer, key } = this.#link
    const defaults = {
      node: null,
      channel: null,
      lines: 0,
      sinceMs: 0,
      follows: false,
      ticket: null
    }
    const own = {
      id: random.fill(alloc(16)),
      issuedMs: Math.floor(clock.wallMs()),
      session: this.#pair.key
    }
    const request = { ...defaults, ...query, ...own, signer: key.key }
    const signature = await key.sign(requestSigningInput(network, request))
    peer.gossip?.remote.request({ ...request, signature }, ({ node, sealed }) => {
      const bytes = unseal(sealed, this.#pair)
      const reply = bytes && orNull(() => decodeRemoteReply(bytes))
      if (reply && equal(reply.node, node) && equal(node, request.node ?? node))
        this.#receive(reply)
    })
  }
}

const repeatMs = 4 * SECOND
const silenceMs = 15 * SECOND

/** `message` is untrusted. `silent` and `late` leave open whether the app was restarted. */
export interface RestartResult {
  readonly state: 'restarted' | 'unneeded' | 'failed' | 'refused' | 'silent' | 'late'
  readonly message: string
}

interface RestartOptions {
  readonly withinMs: number
  readonly signal: AbortSignal
  /** Another action that has the tickets and replies of a restart. */
  readonly query?: RemoteQuery
}

/** Asks the node for a ticket, redeems it, and waits for the handover. */
export async function restartNode(
  link: RemoteLink,
  node: Bytes,
  { withinMs, signal, query = { action: 'restart' } }: RestartOptions
): Promise<RestartResult> {
  const { clock } = link
  const replies: RemoteReply[] = []
  const session = new RemoteSession(link, (reply) => replies.push(reply))
  const endMs = clock.steadyMs() + withinMs
  let [ticket, hasBegun, heardMs, nextMs] = [null as Bytes | null, false, clock.steadyMs(), 0]
  for (; clock.steadyMs() < endMs; await sleep(clock, SECOND / 10, signal)) {
    signal.throwIfAborted()
    for (const { state, message, ticket: offered } of replies.splice(0)) {
      heardMs = clock.steadyMs()
      if (
        state === 'restarted' ||
        state === 'unneeded' ||
        state === 'failed' ||
        state === 'refused'
      )
        return { state, message }
      hasBegun ||= state === 'restarting'
      if (state === 'ticket' && hasBegun)
        return { state: 'failed', message: 'its daemon restarted meanwhile' }
      if (state === 'ticket' && String(offered) !== String(ticket)) [ticket, nextMs] = [offered, 0]
    }
    if (clock.steadyMs() >= heardMs + silenceMs) return { state: 'silent', message: '' }
    if (clock.steadyMs() < nextMs) continue
    await session.send({ ...query, node, ticket })
    nextMs = clock.steadyMs() + repeatMs
  }
  return { state: 'late', message: '' }
}
