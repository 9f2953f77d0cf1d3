/** A member's requests to stop its app, between real nodes on loopback: what is relayed. */
import { readFileSync } from 'node:fs'
import test from 'brittle'
import { alloc, equal, toHex } from '../../lib/core/base/bytes.ts'
import { FRAME } from '../../lib/core/records/frames/frame-numbers.ts'
import {
  groupAnswerFrame,
  groupAnswerInput,
  groupRequestFrame,
  groupRequestInput,
  type GroupAnswer,
  type GroupRequest
} from '../../lib/core/records/frames/group.ts'
import { encodeHello, HELLO_FEATURE } from '../../lib/core/records/frames/hello.ts'
import { sign, type KeyPair } from '../../lib/core/trust/keys.ts'
import { dialAsRogue, hello, rejects } from '../support/net/rogue-peer.ts'
import { makeNetwork, makeNode, pairOf } from '../support/net/test-network.ts'
import { waitFor } from '../support/wait.ts'

const network = makeNetwork()
const knows = [network.first]
const [asking, answering, stranger] = [pairOf('asking'), pairOf('answering'), pairOf('stranger')]

function requestOf(pair: KeyPair, number: number): GroupRequest {
  const request = {
    id: alloc(16).fill(number),
    node: pair.key,
    channel: 'stable',
    purpose: 'stop',
    isBlocked: false,
    groupBy: 'shard',
    group: alloc(8).fill(7),
    roster: null
  } as const
  return { ...request, signature: sign(groupRequestInput(network.id, request), pair) }
}

function answerTo({ id }: GroupRequest): GroupAnswer {
  const members = [asking.key]
  const answer = { id, node: answering.key, state: 'available', group: null, members } as const
  return { ...answer, signature: sign(groupAnswerInput(network.id, answer), answering) }
}

test('requests of members pass a relay whatever the clocks say, and forgeries do not', async (t) => {
  const relay = await makeNode(t, network, { knows })
  Object.assign(relay.pool, {
    memberOf: (key: Uint8Array) => (equal(key, stranger.key) ? null : {})
  })
  const address = relay.gossip.address()!
  const dial = (features: number) =>
    dialAsRogue(t, network, { address, greeting: encodeHello({ ...hello, features }) })
  const [listener, older] = [await dial(HELLO_FEATURE.group), await dial(HELLO_FEATURE.remote)]
  const first = await makeNode(t, network, { knows, peers: [address] })
  const second = await makeNode(t, network, { knows, peers: [address], wallMs: () => 1_000 })
  await waitFor('all peers', () => relay.gossip.peers().filter(({ ready }) => ready).length === 4)
  const { group } = second.gossip.remote
  group.serve((request) => group.answer(answerTo(request)))

  const answers: GroupAnswer[] = []
  const request = requestOf(asking, 1)
  listener.channel.send(FRAME.groupRequest, groupRequestFrame.encode(requestOf(stranger, 2)))
  first.gossip.remote.group.request(request, (answer) => answers.push(answer))
  const heard = ({ frames }: typeof listener) =>
    frames.filter(({ number }) => number >= FRAME.groupRequest).length
  await waitFor('the answer', () => answers.length > 0 && heard(listener) > 0)

  const forged = { ...request, id: alloc(16) }
  listener.channel.send(FRAME.groupRequest, groupRequestFrame.encode(forged))
  const changed = { ...answerTo(request), state: 'down' } as const
  listener.channel.send(FRAME.groupAnswer, groupAnswerFrame.encode(changed))
  await waitFor('both forgeries to be rejected', () => rejects(relay.events) === 2)
  t.alike(
    answers.map(({ state, members }) => [state, members.map((key) => toHex(key))]),
    [['available', [toHex(asking.key)]]]
  )
  t.is(heard(listener), 1, 'nothing is answered for a node that is no member')
  t.is(heard(older), 0, 'an older peer gets no frame that it does not know')
})

test('the frames keep their bytes', (t) => {
  const vectors = JSON.parse(readFileSync('fixtures/records/group.json', 'utf8'))
  const request = requestOf(asking, 1)
  t.is(toHex(groupRequestFrame.encode(request)), vectors.request)
  t.is(toHex(groupAnswerFrame.encode(answerTo(request))), vectors.answer)
})
