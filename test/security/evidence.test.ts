// First installs, draw grinding, disjoint quorums and invite abuse.
import test from 'brittle'
import { alloc, concat, toHex, type Bytes } from '../../lib/core/base/bytes.ts'
import { DAY, SECOND } from '../../lib/core/base/units.ts'
import { drawPosition } from '../../lib/core/evidence/draws.ts'
import { pathsInHome, type PublisherContext } from '../../lib/publisher/context.ts'
import { journalSignature, signingSlots } from '../../lib/publisher/keys/signing-journal.ts'
import {
  decodeMembership,
  encodeCertificate,
  encodeInvite
} from '../../lib/core/records/authority/membership.ts'
import type { Release } from '../../lib/core/records/authority/release.ts'
import type { Body, Statement } from '../../lib/core/records/authority/statement.ts'
import { readPolicyFile } from '../../lib/core/rollout/plan/read-policy-file.ts'
import { expectedDuration } from '../../lib/core/rollout/plan/duration.ts'
import { releaseSeed } from '../../lib/core/trust/state/release-draw.ts'
import { conflictingReleases } from '../../lib/core/trust/state/release-order.ts'
import { buildAnchor, proofAt, deriveSeed } from '../../lib/core/trust/draw.ts'
import { sign } from '../../lib/core/trust/keys.ts'
import { verifyMembership } from '../../lib/core/trust/membership.ts'
import { SlotRegistry } from '../../lib/core/trust/slot-registry.ts'
import { SimulatedFleet } from '../support/core/rollout/simulated-fleet.ts'
import { nodeOf, verdictText } from '../support/core/authority.ts'
import { MemoryDisk } from '../support/core/memory-disk.ts'
import {
  drawEntry,
  foundNetwork,
  headUnder,
  idOf,
  idOfStatement,
  keyOf,
  makeAnchor,
  makeMembership,
  makeRelease,
  makeTrust,
  nodePair,
  person,
  signed,
  signRelease,
  signTrust,
  testNowMs,
  unsigned
} from '../support/core/statements.ts'

const network = foundNetwork()

test('S46 a new node installs the newest completed release, or else the first release', (t) => {
  const { policy } = readPolicyFile({ plan: 'small' }, { nodes: 3 })
  const fleet = new SimulatedFleet({ nodes: 3 })
  const first = fleet.release(1, policy)
  const taken = (): Bytes | null | undefined => {
    const fresh = fleet.addNode()
    const { act } = fleet.step(fresh)
    fresh.off = true
    return act.tag === 'fetch' ? act.release : null
  }
  t.alike(taken(), first, 'the first release of a network has no rollout to wait for')
  fleet.installed(first)
  for (const node of fleet.nodes) node.off = node.index > 2
  fleet.run(5 * SECOND)
  const second = fleet.release(2, policy)
  fleet.run(5 * SECOND)
  t.alike(taken(), first, 'a new node skips a release that is still rolling out')
  fleet.run(5 * DAY)
  t.is(fleet.running(second), 3)
  t.alike(taken(), second, 'the release is eligible after completion')
})

test('S46 without verdicts a release completes a week after its minimum duration', (t) => {
  const { policy } = readPolicyFile({ plan: 'short' }, { nodes: 400 })
  const fleet = new SimulatedFleet({ nodes: 1, open: true })
  const first = fleet.release(1, policy)
  fleet.nowMs += 30 * DAY
  const second = fleet.release(2, policy)
  const issuedMs = fleet.nowMs
  const takenAt = (nowMs: number): Bytes | null => {
    fleet.nowMs = nowMs
    const { act } = fleet.step(fleet.addNode())
    return act.tag === 'fetch' ? act.release : null
  }
  const oldMs = issuedMs + expectedDuration(policy).withoutTrafficMs + 7 * DAY
  t.alike(takenAt(oldMs - 1), first)
  t.alike(takenAt(oldMs), second)
  fleet.control(second, { action: 'abort' })
  t.alike(takenAt(oldMs + DAY), first, 'an abort overrides age')
})

