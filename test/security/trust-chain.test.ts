/** Attacks on the trust chain: rotation, forks, epochs and checkpoints. */
import test from 'brittle'
import { copy, equal, toHex, type Bytes } from '../../lib/core/base/bytes.ts'
import { isOtaError } from '../../lib/core/base/errors.ts'
import { encodeBody } from '../../lib/core/records/authority/statement-body.ts'
import { encodeControl } from '../../lib/core/records/authority/control.ts'
import { encodeRelease } from '../../lib/core/records/authority/release.ts'
import { encodeCanonical, type Statement } from '../../lib/core/records/authority/statement.ts'
import type { Trust } from '../../lib/core/records/authority/trust.ts'
import { isTrustExpired, isBelowCheckpoint } from '../../lib/core/trust/state/derive-state.ts'
import { toZ32 } from '../../lib/core/trust/z32.ts'
import { bareNode, nodeOf, verdictText, type TestNode } from '../support/core/authority.ts'
import {
  entryOf,
  foundNetwork,
  headUnder,
  idOfStatement,
  makeControl,
  makeRelease,
  makeTrust,
  signed,
  signRelease,
  signTrust,
  testNowMs,
  wire,
  type TrustSpec
} from '../support/core/statements.ts'

// By default the root and release roles need two of signers 1 to 3.
const network = foundNetwork()

function trustOf(version: number, signers: readonly number[], spec: TrustSpec = {}): Trust {
  const roles = {
    root: { members: signers, threshold: 2 },
    release: { members: signers, threshold: 2 },
    brake: { members: signers, threshold: 1 }
  }
  return makeTrust({ version, ...spec, roles: { ...roles, ...spec.roles } })
}

function versionOf({ authority }: TestNode): number {
  return authority.trustState.trust?.body.version ?? 0
}

test('S14 a trust signed by the old or the new roots alone is not followed', async (t) => {
  const next = trustOf(2, [11, 12, 13])
  const node = await nodeOf(network)
  const byOld = await node.take(signTrust(network.id, next, [1, 2]))
  t.is(verdictText(byOld), 'pending THRESHOLD_NOT_MET')
  if ('message' in byOld) t.ok(byOld.message.includes('0 of 2 of its own'), byOld.message)
  t.is(versionOf(node), 1)
  const other = await nodeOf(network)
  const byNew = await other.take(signTrust(network.id, next, [11, 12]))
  t.is(verdictText(byNew), 'refused THRESHOLD_NOT_MET')
  if ('message' in byNew) {
    t.ok(byNew.message.includes('0 of 2 root signatures of trust 1'), byNew.message)
  }
  t.is(versionOf(other), 1)
  t.is(
    verdictText(await node.take(signTrust(network.id, next, [11, 12]))),
    'admitted',
    'both sides'
  )
  t.is(versionOf(node), 2)
})

test('S15 a full key rotation waits for the intermediate trust', async (t) => {
  const second = signTrust(network.id, trustOf(2, [1, 2, 11, 12]), [1, 2])
  const third = signTrust(network.id, trustOf(3, [11, 12, 13]), [11, 12])
  const node = await nodeOf(network)
  t.is(verdictText(await node.take(third)), 'refused TRUST_GAP')
  t.is(versionOf(node), 1)
  t.is(verdictText(await node.take(second)), 'admitted')
  t.is(versionOf(node), 3, 'the deferred third trust is applied')
  const inOrder = await nodeOf(network)
  await inOrder.take(second, third)
  t.is(versionOf(inOrder), 3)
})

test('S16 versions can be skipped only if the old roots signed', async (t) => {
  const node = await nodeOf(network)
  const jump = signTrust(network.id, trustOf(7, [2, 3, 14]), [2, 3])
  t.is(verdictText(await node.take(jump)), 'admitted', 'from 1 to 7 at once')
  t.is(versionOf(node), 7)
  const gap = signTrust(network.id, trustOf(9, [14, 15, 16]), [14, 15])
  t.is(
    verdictText(await node.take(gap)),
    'pending TRUST_GAP',
    'kept because 14 is a current root key'
  )
  t.is(versionOf(node), 7)
  const asked = node.authority.wants([
    { type: 1, id: idOfStatement(gap), a: 9, b: 0, sigs: 2 },
    { type: 1, id: network.id, a: 1, b: 0, sigs: 4 },
    {
      type: 1,
      id: idOfStatement(signTrust(network.id, trustOf(8, [14, 2, 3]), [])),
      a: 8,
      b: 0,
      sigs: 3
    }
  ])
  t.is(asked.length, 1, 'only the missing trust is requested')
  await node.take(signTrust(network.id, trustOf(8, [2, 14, 15]), [2, 14]))
  t.is(versionOf(node), 9)
})

