// Alarms, status and peer search for stale beacons, withheld data, brakes and attestations.
import test, { type TestContext } from 'brittle'
import type { Bytes } from '../../../../lib/core/base/bytes.ts'
import { DAY, HOUR, MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import type { Statement } from '../../../../lib/core/records/authority/statement.ts'
import type { Evidence } from '../../../../lib/core/records/evidence/types.ts'
import { readPolicyFile } from '../../../../lib/core/rollout/plan/read-policy-file.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { attest, beacon, brake } from '../../../support/core/role-evidence.ts'
import {
  foundNetwork,
  idOf,
  idOfStatement,
  makeArtifact,
  makeRelease,
  signRelease,
  testNowMs
} from '../../../support/core/statements.ts'
import { openNode, type NodeHarness } from '../../../support/daemon/node-harness.ts'

const network = foundNetwork({
  membership: 'open',
  roles: { beacon: { members: [21, 22, 23] }, brake: { members: [1] } }
})
const built = foundNetwork({ membership: 'open', roles: { build: { members: [11, 12] } } })
const { policy } = readPolicyFile({ plan: 'small' }, { nodes: 1 })
const artifacts = [makeArtifact(1)]

function release(id: Bytes, seq: number): Statement {
  return signRelease(id, makeRelease(id, { seq, label: `${seq}.0.0`, policy, artifacts }))
}

const first = release(network.id, 1)
const second = release(network.id, 2)
const nameOf = (statement: Statement): string => toZ32(idOfStatement(statement))

/** A node running the first release that has received a beacon from signer 21. */
async function upgradable(t: TestContext): Promise<NodeHarness> {
  const harness = await openNode(t, network)
  await harness.deliver(network.first, first)
  await harness.node.attach()
  sendBeacon(harness, 21, 1)
  await harness.run(20 * MINUTE)
  t.is(harness.node.runs(), nameOf(first))
  return harness
}

function sendBeacon(harness: NodeHarness, by: number, seq: number, overrides: object = {}): void {
  const { trustState } = harness.authority
  const atMs = Math.floor(harness.clock.wallMs() / SECOND) * SECOND
  sendEvidence(harness, beacon({ network: network.id, trustState, by, seq, atMs, ...overrides }))
}

function sendEvidence(harness: NodeHarness, evidence: Evidence): void {
  harness.pool.offer(evidence.wire, harness.clock.wallMs())
  harness.gossip.changed('evidence')
}

const alarmsOf = (harness: NodeHarness): readonly unknown[] =>
  harness.logged.filter(({ event }) => event === 'alarm').map(({ facts }) => facts['code'])

test('S37 stale and frozen states drive alarm, search and status; a beacon clears both', async (t) => {
  const harness = await upgradable(t)
  t.alike((await harness.node.status()).freshness.state, 'fresh')
  t.absent(harness.gossip.searching)
  await harness.run(50 * MINUTE)
  const stale = await harness.node.status()
  t.alike([stale.freshness.state, stale.worst], ['stale', 'STALE'])
  t.alike(stale.alarms, ['STALE'])
  t.ok(harness.gossip.searching)
  await harness.runIdle(DAY)
  const frozen = await harness.node.status()
  t.alike([frozen.freshness.state, frozen.worst], ['frozen', 'FROZEN'])
  t.ok((frozen.freshness.ageMs ?? 0) >= DAY)
  t.alike(alarmsOf(harness), ['STALE', 'FROZEN'], 'each is raised once')
  t.is(harness.node.runs(), nameOf(first), 'the app keeps running')
  sendBeacon(harness, 22, 1)
  await harness.run(MINUTE)
  const fresh = await harness.node.status()
  t.alike([fresh.freshness.state, fresh.alarms, fresh.worst], ['fresh', [], null])
  t.absent(harness.gossip.searching)
  t.alike(harness.logged.findLast(({ event }) => event === 'over')?.facts, { code: 'FROZEN' })
})

test('S37 a frozen node starts no upgrade but finishes one in progress', async (t) => {
  const harness = await upgradable(t)
  await harness.runIdle(DAY)
  await harness.deliver(second)
  await harness.run(2 * HOUR)
  t.is(harness.node.runs(), nameOf(first))
  t.is(
    (await harness.node.why(null)).sentence.startsWith('waiting: frozen: no beacon for 1 d'),
    true
  )
  sendBeacon(harness, 21, 9)
  const isOnTrial = () => harness.deployer.state.op?.state === 'trial'
  for (let i = 0; i < 50 && !isOnTrial(); i++) {
    if (i % 20 === 0) sendBeacon(harness, 21, 10 + i)
    await harness.run(2 * MINUTE)
  }
  t.ok(isOnTrial(), 'resumes with the next beacon')
  await harness.run(HOUR)
  await harness.runIdle(2 * DAY)
  t.is((await harness.node.status()).freshness.state, 'frozen')
  t.is(harness.node.runs(), nameOf(second))
  t.is(harness.deployer.state.op, null, 'the trial committed while frozen')
})

test('S40 a majority beacon claim blocks upgrades; a minority causes one search', async (t) => {
  const harness = await upgradable(t)
  const other = { digest: idOf(7) }
  sendBeacon(harness, 22, 1)
  sendBeacon(harness, 23, 2, other)
  await harness.run(2 * MINUTE)
  t.ok(harness.gossip.searching, 'a minority starts a search')
  const one = await harness.node.status()
  t.alike([one.freshness.claim?.code, one.freshness.claim?.majority], ['WITHHELD', false])
  t.alike([one.worst, one.alarms], [null, []])
  await harness.run(29 * MINUTE)
  t.absent(harness.gossip.searching, 'once')
  sendBeacon(harness, 23, 3, other)
  sendBeacon(harness, 22, 3, other)
  await harness.run(2 * MINUTE)
  const majority = await harness.node.status()
  t.alike([majority.freshness.claim?.majority, majority.worst], [true, 'WITHHELD'])
  t.alike(majority.freshness.claim?.by, ['p22', 'p23'])
  t.alike(alarmsOf(harness), ['WITHHELD'], 'raised after two in a row')
  t.ok(harness.gossip.searching)
  await harness.deliver(second)
  await harness.run(20 * MINUTE)
  t.is((await harness.node.why(null)).conditions[0]?.code, 'WITHHELD')
  t.is(harness.node.runs(), nameOf(first))
})

test('S104 a brake from a feed takes effect, is gossiped and survives a restart', async (t) => {
  const harness = await upgradable(t)
  await harness.deliver(second)
  const evidence = brake({
    network: network.id,
    release: idOfStatement(second),
    by: 1,
    atMs: Math.floor(harness.clock.wallMs() / SECOND) * SECOND
  })
  const block = harness.store.blockListener!
  t.is(await block(idOf(9), 0, evidence.wire), true)
  t.is(await block(idOf(9), 1, evidence.wire), true, 'a duplicate is valid too')
  t.is(await block(idOf(9), 2, evidence.wire.subarray(0, 50)), false)
  t.ok(harness.gossip.published.some((bytes) => toText(bytes) === toText(evidence.wire)))
  for (let i = 0; i < 40; i++) {
    sendBeacon(harness, 21, 20 + i)
    await harness.run(5 * MINUTE)
  }
  const status = await harness.node.status()
  t.is(status.worst, 'PAUSED')
  t.is((await harness.node.why(null)).first, 'brake')
  t.is(harness.node.runs(), nameOf(first))
  await harness.close()
  const again = await openNode(t, network, { before: harness })
  t.ok(again.pool.brakes(toHexOf(second), again.clock.wallMs()).live.length === 1)
})

test('S55 a conflicting attestation raises an alarm and blocks the release', async (t) => {
  const harness = await openNode(t, built)
  const one = release(built.id, 1)
  await harness.deliver(built.first, one)
  await harness.node.attach()
  const base = { network: built.id, release: idOfStatement(one), atMs: harness.clock.wallMs() }
  await harness.run(MINUTE)
  t.is((await harness.node.why(null)).first, 'attestations')
  sendEvidence(harness, attest({ ...base, by: 11, treeDigest: artifacts[0]!.treeDigest }))
  sendEvidence(harness, attest({ ...base, by: 12, treeDigest: idOf(5) }))
  await harness.run(20 * MINUTE)
  t.alike((await harness.node.status()).alarms, ['ATTEST_CONFLICT'])
  t.is(harness.node.runs(), null, 'despite enough attestations')
  const alarm = harness.logged.find(({ event }) => event === 'alarm')
  t.is(alarm?.facts['text'], '1.0.0: p12 of org-12 attests another tree')
})

const toText = (bytes: Bytes): string => bytes.join('.')

function toHexOf(statement: Statement): string {
  return Buffer.from(idOfStatement(statement)).toString('hex')
}

test('a node warns once before the trust expires and once after', async (t) => {
  const expiring = foundNetwork({ expiresMs: testNowMs + 2 * HOUR })
  const harness = await openNode(t, expiring)
  await harness.deliver(expiring.first)
  await harness.node.attach()
  await harness.run(3 * HOUR)
  const warnings = harness.logged.filter(({ event }) => event === 'trust-expiry')
  t.alike(
    warnings.map(({ facts }) => /expires in|expired/.exec(String(facts['text']))?.[0]),
    ['expires in', 'expired']
  )
})

function signed(seq: number, label: string, channel = 'stable'): Statement {
  return signRelease(
    network.id,
    makeRelease(network.id, { seq, label, channel, policy, artifacts })
  )
}

test('the alarm for a shared number ends with a higher number on that channel', async (t) => {
  const harness = await upgradable(t)
  const isRaised = async (...statements: Statement[]): Promise<boolean> => {
    await harness.deliver(...statements)
    await harness.run(SECOND)
    return (await harness.node.status()).alarms.includes('EQUIVOCATION')
  }
  t.ok(await isRaised(signed(2, 'a'), signed(2, 'b')))
  t.ok(await isRaised(signed(7, 'c', 'beta')), 'another channel does not help')
  t.absent(await isRaised(signed(3, 'd')))
  t.ok(await isRaised(signed(3, 'e')), 'a new conflict raises it again')
})
