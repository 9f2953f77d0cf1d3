/**
 * Before a member stops its app, it asks the other nodes of its group (cluster), so that not too many stop at
 * once. This verifies and relays those signed requests and their answers. See spec/clusters.md.
 */
import { FRAME } from '../../../core/records/frames/frame-numbers.ts'
import {
  groupAnswerFrame,
  groupAnswerInput,
  groupRequestFrame,
  groupRequestInput,
  type GroupAnswer,
  type GroupRequest
} from '../../../core/records/frames/group.ts'
import { HELLO_FEATURE } from '../../../core/records/frames/hello.ts'
import { verify } from '../../../core/trust/keys.ts'
import type { GossipContext } from '../context.ts'
import { RequestRelay } from './request-relay.ts'
import { signedRequestRules } from './signed-requests.ts'

export type GroupExchange = RequestRelay<GroupRequest, GroupAnswer>

/** A request has no date: an answer to a replayed one quotes an id that nobody waits for. */
export function createGroupExchange(context: GossipContext): GroupExchange {
  const { clock, network, pool } = context
  const rules = signedRequestRules<GroupRequest, GroupAnswer>(context, {
    feature: HELLO_FEATURE.group,
    // Half of a large channel may ask at once.
    rate: { burst: 256, perSecond: 64 },
    routesMax: 1_024,
    isPermitted: ({ node }) => pool.memberOf?.(node) !== null,
    verifyRequest: (request) =>
      verify(groupRequestInput(network, request), request.signature, request.node),
    verifyAnswer: (answer) =>
      verify(groupAnswerInput(network, answer), answer.signature, answer.node),
    sizeOf: ({ members, node }) => members.length * node.byteLength,
    sendRequest(peers, request) {
      const frame = groupRequestFrame.encode(request)
      for (const peer of peers) peer.send(FRAME.groupRequest, frame)
    },
    sendAnswer: (peer, answer) => peer.send(FRAME.groupAnswer, groupAnswerFrame.encode(answer))
  })
  return new RequestRelay(clock, rules)
}
