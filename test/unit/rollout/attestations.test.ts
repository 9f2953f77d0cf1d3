// Tests build attestation requirements and the choice of release for a first install.
import test from 'brittle'
import { toHex, type Bytes } from '../../../lib/base/bytes.ts'
import { DAY, HOUR, MINUTE, SECOND } from '../../../lib/base/units.ts'
import type { Decision } from '../../../lib/rollout/decide/decision.ts'
import { readPolicyFile } from '../../../lib/rollout/plan/read-policy-file.ts'
import { attest } from '../../support/role-evidence.ts'
import { idOf, makeArtifact } from '../../support/statements.ts'
import {
  TestFleet,
  type TestFleetNode,
  type TestFleetOptions
} from '../../support/rollout/test-fleet.ts'

const build = { build: { members: [11, 12, 13], threshold: 2 } }
const artifacts = [makeArtifact(1, 'linux-x64'), makeArtifact(2, 'linux-arm64')]

function policy(overrides: object = {}) {
  return readPolicyFile({ plan: 'small', ...overrides }, { nodes: 3 }).policy
}

interface Fleet {
  readonly world: TestFleet
  readonly node: TestFleetNode
  readonly first: Bytes
  readonly next: Bytes
}

/** Three nodes on the first of two releases; the second is not attested yet. */
function fleet(
  options: Partial<TestFleetOptions> = { roles: build },
  overrides: object = {}
): Fleet {
  const testFleet = new TestFleet({ nodes: 3, ...options })
  const first = testFleet.release(1, policy(), { artifacts })
  testFleet.installed(first)
  testFleet.run(5 * SECOND)
  const next = testFleet.release(2, policy(overrides), { artifacts })
  return { world: testFleet, first, next, node: testFleet.nodes[0]! }
}

/** Publishes builder `by`'s attestation for an artifact. Index 0 is the nodes' platform. */
function publishAttestation(
  testFleet: TestFleet,
  release: Bytes,
  by: number,
  { index = 0, tree }: { readonly index?: number; readonly tree?: Bytes } = {}
): Bytes {
  const evidence = attest({
    network: testFleet.network.id,
    release,
    by,
    index,
    atMs: testFleet.nowMs,
    treeDigest: tree ?? artifacts[index]!.treeDigest
  })
  testFleet.deliver(evidence)
  return evidenceIdOf(testFleet, release, index)
}

/** Id of the dispute about an artifact, if there is one. */
function evidenceIdOf(testFleet: TestFleet, release: Bytes, index: number): Bytes {
  const { conflicts } = testFleet.pool.attestations(toHex(release), index, testFleet.nowMs)
  return conflicts[0]?.id ?? idOf(0)
}

function attestCondition(decision: Decision | null): Decision['conditions'][number] {
  return decision!.conditions.find(({ id }) => id === 'attestations')!
}

test('S54 no node upgrades until enough organisations attest', (t) => {
  const { world, node, next } = fleet()
  world.run(HOUR)
  t.is(world.running(next), 0)
  const none = attestCondition(node.decision)
  t.alike([none.ok, none.code], [false, 'ATTEST_QUORUM_NOT_MET'])
  t.is(none.text, '0 of 2 organisations attest')
  publishAttestation(world, next, 11)
  publishAttestation(world, next, 12, { index: 1 })
  world.run(HOUR)
  t.is(world.running(next), 0, 'an attestation for another platform does not count')
  t.alike([attestCondition(node.decision).have, attestCondition(node.decision).need], [1, 2])
  publishAttestation(world, next, 12)
  world.run(3 * HOUR)
  t.is(world.running(next), 3)
})

test('S55 a conflicting attestation blocks the release until a resume lifts it', (t) => {
  const { world, node, next } = fleet()
  for (const by of [11, 12]) publishAttestation(world, next, by)
  const dispute = publishAttestation(world, next, 13, { tree: idOf(99) })
  world.run(HOUR)
  t.is(world.running(next), 0, 'even with enough attestations')
  t.is(attestCondition(node.decision).code, 'ATTEST_CONFLICT')
  t.is(attestCondition(node.decision).text, 'p13 of org-13 attests another tree')
  world.control(next, { action: 'resume', resume: 1, lifts: [dispute] })
  world.run(3 * HOUR)
  t.is(world.running(next), 3)
})

test('S55 a conflict during a rollout stops further upgrades', (t) => {
  const { world, next } = fleet()
  for (const by of [11, 12]) publishAttestation(world, next, by)
  world.run(3 * HOUR, () => world.running(next) === 1)
  publishAttestation(world, next, 13, { tree: idOf(99) })
  world.run(3 * HOUR)
  t.is(world.running(next), 1)
  const rollingBack = world.nodes.filter(({ decision }) => decision?.act.tag === 'undo')
  t.is(rollingBack.length, 0, 'no rollback')
})

test('the required count is the maximum of the trust, policy and operator settings', (t) => {
  const { world, node, next } = fleet({ roles: build }, { attest: 3 })
  const needOf = (own: number) => {
    const input = world.inputOf(node)
    return attestCondition(world.decide({ ...input, self: { ...input.self, attest: own } })).need
  }
  t.is(needOf(0), 3, 'the policy requires more than the trust')
  t.is(needOf(5), 5, 'the operator requires more than both')
  for (const by of [11, 12, 13]) publishAttestation(world, next, by)
  world.run(5 * MINUTE)
  t.is(attestCondition(node.decision).text, '3 of 3 organisations attest (org-11, org-12, org-13)')
  const { world: plain, node: plainNode } = fleet({})
  plain.run(MINUTE)
  t.is(attestCondition(plainNode.decision).text, 'no attestation required')
  const input = plain.inputOf(plainNode)
  const strict = plain.decide({ ...input, self: { ...input.self, attest: 1 } })
  t.is(attestCondition(strict).code, 'ATTEST_QUORUM_NOT_MET', 'the network has no builders')
})

/** The release that a node with nothing installed would fetch. */
function firstInstallChoice(testFleet: TestFleet, node: TestFleetNode): string | null {
  const decision = testFleet.decide({
    ...testFleet.inputOf(node),
    memory: testFleet.nodes[0]!.memory
  })
  return decision.act.tag === 'fetch' ? toHex(decision.act.release) : null
}

test('S46 S104 a first install skips a braked release', (t) => {
  const { world, first, next } = fleet({})
  world.run(4 * HOUR, () => world.nodes.every(({ decision }) => decision?.completed.length === 2))
  const fresh = world.addNode()
  t.is(firstInstallChoice(world, fresh), toHex(next), 'the newest completed')
  world.brake(next, DAY)
  t.is(firstInstallChoice(world, fresh), toHex(first), 'the previous release')
  world.brake(first, DAY)
  t.is(firstInstallChoice(world, fresh), null, 'the node waits while both are braked')
  const decision = world.decide({ ...world.inputOf(fresh), memory: world.nodes[0]!.memory })
  t.alike(decision.about, next)
  t.is(decision.conditions.find(({ ok }) => ok === false)?.id, 'brake')
  world.nowMs += DAY
  t.is(firstInstallChoice(world, fresh), toHex(next), 'the brakes have expired')
})

test('S46 a first install skips paused and aborted releases', (t) => {
  const { world, first, next } = fleet({})
  world.run(4 * HOUR, () => world.nodes.every(({ decision }) => decision?.completed.length === 2))
  const fresh = world.addNode()
  world.control(next, { action: 'pause' })
  t.is(firstInstallChoice(world, fresh), toHex(first))
  world.control(next, { action: 'abort' })
  t.is(firstInstallChoice(world, fresh), toHex(first))
})