const anchors = [makeAnchor(5), makeAnchor(6)]
const roles = {
  release: { members: [1, 2, 3, 4], threshold: 2 },
  draw: { members: [5, 6] }
}
const drawn = foundNetwork({ roles, anchors })
const drawSigners = [keyOf(5), keyOf(6)].toSorted((a, b) => (toHex(a) < toHex(b) ? -1 : 1))

function drawnRelease(drawNumber: number, fields: Partial<Release> = {}): Statement {
  const body = makeRelease(drawn.id, { drawSigners, drawNumber, ...fields })
  return unsigned(drawn.id, { tag: 'release', release: body })
}

function withValues(bare: Statement, drawNumber: number, which = [5, 6]): Statement {
  const entries = which.map((n) => drawEntry(bare, n, anchors[n - 5]!, drawNumber))
  return { ...bare, entries }
}

/** χ² of the positions over `cells` equal buckets. */
function chiSquared(places: readonly bigint[], cells: number): number {
  const counts = Array.from({ length: cells }, () => 0)
  for (const place of places) counts[Number((place * BigInt(cells)) >> 64n)]! += 1
  const expected = places.length / cells
  return counts.reduce((sum, n) => sum + (n - expected) ** 2 / expected, 0)
}

test('S59 drawn positions are uniform over nodes and over release edits', (t) => {
  const values = anchors.map((anchor) => proofAt(anchor, 7).subarray(0, 32))
  const seed = deriveSeed(idOf(1), values)
  const bytes = alloc(4)
  const keyAt = (i: number): Bytes => {
    new DataView(bytes.buffer, bytes.byteOffset).setUint32(0, i, true)
    return bytes
  }
  const nodes = Array.from({ length: 100_000 }, (_, i) => drawPosition(seed, keyAt(i)))
  const chi = chiSquared(nodes, 100)
  // Critical value for p = 0.001 with 99 degrees of freedom.
  t.ok(chi < 148.3, `χ² ${chi.toFixed(1)} of nodes`)
  // Positions of one node as an author edits the release without knowing the draw values.
  const victim = nodePair(1).key
  const edits = Array.from({ length: 100_000 }, (_, i) => {
    return drawPosition(deriveSeed(concat([keyAt(i), alloc(28)]), values), victim)
  })
  const steered = chiSquared(edits, 100)
  t.ok(steered < 148.3, `χ² ${steered.toFixed(1)} of edits`)
})

/** Id of the release as it is after the `n`-th edit of its notes. */
function idOfEdit(n: number): Bytes {
  return idOfStatement(signRelease(network.id, makeRelease(network.id, { notes: `${n}` }), []))
}

test('S59 editing a release can steer the order only without draw signers', (t) => {
  const victim = nodePair(1).key
  const isEarly = (seed: Bytes): boolean => drawPosition(seed, victim) >> 32n < 0xffff_ffffn / 20n
  let edits = 0
  while (!isEarly(deriveSeed(idOfEdit(edits), []))) edits++
  t.ok(edits < 200, `${edits} edits put one node among the first twentieth`)
  // With one hidden draw value the same search does no better than chance.
  const hidden = proofAt(anchors[0]!, 7).subarray(0, 32)
  let [found, early] = [0, 0]
  for (let n = 0; n < 2_000; n++) {
    if (!isEarly(deriveSeed(idOfEdit(n), []))) continue
    found++
    if (isEarly(deriveSeed(idOfEdit(n), [hidden]))) early++
  }
  t.ok(found > 50 && early < found / 4, `${early} of ${found} stay early once the value is known`)
})

test('S95 equivocation by two disjoint quorums is detected', async (t) => {
  const split = foundNetwork({ roles: { release: { members: [1, 2, 3, 4], threshold: 2 } } })
  const one = signRelease(split.id, makeRelease(split.id), [1, 2])
  const other = signRelease(split.id, makeRelease(split.id, { notes: 'other' }), [3, 4])
  const node = await nodeOf(split)
  t.is(verdictText(await node.take(one)), 'admitted', 'nodes accept such a trust')
  t.is(verdictText(await node.take(other)), 'admitted EQUIVOCATION')
  for (const known of node.authority.trustState.releases) {
    t.is(conflictingReleases(node.authority.trustState, known).length, 1)
  }
})

