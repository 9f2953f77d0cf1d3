/** Requests for logs and restarts between real nodes on loopback: who is answered, and how much. */
import { setImmediate } from 'node:timers/promises'
import test, { type TestContext } from 'brittle'
import { fromText, toText } from '../../lib/core/base/bytes.ts'
import { HOUR, KIB, MINUTE, SECOND } from '../../lib/core/base/units.ts'
import { FRAME } from '../../lib/core/records/frames/frame-numbers.ts'
import { encodeHello, HELLO_FEATURE } from '../../lib/core/records/frames/hello.ts'
import {
  remoteAnswerFrame,
  remoteRequestFrame,
  type RemoteReply,
  type RemoteRequest
} from '../../lib/core/records/frames/remote.ts'
import { sign, type KeyPair } from '../../lib/core/trust/keys.ts'
import { maySend } from '../../lib/core/trust/queries/release-permission.ts'
import { streamLogs, type Reply } from '../../lib/daemon/remote/log-stream.ts'
import { RemoteService, RestartTickets } from '../../lib/daemon/remote/remote-service.ts'
import { realClock } from '../../lib/host/system/clock.ts'
import { RemoteSession, restartNode } from '../../lib/publisher/remote/remote-session.ts'
import { SeededRandom } from '../../lib/publisher/sim/random.ts'
import { DrivenClock } from '../support/clocks.ts'
import { keyOf, makeTrust, person } from '../support/core/statements.ts'
import { dialAsRogue, hello, rejects } from '../support/net/rogue-peer.ts'
import { makeNetwork, makeNode, nowMs, pairOf, type Node } from '../support/net/test-network.ts'
import { waitFor } from '../support/wait.ts'

const network = makeNetwork()
const knows = [network.first]
const pair = pairOf('web')
const random = new SeededRandom(1)
const greeting = encodeHello({ ...hello, features: HELLO_FEATURE.remote })
const cursor = { inode: 1n, offset: 0 }
const { signal } = new AbortController()

async function join(t: TestContext, { gossip }: Node): Promise<Node> {
  const node = await makeNode(t, network, { knows, peers: [gossip.address()!] })
  await waitFor('a peer', () => node.gossip.peers().some(({ ready }) => ready))
  return node
}

/** A publisher, a relay with an eavesdropper, and a server. */
async function createFleet(t: TestContext) {
  const relay = await makeNode(t, network, { knows })
  const rogue = await dialAsRogue(t, network, { address: relay.gossip.address()!, greeting })
  const [publisher, server] = [await join(t, relay), await join(t, relay)]
  await waitFor('all peers', () => relay.gossip.peers().filter(({ ready }) => ready).length === 3)
  const seen = {
    requests: 0,
    restarts: 0,
    stops: [] as string[],
    grants: [] as string[],
    refusal: null as string | null
  }
  const service = new RemoteService({
    clock: realClock(),
    random,
    network: network.id,
    pair,
    channel: 'stable',
    exchange: server.gossip.remote,
    refusalOf: () => seen.refusal,
    restart: async () => seen.restarts++,
    stopRuns: async (name) => seen.stops.push(name),
    move: async (grant) => void seen.grants.push(toText(grant)),
    hide: String,
    read: async () => {
      seen.requests++
      return {
        lines: [{ atMs: 1, release: 'r', text: 'the password is ***' }],
        skippedBytes: 0,
        cursor
      }
    }
  })
  t.teardown(() => service.close())
  const linkOf = (signer: KeyPair, offsetMs = 0) => ({
    clock: { ...pick(realClock()), wallMs: () => nowMs + offsetMs },
    random,
    network: network.id,
    peer: publisher,
    key: { key: signer.key, sign: async (bytes: Uint8Array) => sign(bytes, signer) }
  })
  const overheard = (number: number) =>
    rogue.frames.filter((frame) => frame.number === number).map(({ bytes }) => bytes)
  return { relay, rogue, seen, linkOf, overheard }
}

function pick(clock: ReturnType<typeof realClock>) {
  return { steadyMs: () => clock.steadyMs(), after: clock.after.bind(clock) }
}

test('only a signer gets logs, and nobody else can read them', async (t) => {
  const { relay, rogue, seen, linkOf, overheard } = await createFleet(t)
  const replies: RemoteReply[] = []
  const ask = (link: ReturnType<typeof linkOf>) =>
    new RemoteSession(link, (reply) => replies.push(reply)).send({ action: 'logs', lines: 10 })
  await ask(linkOf(person(9)))
  await ask(linkOf(network.signer, -2 * HOUR))
  await ask(linkOf(network.signer))
  await waitFor('the lines', () => replies.length > 0 && overheard(FRAME.remoteRequest).length > 0)
  t.alike(
    replies.flatMap(({ lines }) => lines.map(({ text }) => toText(text))),
    ['the password is ***']
  )
  t.is(overheard(FRAME.remoteRequest).length, 1, 'a stranger and an old request are not relayed')

  const [frame] = overheard(FRAME.remoteRequest)
  const request = remoteRequestFrame.decode(frame!)
  rogue.channel.send(FRAME.remoteRequest, frame!)
  rogue.channel.send(
    FRAME.remoteRequest,
    remoteRequestFrame.encode({ ...request, id: request.id.toReversed(), session: keyOf(9) })
  )
  rogue.channel.send(
    FRAME.remoteAnswer,
    remoteAnswerFrame.encode({
      id: request.id,
      node: pair.key,
      sealed: fromText('x'),
      signature: request.signature
    })
  )
  await waitFor('both forgeries to be rejected', () => rejects(relay.events) === 2)
  t.alike([seen.requests, overheard(FRAME.remoteAnswer).length, replies.length], [1, 0, 1])

  seen.refusal = 'no'
  await ask(linkOf(network.signer))
  await waitFor('the refusal', () => replies.length === 2)
  t.alike([replies[1]!.state, seen.requests], ['refused', 1])
})

