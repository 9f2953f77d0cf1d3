/** Tests requests for failure reports between real nodes on loopback. */
import test, { type TestContext } from 'brittle'
import { alloc, fromText, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { realClock } from '../../../../lib/host/system/clock.ts'
import { requestFailures } from '../../../../lib/publisher/fleet/fetch-failures.ts'
import {
  failureAnswerFrame,
  failureRequestFrame,
  failureSigningInput,
  type FailureAnswer
} from '../../../../lib/core/records/frames/failures.ts'
import { FRAME } from '../../../../lib/core/records/frames/frame-numbers.ts'
import { encodeHello, HELLO_FEATURE } from '../../../../lib/core/records/frames/hello.ts'
import { sign } from '../../../../lib/core/trust/keys.ts'
import { dialAsRogue, hello, rejects, type Rogue } from '../../../support/net/rogue-peer.ts'
import {
  makeNetwork,
  makeNode,
  nowMs,
  pairOf,
  type Node
} from '../../../support/net/test-network.ts'
import { waitFor } from '../../../support/wait.ts'

const network = makeNetwork()
const knows = [network.first]
const pair = pairOf('web')
const sealed = fromText('sealed')
const greeting = encodeHello({ ...hello, features: HELLO_FEATURE.privacy })

async function join(t: TestContext, { gossip }: Node): Promise<Node> {
  const node = await makeNode(t, network, { knows, peers: [gossip.address()!] })
  await waitFor('a peer', () => node.gossip.peers().some(({ ready }) => ready))
  return node
}

const ask = (from: Node, node: Bytes, withinMs = 30_000) =>
  requestFailures(realClock(), from, { node, withinMs, signal: new AbortController().signal })
const received = ({ frames }: Rogue, wanted: number): readonly Bytes[] =>
  frames.filter(({ number }) => number === wanted).map(({ bytes }) => bytes)

test('a report or a refusal crosses two relays, and older peers see neither', async (t) => {
  const first = await makeNode(t, network, { knows })
  const older = await dialAsRogue(t, network, { address: first.gossip.address()! })
  const [publisher, node] = [await join(t, first), await join(t, await join(t, first))]
  let report: Bytes | null = sealed
  node.gossip.failures.serve({ pair, read: () => Promise.resolve(report) })
  t.alike(Array.from((await ask(publisher, pair.key))?.sealed ?? []), Array.from(sealed))
  report = null
  t.is((await ask(publisher, pair.key))?.sealed, null)
  t.is(await ask(publisher, pairOf('gone').key, 300), null)
  t.ok(!older.gone && older.frames.every(({ number }) => number < FRAME.failuresWant))
})

test('an answer counts only if the node signed it for this request', async (t) => {
  const publisher = await makeNode(t, network, { knows })
  const rogue = await dialAsRogue(t, network, { address: publisher.gossip.address()!, greeting })
  await waitFor('a peer', () => publisher.gossip.peers().some(({ ready }) => ready))
  const answers: FailureAnswer[] = []
  publisher.gossip.failures.request(pair.key, (answer) => answers.push(answer))
  await waitFor('the request', () => received(rogue, FRAME.failuresWant).length === 1)
  const request = failureRequestFrame.decode(received(rogue, FRAME.failuresWant)[0]!)
  const send = (text: string, signer = pair, signedId = request.id): void => {
    const fields = { ...request, sealed: fromText(text) }
    const signature = sign(failureSigningInput(network.id, { ...fields, id: signedId }), signer)
    rogue.channel.send(FRAME.failures, failureAnswerFrame.encode({ ...fields, signature }))
  }
  send('forged', pairOf('relay'))
  send('replayed', pair, alloc(16))
  send('real')
  send('repeated')
  await waitFor('an answer', () => answers.length > 0)
  t.alike(
    answers.map((answer) => answer.sealed?.byteLength),
    ['real'.length]
  )
  t.is(rejects(publisher.events), 2)
})

test('a node answers at most 8 requests of one peer, and 16 in all, at once', async (t) => {
  const real = realClock()
  const timers = { steadyMs: () => nowMs, after: real.after.bind(real) }
  const node = await makeNode(t, network, { knows, timers })
  let reads = 0
  node.gossip.failures.serve({ pair, read: () => Promise.resolve(++reads > 0 ? sealed : null) })
  const counts: number[] = []
  for (let peer = 1; peer <= 3; peer++) {
    const rogue = await dialAsRogue(t, network, { address: node.gossip.address()!, greeting })
    const before = node.gossip.traffic.framesIn
    for (let index = 0; index < 50; index++) {
      const id = Uint8Array.from({ length: 16 }, (_, at) => (at === 0 ? peer : index))
      rogue.channel.send(FRAME.failuresWant, failureRequestFrame.encode({ id, node: pair.key }))
    }
    await waitFor('the requests', () => node.gossip.traffic.framesIn >= before + 50)
    counts.push(reads)
  }
  t.alike(counts, [8, 16, 16])
})