test('S17 a trust fork lasts until a later trust satisfies both branches', async (t) => {
  const left = signTrust(network.id, trustOf(2, [1, 2, 3]), [1, 2])
  const right = signTrust(network.id, trustOf(2, [1, 2, 3], { feeds: [] }), [1, 3])
  const node = await nodeOf(network)
  await node.take(left)
  t.is(verdictText(await node.take(right)), 'kept TRUST_FORK')
  t.alike(idsOf(node.authority.trustState.fork), idsOf([left, right]), 'both are known')
  t.ok(
    equal(node.authority.trustState.trust!.id, idOfStatement(left)),
    'the adopted trust is retained'
  )
  t.ok(node.authority.read(idOfStatement(right)), 'both are gossiped as proof')
  t.ok(node.events.some(({ facts }) => facts['code'] === 'TRUST_FORK'))
  const restarted = await node.restart()
  t.ok(
    equal(restarted.authority.trustState.trust!.id, idOfStatement(left)),
    'unchanged after a restart'
  )
  t.is(restarted.authority.trustState.fork.length, 2)

  const mirrored = await nodeOf(network)
  await mirrored.take(right, left)
  t.ok(equal(mirrored.authority.trustState.trust!.id, idOfStatement(right)))
  const healing = signTrust(network.id, trustOf(3, [1, 2, 3]), [2, 3])
  for (const peer of [node, restarted, mirrored]) {
    t.is(verdictText(await peer.take(healing)), 'admitted')
    t.is(peer.authority.trustState.fork.length, 0)
    t.ok(equal(peer.authority.trustState.trust!.id, idOfStatement(healing)), 'everywhere')
  }

  const late = await bareNode(network)
  await late.take(left, right)
  t.is(versionOf(late), 0)
  await late.take(network.first)
  t.is(late.authority.trustState.fork.length, 2, 'a new node sees both')
  await late.take(healing)
  t.is(versionOf(late), 3)
  t.is(late.authority.trustState.fork.length, 0)
})

test('S17 retired keys cannot fork a node that has a later trust', async (t) => {
  const node = await nodeOf(network)
  await node.take(
    signTrust(network.id, trustOf(2, [3, 11, 12]), [2, 3, 11]),
    signTrust(network.id, trustOf(3, [11, 12, 13]), [11, 12])
  )
  t.is(versionOf(node), 3)
  // All root keys of trust 1 are stolen long after it was replaced.
  for (const version of [2, 3]) {
    const forged = signTrust(network.id, trustOf(version, [1, 2, 3]), [1, 2, 3])
    t.is(verdictText(await node.take(forged)), 'refused THRESHOLD_NOT_MET')
    t.is(versionOf(node), 3)
    t.is(node.authority.trustState.fork.length, 0)
  }
})

test('S18 a lower threshold needs the old, higher number of signatures', async (t) => {
  const strict = foundNetwork({ roles: { root: { members: [1, 2, 3], threshold: 3 } } })
  const node = await nodeOf(strict)
  const roles = { root: { members: [1, 2, 3], threshold: 1 } }
  const lower = makeTrust({ version: 2, roles })
  t.is(verdictText(await node.take(signTrust(strict.id, lower, [1]))), 'pending THRESHOLD_NOT_MET')
  t.is(
    verdictText(await node.take(signTrust(strict.id, lower, [1, 2]))),
    'pending THRESHOLD_NOT_MET'
  )
  t.is(versionOf(node), 1)
  t.is(verdictText(await node.take(signTrust(strict.id, lower, [3]))), 'admitted')
})

test('S20 a long chain is skipped over, or walked in bounded steps', async (t) => {
  const chain: Statement[] = []
  for (let version = 2; version <= 300; version++) {
    chain.push(signTrust(network.id, trustOf(version, [1, 2, 3]), [1, 2]))
  }
  const skipping = await nodeOf(network)
  await skipping.take(chain.at(-1)!)
  t.is(versionOf(skipping), 300)
  const walking = await nodeOf(network)
  await walking.take(...chain.slice(0, 60))
  t.is(versionOf(walking), 61)
  const restarted = await walking.restart()
  t.is(versionOf(restarted), 61)
  t.is(restarted.authority.trustState.trusts.length, 61, 'history is kept')
})

test('S21 S22 only the expiry of the latest trust matters', async (t) => {
  const second = trustOf(2, [1, 2, 3], { expiresMs: testNowMs - 1 })
  const third = trustOf(3, [1, 2, 3])
  const node = await nodeOf(network)
  await node.take(signTrust(network.id, second, [1, 2]))
  t.ok(isTrustExpired(node.authority.trustState, testNowMs))
  const release = signRelease(network.id, makeRelease(network.id))
  t.is(
    verdictText(await node.take(release)),
    'admitted TRUST_EXPIRED',
    'admitted but not installable'
  )
  await node.take(signTrust(network.id, third, [1, 2]))
  t.absent(isTrustExpired(node.authority.trustState, testNowMs))
})

