/** Open requests: what relays pass on, whom an author answers, and what a signer believes. */
import test from 'brittle'
import { encodeManifest, treeDigest } from '../../lib/core/artifact/manifest.ts'
import { alloc, equal, fromText, toHex, type Bytes } from '../../lib/core/base/bytes.ts'
import { attempt, isOtaError } from '../../lib/core/base/errors.ts'
import { MINUTE } from '../../lib/core/base/units.ts'
import { FRAME } from '../../lib/core/records/frames/frame-numbers.ts'
import { encodeHello, HELLO_FEATURE } from '../../lib/core/records/frames/hello.ts'
import {
  encodeCall,
  encodeChunk,
  queryInput,
  replyInput,
  signingQueryFrame,
  signingReplyFrame,
  type SigningQuery
} from '../../lib/core/records/frames/signing.ts'
import { hash } from '../../lib/core/trust/hash.ts'
import { sign } from '../../lib/core/trust/keys.ts'
import { boxPairOf, seal } from '../../lib/core/trust/private/box.ts'
import { emptyTrustState } from '../../lib/core/trust/state/derive-state.ts'
import { toZ32 } from '../../lib/core/trust/z32.ts'
import { realClock } from '../../lib/host/system/clock.ts'
import { collectRequests, pinShortId } from '../../lib/cli/publish/cosigning/find-requests.ts'
import {
  audienceOf,
  encodeOpenRequest,
  progressOf,
  requestFor,
  withAnswers
} from '../../lib/publisher/cosigning/open-request.ts'
import {
  isComparable,
  requireReviewable,
  servedParts,
  withFetchedParts
} from '../../lib/publisher/cosigning/review-parts.ts'
import { createDraft } from '../../lib/publisher/drafts/request.ts'
import { admitAll } from '../support/core/role-evidence.ts'
import {
  drawEntry,
  entryOf,
  foundNetwork,
  idOf,
  keyOf,
  makeAnchor,
  makeArtifact,
  makeRelease,
  makeTrust,
  person,
  signRelease,
  testNowMs,
  wire
} from '../support/core/statements.ts'
import { dialAsRogue, hello, rejects, type Rogue } from '../support/net/rogue-peer.ts'
import { makeNetwork, makeNode } from '../support/net/test-network.ts'
import { clientOf, cosigner, serverOf, type Cosigner } from '../support/publisher/cosigners.ts'
import { waitFor } from '../support/wait.ts'
import { mutateBytes } from './fuzz/mutate.ts'
import { FuzzRandom } from './fuzz/random.ts'
import { noop } from '../../lib/core/base/noop.ts'
import { DrivenClock } from '../support/clocks.ts'

const timers = realClock()
const clock = {
  wallMs: () => testNowMs,
  steadyMs: () => timers.steadyMs(),
  after: timers.after.bind(timers)
}
const { id, first } = foundNetwork()
const network = { ...makeNetwork(), id }
const authority = { trustState: admitAll(emptyTrustState(id), [first]) }
const draft = createDraft(id, { tag: 'release', release: makeRelease(id, { label: 'embargoed' }) })
const request = requestFor(draft)
const [author, signer, enroller, stranger] = [
  await cosigner(1, clock),
  await cosigner(2, clock),
  await cosigner(4, clock),
  await cosigner(9, clock)
]

function queryOf({ delegate, random }: Cosigner, fields: Partial<SigningQuery> = {}): SigningQuery {
  const session = boxPairOf(person(99)).key
  const query = {
    id: random.fill(alloc(16)),
    issuedMs: testNowMs,
    from: delegate.delegation,
    session,
    call: null,
    ...fields
  }
  return { ...query, signature: sign(queryInput(id, query), delegate.pair) }
}

function heard({ frames }: Rogue, wanted: number): readonly Bytes[] {
  return frames.filter(({ number }) => number === wanted).map(({ bytes }) => bytes)
}

async function codeOf(action: () => Promise<unknown>): Promise<string | null> {
  const result = await attempt(action)
  return isOtaError(result) ? result.code : null
}

