/** Relays a canary's requests to other members. See spec/peer-tests.md. */
import { equal, type Bytes } from '../../../core/base/bytes.ts'
import { HOUR, SECOND } from '../../../core/base/units.ts'
import { FRAME } from '../../../core/records/frames/frame-numbers.ts'
import { HELLO_FEATURE } from '../../../core/records/frames/hello.ts'
import {
  peerAnswerFrame,
  peerAnswerInput,
  peerRequestFrame,
  peerRequestInput,
  type PeerAnswer,
  type PeerRequest
} from '../../../core/records/frames/peer-test.ts'
import { peerTestSecondsMax } from '../../../core/records/ota-json/service-sections.ts'
import { verify } from '../../../core/trust/keys.ts'
import type { GossipContext } from '../context.ts'
import { RequestRelay, type RelayRules } from './request-relay.ts'
import { routeMs, signedRequestRules } from './signed-requests.ts'

const routesMax = 1_024

export class PeerTestExchange extends RequestRelay<PeerRequest, PeerAnswer> {
  readonly #own: { key: Bytes | null }

  constructor(context: GossipContext) {
    const own: { key: Bytes | null } = { key: null }
    super(context.clock, {
      ...memberRules(context),
      routes: { max: routesMax, lastsMs: peerTestSecondsMax * SECOND + routeMs },
      endsHere: ({ to, oneIn }) =>
        to === null ? oneIn === 0 : own.key !== null && equal(to.node, own.key)
    })
    this.#own = own
  }

  /** `handle` gets the requests for the node `key`, and those for any member. */
  serveAs(key: Bytes, handle: (request: PeerRequest) => void): void {
    this.#own.key = key
    this.serve((request) => {
      if (request.to === null || equal(request.to.node, key)) handle(request)
    })
  }
}

function memberRules(context: GossipContext): RelayRules<PeerRequest, PeerAnswer> {
  const { clock, network, pool } = context
  return signedRequestRules(context, {
    feature: HELLO_FEATURE.peerTest,
    rate: { burst: 256, perSecond: 4 },
    routesMax,
    isPermitted: ({ node, issuedMs }) =>
      pool.memberOf?.(node) !== null && Math.abs(clock.wallMs() - issuedMs) <= HOUR,
    verifyRequest: (request) =>
      verify(peerRequestInput(network, request), request.signature, request.node),
    verifyAnswer: (answer) =>
      verify(peerAnswerInput(network, answer), answer.signature, answer.node),
    sizeOf: ({ sealed }) => sealed.byteLength,
    sendRequest(peers, request) {
      const { to } = request
      const frame = peerRequestFrame.encode(request)
      const direct = peers.filter(({ member }) => to && member && equal(member, to.node))
      for (const peer of direct.length > 0 ? direct : peers) peer.send(FRAME.peerTestRequest, frame)
    },
    sendAnswer: (peer, answer) => peer.send(FRAME.peerTestAnswer, peerAnswerFrame.encode(answer))
  })
}