const release = (fields: Partial<Release>): Body => {
  return { tag: 'release', release: makeRelease(network.id, fields) }
}
const trust = (version: number): Body => ({ tag: 'trust', trust: makeTrust({ version }) })

test('S98 a signer never reuses a release number, trust version or draw number', async (t) => {
  const clock = { wallMs: () => testNowMs, steadyMs: () => 0, after: () => () => {} }
  const random = { next: () => 0, fill: (bytes: Bytes) => bytes }
  const disk = new MemoryDisk()
  const context: PublisherContext = { disk, clock, random, paths: pathsInHome('/desk') }
  const ask = async (n: number, body: Body): Promise<string> => {
    try {
      await journalSignature(context, 'a', { id: idOf(n), slots: signingSlots(network.id, body) })
      return 'signed'
    } catch (error) {
      return (error as { readonly code: string }).code
    }
  }
  t.is(await ask(1, release({})), 'signed')
  t.is(await ask(1, release({})), 'signed', 'the same again')
  t.is(await ask(2, release({ notes: 'other' })), 'EQUIVOCATION', 'one (channel, epoch, seq)')
  t.is(await ask(3, release({ channel: 'beta' })), 'signed', 'a different channel')
  t.is(await ask(4, release({ epoch: 2 })), 'signed', 'a different epoch')
  t.is(await ask(5, trust(2)), 'signed')
  t.is(await ask(6, trust(2)), 'EQUIVOCATION', 'a corrected draft of one version')
  t.is(await ask(6, trust(3)), 'signed', 'uses the next number')
  t.is(await ask(7, release({ seq: 2, drawSigners, drawNumber: 7 })), 'signed')
  t.is(
    await ask(8, release({ seq: 3, drawSigners, drawNumber: 7 })),
    'EQUIVOCATION',
    'one draw number'
  )
  t.is(await ask(8, release({ seq: 3, drawSigners, drawNumber: 8 })), 'signed')
})

test('S100 the seed does not depend on the set of signers', async (t) => {
  const quorums = [[1, 2], [3, 4], [1, 4], [2, 3], [1, 2, 3, 4]] // prettier-ignore
  const seeds = new Set<string>()
  for (const signers of quorums) {
    const node = await nodeOf(drawn)
    t.is(verdictText(await node.take(signed(withValues(drawnRelease(7), 7), signers))), 'admitted')
    seeds.add(toHex(releaseSeed(node.authority.trustState.releases[0]!)))
  }
  t.is(seeds.size, 1, 'independent of the choice of signers')
  const node = await nodeOf(drawn)
  const second = drawnRelease(8, { seq: 2 })
  await node.take(
    signed(withValues(drawnRelease(7), 7), [1, 2]),
    signed(withValues(second, 8), [1, 2])
  )
  const [b, a] = node.authority.trustState.releases.map((known) => toHex(releaseSeed(known)))
  t.unlike(a, b, 'concurrent releases have independent draws')
})

test('S100 draw values are invalid after the anchor rotates', async (t) => {
  const fresh = [buildAnchor(keyOf(5), idOf(71)), buildAnchor(keyOf(6), idOf(72))]
  const second = signTrust(drawn.id, makeTrust({ version: 2, roles, anchors: fresh }), [1, 2])
  const node = await nodeOf(drawn)
  await node.take(second)
  const head = headUnder(2, idOfStatement(second))
  const bare = drawnRelease(7, { head })
  t.is(
    verdictText(await node.take(signed(withValues(bare, 7), [1, 2]))),
    'pending DRAW_INVALID',
    'a path that does not hash to the root'
  )
  const values = [5, 6].map((n, i) => drawEntry(bare, n, fresh[i]!, 7))
  t.is(verdictText(await node.take({ ...bare, entries: values })), 'admitted')
})