test('a request crosses two relays, and peers beside its path see only searches', async (t) => {
  const node = (...peers: string[]) => makeNode(t, network, { knows: [wire(first)], peers })
  const near = await node()
  const address = near.gossip.address()!
  const far = await node(address)
  const [asking, signing] = [await node(address), await node(far.gossip.address()!)]
  const dial = (features: number) =>
    dialAsRogue(t, network, { address, greeting: encodeHello({ ...hello, features }) })
  const [listener, older] = [await dial(HELLO_FEATURE.signing), await dial(HELLO_FEATURE.remote)]
  const peersOf = ({ gossip }: typeof near) => gossip.peers().filter(({ ready }) => ready).length
  await waitFor(
    'all peers',
    () => peersOf(near) === 4 && peersOf(far) === 2 && peersOf(signing) === 1
  )
  const large = new FuzzRandom('part', 1).bytes(600_000)
  const server = serverOf(author, request, { authority, readPart: () => Promise.resolve(large) })
  const exchange = asking.gossip.remote.signing
  const traffic: Bytes[] = []
  exchange.serve((query) => {
    traffic.push(signingQueryFrame.encode(query))
    void server
      .answer(query)
      .then(
        (reply) =>
          reply && traffic.push(signingReplyFrame.encode(reply)) && exchange.reply(query, reply)
      )
  })
  const client = clientOf(signer, {
    authority,
    send: (query, receive) => signing.gossip.remote.signing.send(query, receive)
  })
  const offer = (query: SigningQuery) =>
    listener.channel.send(FRAME.signingQuery, signingQueryFrame.encode(query))
  offer(queryOf(stranger))
  offer(queryOf(enroller))
  client.search()
  await waitFor(
    'the search',
    () => client.searchResults.length > 0 && heard(listener, FRAME.signingQuery).length > 0
  )
  const search = signingQueryFrame.decode(heard(listener, FRAME.signingQuery)[0]!)
  offer(search)
  offer(queryOf(stranger, { id: search.id }))
  const searchResult = client.searchResults[0]!
  t.ok(equal((await client.read(searchResult, 'manifest', idOf(1)))!, large))
  const stored = await client.submit(searchResult, [
    { statement: draft.id, entry: entryOf(draft.statement, 2) }
  ])
  t.is(stored.draft.statement.entries.length, 1)

  offer({ ...search, id: alloc(16) })
  offer(queryOf(stranger, { from: { ...stranger.delegate.delegation, signer: keyOf(2) } }))
  listener.channel.send(FRAME.signingReply, alloc(40_000).fill(0xfd))
  await waitFor(
    'two forgeries and an oversized reply to be rejected',
    () => rejects(near.events) === 3
  )
  t.is(heard(listener, FRAME.signingReply).length, 0)
  t.ok(
    heard(listener, FRAME.signingQuery).every(
      (bytes) => signingQueryFrame.decode(bytes).call === null
    )
  )
  t.is(
    heard(older, FRAME.signingQuery).length,
    0,
    'an older peer gets no frame that it does not know'
  )
  const relayed = traffic.map((bytes) => toHex(bytes)).join()
  for (const secret of [draft.id, fromText('embargoed'), large.subarray(0, 16)])
    t.absent(relayed.includes(toHex(secret)))
  t.is(
    near.authority.trustState.held.size + far.authority.trustState.held.size,
    2,
    'relays hold only the trust'
  )
})

test('an author ignores a repeated or old search, and every query once it has withdrawn', async (t) => {
  const skewed: string[] = []
  const server = serverOf(author, request, { authority, onSkew: ({ label }) => skewed.push(label) })
  const search = queryOf(signer)
  t.ok(await server.answer(search))
  t.is(await server.answer(search), null)
  t.ok(await server.answer(queryOf(signer, { issuedMs: testNowMs + 4 * MINUTE })))
  t.is(await server.answer(queryOf(signer, { issuedMs: testNowMs - 6 * MINUTE })), null)
  t.alike(skewed, ['p2'])
  t.is(
    await server.answer(queryOf(signer, { session: alloc(32) })),
    null,
    'anyone could decrypt for this key'
  )
  await server.close()
  t.is(await server.answer(queryOf(signer)), null)
})