test('a restart crosses a relay, once', async (t) => {
  const { seen, linkOf } = await createFleet(t)
  const { state } = await restartNode(linkOf(network.signer), pair.key, {
    withinMs: MINUTE,
    signal
  })
  t.alike([state, seen.restarts], ['restarted', 1])
})

test('a run is stopped once, without a restart, and no older peer sees the request', async (t) => {
  const { seen, linkOf, overheard } = await createFleet(t)
  for (const process of ['sync', 'send_mail']) {
    const options = { withinMs: MINUTE, signal, query: { action: 'stop-run', process } as const }
    t.is((await restartNode(linkOf(network.signer), pair.key, options)).state, 'restarted')
  }
  t.alike(
    [seen.stops, seen.restarts, overheard(FRAME.remoteRequest)],
    [['sync', 'send_mail'], 0, []]
  )
})

test('a move reaches its node, but no peer that could not decode it', async (t) => {
  const { seen, linkOf, overheard } = await createFleet(t)
  const replies: RemoteReply[] = []
  const session = new RemoteSession(linkOf(network.enrol), (reply) => replies.push(reply))
  await session.send({ action: 'move', node: null, grant: fromText('all') })
  await session.send({ action: 'move', node: pair.key, grant: fromText('one') })
  await session.send({ action: 'logs', node: keyOf(9) })
  await waitFor('the answer', () => replies.length > 0 && overheard(FRAME.remoteRequest).length > 0)
  t.alike([replies.map(({ state }) => state), seen.grants], [['moved'], ['one']])
  const relayed = overheard(FRAME.remoteRequest).map((frame) => remoteRequestFrame.decode(frame))
  t.alike(
    relayed.map(({ action }) => action),
    ['logs']
  )
})

test('a ticket restarts once, and neither late nor in another process', async (t) => {
  const clock = new DrivenClock()
  let restarts = 0
  const create = () => new RestartTickets({ clock, random, restart: async () => restarts++ })
  const tickets = create()
  const redeem = (ticket: Uint8Array | null | undefined, at = tickets) =>
    at.handle(ticket ?? null, () => {})
  const { ticket } = redeem(null)
  t.is(redeem(ticket).state, 'restarting')
  await clock.drive(SECOND)
  t.is(redeem(ticket).state, 'restarted', 'a repeat only reports')
  t.is(redeem(redeem(null).ticket).state, 'restarting')
  t.alike([redeem(ticket).state, redeem(ticket, create()).state], ['ticket', 'ticket'])
  const withheld = redeem(null).ticket
  await clock.drive(2 * MINUTE)
  t.alike([redeem(withheld).state, restarts], ['ticket', 2])
})

test('an enrol key may read logs but not restart, and a brake key neither', (t) => {
  const trust = makeTrust({
    roles: {
      root: { members: [1] },
      release: { members: [2] },
      enrol: { members: [3] },
      brake: { members: [4] }
    }
  })
  const allowed = (action: RemoteRequest['action']) =>
    [1, 2, 3, 4].filter((n) => maySend(trust, { action, signer: keyOf(n) }))
  t.alike([allowed('logs'), allowed('restart'), allowed('move')], [[1, 2, 3], [1, 2], [3]])
})

test('an app that floods its log costs a fixed rate, until the signer stops asking', async (t) => {
  for (const text of ['', 'x'.repeat(20_000)]) {
    const clock = new DrivenClock()
    const endMs = clock.steadyMs() + 40 * SECOND
    const sent: Reply[] = []
    const read = async (_: unknown, bytesMax: number) => {
      const line = { atMs: 1, release: 'release1', text: text.slice(0, bytesMax - 1) }
      return {
        lines: Array.from({ length: bytesMax / (line.text.length + 1) }, () => line),
        skippedBytes: 1e9,
        cursor
      }
    }
    const deps = {
      clock,
      read,
      signal,
      hide: String,
      send: (reply: Reply) => sent.push(reply),
      isWanted: () => clock.steadyMs() < endMs
    }
    const streamed = streamLogs(deps, {
      lines: 100_000,
      sinceMs: 0,
      follows: true
    } as RemoteRequest)
    await setImmediate()
    await clock.drive(MINUTE)
    await streamed
    const bytes = sent
      .flatMap(({ lines = [] }) => lines)
      .reduce((sum, line) => sum + line.text.byteLength + 21, 0)
    t.ok(bytes < 512 * KIB + 40 * 64 * KIB && bytes > 512 * KIB, `${bytes} bytes`)
    t.ok(sent.at(-1)!.skippedBytes! > 0, 'and the reader is told')
  }
})