test('S23 a higher epoch outranks any sequence number signed with stolen keys', async (t) => {
  const stolen = signRelease(network.id, makeRelease(network.id, { seq: 2 ** 32 - 1 }))
  const node = await nodeOf(network)
  await node.take(stolen)
  t.is(node.authority.trustState.releases.length, 1)
  await node.take(signTrust(network.id, trustOf(2, [1, 2, 3], { epoch: 2 }), [1, 2]))
  t.is(node.authority.trustState.releases.length, 0, 'earlier epochs are invalidated')
  const next = makeRelease(network.id, { epoch: 2, seq: 5 })
  t.is(verdictText(await node.take(signRelease(network.id, next))), 'admitted')
  t.alike(node.authority.height('stable'), { epoch: 2, seq: 5 })
})

test('S24 numbers above their range are refused at decode', async (t) => {
  const node = await nodeOf(network)
  const good = encodeRelease(makeRelease(network.id, { epoch: 0xfffffff, seq: 7 }))
  const at = Buffer.from(good).indexOf(Buffer.from([0xfe, 0xff, 0xff, 0xff, 0x0f]))
  t.ok(at > 0)
  const huge = [0xff, 0, 0, 0, 0, 0, 0, 0x20, 0]
  const body = Uint8Array.from([...good.subarray(0, at), ...huge, ...good.subarray(at + 5)])
  t.is(
    verdictText(await node.authority.intake(raw(2, body), 'test')),
    'refused NOT_CANONICAL',
    'epoch'
  )
  // `seq` is fixed at four bytes, so a fifth shifts all later fields.
  const shifted = Uint8Array.from([
    ...good.subarray(0, at + 5),
    0,
    0,
    0,
    0,
    1,
    ...good.subarray(at + 9)
  ])
  const verdict = await node.authority.intake(raw(2, shifted), 'test')
  t.is(verdict.tag, 'refused')
  const control = encodeControl(makeControl(network.id, network.id, { resume: 0 }))
  const issued = Uint8Array.from([control[0]!, ...control.subarray(1, 33), ...huge])
  t.is(
    verdictText(await node.authority.intake(raw(3, issued), 'test')),
    'refused NOT_CANONICAL',
    'time'
  )
})

test('S25 rejects the wrong initial trust and fails to start with a corrupt one', async (t) => {
  const other = foundNetwork({ name: 'elsewhere' })
  const node = await bareNode(network)
  t.is(verdictText(await node.take(other.first)), 'refused BOOTSTRAP_MISMATCH', 'from a peer')
  await node.take(network.first)
  const file = `home/statements/trusted/${toZ32(network.id)}`
  const bytes = (await node.disk.read(file))!
  for (const at of [3, 60, 200, bytes.byteLength - 1]) {
    const disk = node.disk.fork()
    const damaged = copy(bytes)
    damaged[at]! ^= 1
    await disk.writeDurable(file, damaged)
    await refusesToStart(t, bareNode(network, { disk }), `byte ${at}`)
  }
  const truncated = node.disk.fork()
  await truncated.writeDurable(file, bytes.subarray(0, 100))
  await refusesToStart(t, bareNode(network, { disk: truncated }), 'truncated')
  await refusesToStart(t, bareNode(other, { disk: node.disk.fork() }), 'another network configured')
  const without = node.disk.fork()
  await without.remove(file)
  const restarted = await bareNode(network, { disk: without })
  t.is(restarted.authority.trustState.trust, null, 'a missing trust is requested from peers')
  t.alike(restarted.authority.wants([{ type: 1, id: network.id, a: 1, b: 0, sigs: 4 }]), [
    network.id
  ])
})

test('S93 rejects trusts that precede or conflict with the checkpoint', async (t) => {
  const second = signTrust(network.id, trustOf(2, [1, 2, 3]), [1, 2])
  const forged = signTrust(network.id, trustOf(2, [1, 2, 3], { feeds: [] }), [1, 2])
  const third = signTrust(network.id, trustOf(3, [1, 2, 3]), [1, 2])
  const checkpoint = { version: 2, id: idOfStatement(second) }
  const node = await bareNode(network, { checkpoint })
  await node.take(network.first)
  t.is(node.authority.trustState.trust, null, 'the first trust alone is below it')
  t.ok(isBelowCheckpoint(node.authority.trustState))
  const ids = [
    { type: 1, id: idOfStatement(third), a: 3, b: 0, sigs: 2 },
    { type: 1, id: idOfStatement(second), a: 2, b: 0, sigs: 2 }
  ]
  t.alike(node.authority.wants(ids), [checkpoint.id], 'requests the checkpoint')
  const early = await node.take(forged)
  t.is(early.tag, 'refused')
  await node.take(second)
  t.is(versionOf(node), 2)
  t.absent(isBelowCheckpoint(node.authority.trustState))
  t.is(verdictText(await node.take(forged)), 'refused BELOW_CHECKPOINT', 'beside it')
  t.is(node.authority.trustState.fork.length, 0)
  await node.take(third)
  t.is(versionOf(node), 3)

  const stored = await nodeOf(network)
  await stored.take(forged)
  await t.exception(
    bareNode(network, { checkpoint, disk: stored.disk.fork() }),
    /stored trust 2 has a different id/
  )
})