test('malformed content in valid envelopes adds no signature and changes no statement', async (t) => {
  const server = serverOf(author, request, { authority })
  const { session, id: search } = (await server.answer(queryOf(signer)))!
  const entry = entryOf(first, 2)
  const call = encodeCall({
    answers: [{ statement: draft.id, entry }],
    read: { part: 'offer', digest: id, offset: 0 }
  })
  let [offer, size] = [encodeOpenRequest(request), 0]
  const client = clientOf(signer, {
    authority,
    send(query, receive) {
      const sealed = seal(
        encodeChunk({ size: size || offer.byteLength, bytes: offer.subarray(0, 32_768) }),
        query.session
      )
      const reply = {
        id: query.id,
        asker: query.from.delegate,
        from: author.delegate.delegation,
        session,
        sealed
      }
      receive({ ...reply, signature: sign(replyInput(id, reply), author.delegate.pair) })
    }
  })
  const member = { key: keyOf(1), label: 'p1', draw: null, organisation: null }
  const fetch = () =>
    client.fetch({
      statement: draft.id,
      offer: hash([offer]),
      author: member,
      path: { search, author: session }
    })
  t.is(await codeOf(fetch), null)
  let changed = 0
  for (let run = 0; run < 300; run++) {
    const random = new FuzzRandom(process.env['TEST_SEED'] ?? '1', run)
    const sealed = seal(mutateBytes(call, random).subarray(0, 34_000), session)
    await server.answer(queryOf(signer, { call: { search, author: session, sealed } }))
    offer = mutateBytes(encodeOpenRequest(request), random)
    const read = await attempt(fetch)
    if (!isOtaError(read) && !equal(read.draft.statement.canonical, draft.statement.canonical))
      changed++
  }
  t.is(changed, 0)
  t.is(server.request, request)
  size = 3_000_000
  t.is(await codeOf(fetch), 'OVER_LIMIT')
})

const listOf = (bytes: Bytes) =>
  encodeManifest(
    {
      entries: [
        {
          tag: 'file',
          path: 'ota.json',
          exec: false,
          size: bytes.byteLength,
          hash: hash([bytes])
        }
      ]
    },
    'linux-x64'
  )

test('a signer refuses a file list or settings that differ from the digest', async (t) => {
  const [real, harmless] = [fromText('{"start":["evil"]}'), fromText('{"start":["good"]}')]
  const artifact = { ...makeArtifact(), treeDigest: treeDigest(listOf(real)) }
  const check = (parts: Record<string, Bytes>) =>
    codeOf(() =>
      requireReviewable(
        withFetchedParts(signer, (part) => Promise.resolve(parts[part] ?? null)),
        artifact
      )
    )
  t.is(await check({ manifest: listOf(real), ota: real }), null)
  t.is(await check({ manifest: listOf(real), ota: harmless }), 'HASH_MISMATCH')
  t.is(await check({ manifest: listOf(harmless), ota: harmless }), 'HASH_MISMATCH')
  t.is(await check({ manifest: listOf(real) }), 'HASH_MISMATCH')
  t.is(await check({}), 'HASH_MISMATCH')

  const published = signRelease(id, makeRelease(id, { artifacts: [artifact] }))
  const [last] = admitAll(authority.trustState, [published]).releases
  const compares = (ota: Bytes) =>
    isComparable(
      withFetchedParts(signer, (part) => Promise.resolve(part === 'ota' ? ota : listOf(real))),
      last!,
      [makeArtifact(2)]
    )
  t.alike(
    [await compares(real), await compares(harmless)],
    [true, false],
    'as for the previous release'
  )
})

test('an author serves no other tree that it has packed', async (t) => {
  const digests = [makeArtifact().treeDigest, idOf(5)]
  await author.disk.makeFolder(author.paths.packs, 0o700)
  for (const digest of digests)
    await author.disk.writeDurable(`${author.paths.packs}/${toZ32(digest)}.manifest`, digest)
  const read = servedParts({ publisher: author, authority }, draft)
  t.ok(await read('manifest', digests[0]!))
  t.is(await read('manifest', digests[1]!), null)
})