test('S101 an absent draw signer blocks only releases that name that draw signer', async (t) => {
  const node = await nodeOf(drawn)
  const bare = drawnRelease(7)
  const verdict = await node.take(signed(withValues(bare, 7, [5]), [1, 2, 3, 4]))
  t.is(verdictText(verdict), 'pending DRAW_INCOMPLETE')
  if (verdict.tag === 'pending') t.alike([verdict.have, verdict.need], [1, 2])
  t.is(node.authority.trustState.releases.length, 0)
  const next = drawnRelease(8, { seq: 2, drawSigners: [keyOf(5)] })
  t.is(
    verdictText(await node.take(signed(withValues(next, 8, [5]), [1, 2]))),
    'admitted',
    'without that draw signer'
  )
})

test('S101 the order decides which of two keeps a draw number, also across channels', async (t) => {
  const low = signed(withValues(drawnRelease(7, { seq: 3, channel: 'beta' }), 7), [1, 2])
  const high = signed(withValues(drawnRelease(7, { seq: 4 }), 7), [3, 4])
  for (const order of [
    [low, high],
    [high, low]
  ]) {
    // prettier-ignore
    const node = await nodeOf(drawn)
    await node.take(...order)
    const { releases, held } = node.authority.trustState
    t.alike(
      releases.map(({ id }) => toHex(id)),
      [toHex(idOfStatement(low))]
    )
    const standing = held.get(toHex(idOfStatement(high)))?.status
    t.is(standing?.tag === 'kept' && standing.code, 'DRAW_REUSED')
  }
})

test('S103 flooding the slots of a stolen invite affects only that invite', async (t) => {
  const { trustState } = (await nodeOf(network)).authority
  const slots = new SlotRegistry(trustState)
  const at = (invite: number, slot: number, node: number) =>
    slots.addMembership(makeMembership({ network: network.id, invite, slot, node }), testNowMs)
  for (let slot = 0; slot < 20; slot++) t.is(at(1, slot, slot).tag, 'added')
  t.is(at(2, 0, 9_000).tag, 'added')
  const tags = new Map<string, number>()
  for (let n = 0; n < 1_000; n++) {
    const { tag } = at(1, n % 20, 1_000 + n)
    tags.set(tag, (tags.get(tag) ?? 0) + 1)
  }
  t.alike([...tags], [['clash', 1_000]])
  t.alike(
    slots.members().map(({ certificate }) => toHex(certificate.node)),
    [toHex(nodePair(9_000).key)],
    'a node from another invite keeps its position'
  )
  t.is(slots.clashes().length, 20)
  t.ok(
    slots.clashes().every((proof) => proof.length === 2),
    'two certificates are the proof'
  )
})

test('S103 rejects an out-of-range slot, expired invite or wrong enroller', async (t) => {
  const { trustState } = (await nodeOf(network)).authority
  const read = (invite: object, certificate: object): string => {
    const pair = nodePair(1_000_001)
    const whole = makeMembership({ network: network.id, slot: 0, node: 4 })
    const first = encodeInvite({ ...whole.invite, slots: 3, ...invite })
    const second = encodeCertificate({ ...whole.certificate, ...certificate })
    const parts = [first, sign(first, person(4)), second, sign(second, pair)]
    try {
      const verified = verifyMembership(trustState, decodeMembership(concat(parts)), testNowMs)
      return verified.tag === 'member' ? 'member' : verified.code
    } catch (error) {
      return (error as { readonly code: string }).code
    }
  }
  t.is(read({}, { slot: 2 }), 'member')
  t.is(read({}, { slot: 3 }), 'NOT_CANONICAL', 'slots count from 0')
  const issuedMs = testNowMs - DAY
  t.is(read({ notAfterMs: issuedMs }, { issuedMs }), 'member')
  t.is(read({ notAfterMs: issuedMs - 1 }, { issuedMs }), 'NOT_CANONICAL', 'the invite had expired')
  t.is(read({}, { issuedMs: testNowMs + 6 * 60_000 }), 'CLOCK_SKEW', 'dated in the future')
  t.is(read({ enrol: keyOf(5) }, {}), 'NOT_ELIGIBLE', 'not an enrol key')
})