test('S93 reaches the checkpoint despite a forged intermediate trust', async (t) => {
  const second = signTrust(network.id, trustOf(2, [2, 3, 11]), [2, 3])
  const third = signTrust(network.id, trustOf(3, [11, 12, 13]), [11, 12, 2])
  const forged = signTrust(network.id, trustOf(2, [1, 3, 50]), [1, 3])
  const checkpoint = { version: 3, id: idOfStatement(third) }
  const node = await bareNode(network, { checkpoint })
  await node.take(network.first, forged, third, second)
  t.is(versionOf(node), 3)
  t.is(node.authority.trustState.fork.length, 0)
})

test('S94 the first trust must be signed by all its keys and have no network id', async (t) => {
  const node = await bareNode(network)
  const bare = { ...network.first, entries: [] }
  t.is(
    verdictText(await node.take(signed(bare, [1, 2, 3]))),
    'refused BAD_TRUST',
    'the enroller is missing'
  )
  const { bytes } = encodeBody({ tag: 'trust', trust: network.trust })
  const canonical = encodeCanonical(network.id, 1, bytes)
  const named = { network: network.id, type: 1, body: bytes, canonical, entries: [] }
  t.is(verdictText(await node.take(signed(named, [1, 2, 3, 4]))), 'refused BAD_TRUST')
  t.is(node.authority.trustState.trust, null)
  t.is(verdictText(await node.take(signed(bare, [4, 3, 2, 1]))), 'admitted', 'in any order')
})

test('S96 a release waits for its trust, and earlier epochs are rejected', async (t) => {
  const second = signTrust(network.id, trustOf(2, [1, 2, 11], { epoch: 2 }), [1, 2])
  const secondId = idOfStatement(second)
  const head = headUnder(2, secondId)
  const ahead = signRelease(network.id, makeRelease(network.id, { head, epoch: 2 }), [1, 11])
  const node = await nodeOf(network)
  t.is(verdictText(await node.take(ahead)), 'pending TRUST_GAP', 'never admitted before')
  const above = makeRelease(network.id, { epoch: 2, seq: 2 })
  t.is(verdictText(await node.take(signRelease(network.id, above))), 'pending WRONG_EPOCH')
  await node.take(second)
  t.is(node.authority.trustState.releases.length, 2, 'both were waiting for it')
  const below = signRelease(network.id, makeRelease(network.id, { seq: 9 }))
  t.is(verdictText(await node.take(below)), 'refused WRONG_EPOCH')
  const lying = makeRelease(network.id, { head: headUnder(3, secondId), epoch: 2, seq: 3 })
  t.is(verdictText(await node.take(signRelease(network.id, lying))), 'refused BAD_TRUST')
})

test('S96 numbering continues across a routine rotation', async (t) => {
  const node = await nodeOf(network)
  const before = signRelease(network.id, makeRelease(network.id, { seq: 58 }))
  const second = signTrust(network.id, trustOf(2, [1, 2, 11]), [1, 2])
  const head = headUnder(2, idOfStatement(second))
  const after = signRelease(network.id, makeRelease(network.id, { head, seq: 59 }), [1, 11])
  await node.take(before, second, after)
  t.alike(
    node.authority.trustState.releases.map(({ body }) => body.seq),
    [59, 58]
  )
})

async function refusesToStart(
  t: { is(a: unknown, b: unknown, message?: string): void; ok(a: unknown, m?: string): void },
  start: Promise<TestNode>,
  label: string
): Promise<void> {
  const error: unknown = await start.then(
    () => null,
    (reason: unknown) => reason
  )
  t.ok(isOtaError(error, 'BOOTSTRAP_MISMATCH'), label)
  if (isOtaError(error)) t.ok(error.hint?.includes('home/statements'), 'the hint names the place')
}

function raw(type: number, body: Bytes): Bytes {
  const canonical = encodeCanonical(network.id, type, body)
  const bare = { network: network.id, type, body, canonical, entries: [] }
  return wire({ ...bare, entries: [entryOf(bare, 1), entryOf(bare, 2)] })
}

function idsOf(items: readonly (Statement | { readonly id: Bytes })[]): readonly string[] {
  return items.map((item) => toHex('id' in item ? item.id : idOfStatement(item))).toSorted()
}