test('a short id stays with the request that was first shown under it', async (t) => {
  t.ok(await pinShortId(signer, draft))
  t.absent(
    await pinShortId(signer, { ...draft, id: draft.id.map((byte, at) => (at < 5 ? byte : 0)) })
  )
  t.ok(await pinShortId(signer, draft))
})

const audience = (members: number[]) => {
  const trust = makeTrust({ version: 2, roles: { root: { members, threshold: 2 } } })
  const seeing = audienceOf(
    authority.trustState,
    requestFor(createDraft(id, { tag: 'trust', trust }))
  )
  return [...new Set(seeing.map(({ label }) => label))].toSorted().join()
}

test('a dropped key sees a new trust only if the old quorum needs it', (t) => {
  t.is(audience([1, 2, 5]), 'p1,p2,p5')
  t.is(audience([1, 5, 6]), 'p1,p2,p3,p5,p6')
})

test('a wrong draw value neither completes a request nor displaces the right one', (t) => {
  const anchor = makeAnchor(3)
  const drawn = foundNetwork({ roles: { draw: { members: [3] } }, anchors: [anchor] })
  const trustState = admitAll(emptyTrustState(drawn.id), [drawn.first])
  const release = makeRelease(drawn.id, { drawSigners: [keyOf(3)], drawNumber: 0 })
  const asked = createDraft(drawn.id, { tag: 'release', release })
  const [right, wrong] = [
    drawEntry(asked.statement, 3, anchor, 0),
    drawEntry(asked.statement, 3, anchor, 1)
  ]
  const completes = (...entries: (typeof right)[]): boolean => {
    const answers = [entryOf(asked.statement, 1), ...entries].map((entry) => ({
      statement: asked.id,
      entry
    }))
    return progressOf(trustState, withAnswers(trustState, requestFor(asked), answers)).isComplete
  }
  t.absent(completes(wrong, entryOf(asked.statement, 2), entryOf(asked.statement, 3)))
  t.ok(completes(wrong, right, wrong))
})

test('an author that stalls delays the requests of others by five seconds at most', async (t) => {
  const driven = new DrivenClock()
  const other = requestFor(createDraft(id, { tag: 'release', release: makeRelease(id) }))
  const honest = serverOf(await cosigner(1, driven), request, { authority })
  const stalling = serverOf(await cosigner(3, driven), other, { authority })
  const publisher = await cosigner(2, driven)
  const client = clientOf(publisher, {
    authority,
    send(query, receive) {
      for (const server of query.call === null ? [stalling, honest] : [honest])
        void server.answer(query).then((reply) => reply && receive(reply))
    }
  })
  const warnings: string[] = []
  const out = { progress: noop, detail: noop, warn: (text: string) => void warnings.push(text) }
  const { signal } = new AbortController()
  const finding = collectRequests({ out, signal }, { publisher, authority }, [client], 'release')
  await driven.drive(5_000)
  t.alike(
    (await Promise.race([finding, Promise.resolve([])])).map(
      ({ searchResult }) => searchResult.author.label
    ),
    ['p1']
  )
  t.alike(warnings, ['ignored a request from p3: its author is slow to send it'])
})

test("strangers' searches leave a relay's room for those of signers", async (t) => {
  const relay = await makeNode(t, network, { knows: [wire(first)], timers: new DrivenClock() })
  const greeting = encodeHello({ ...hello, features: HELLO_FEATURE.signing })
  const admitted: SigningQuery[] = []
  relay.gossip.remote.signing.serve((query) => admitted.push(query))
  for (const [home, count] of [
    [stranger, 150],
    [enroller, 150],
    [signer, 1]
  ] as const) {
    const { channel } = await dialAsRogue(t, network, {
      address: relay.gossip.address()!,
      greeting
    })
    const { framesIn } = relay.gossip.traffic
    channel.batch(() => {
      for (let n = 0; n < count; n++)
        channel.send(FRAME.signingQuery, signingQueryFrame.encode(queryOf(home)))
    })
    await waitFor('the searches', () => relay.gossip.traffic.framesIn >= framesIn + count)
  }
  t.is(admitted.length, 33)
  t.ok(equal(admitted[32]!.from.signer, keyOf(2)))
})
