// Tests build attestation requirements and the choice of release for a first install.
import test from 'brittle'
import { toHex, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { DAY, HOUR, MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import type { Decision } from '../../../../lib/core/rollout/state/decision.ts'
import { readPolicyFile } from '../../../../lib/core/rollout/plan/read-policy-file.ts'
import { attest } from '../../../support/core/role-evidence.ts'
import { idOf, makeArtifact } from '../../../support/core/statements.ts'
import {
  SimulatedFleet,
  type SimulatedNode,
  type SimulatedFleetOptions
} from '../../../support/core/rollout/simulated-fleet.ts'

const build = { build: { members: [11, 12, 13], threshold: 2 } }
const artifacts = [makeArtifact(1, 'linux-x64'), makeArtifact(2, 'linux-arm64')]

function policy(overrides: object = {}) {
  return readPolicyFile({ plan: 'small', ...overrides }, { nodes: 3 }).policy
}

interface Fleet {
  readonly fleet: SimulatedFleet
  readonly node: SimulatedNode
  readonly first: Bytes
  readonly next: Bytes
}

/** Three nodes on the first of two releases; the second is not attested yet. */
function createFleet(
  options: Partial<SimulatedFleetOptions> = { roles: build },
  overrides: object = {}
): Fleet {
  const fleet = new SimulatedFleet({ nodes: 3, ...options })
  const first = fleet.release(1, policy(), { artifacts })
  fleet.installed(first)
  fleet.run(5 * SECOND)
  const next = fleet.release(2, policy(overrides), { artifacts })
  return { fleet, first, next, node: fleet.nodes[0]! }
}

/** Publishes builder `by`'s attestation for an artifact. Index 0 is the nodes' platform. */
function publishAttestation(
  fleet: SimulatedFleet,
  release: Bytes,
  by: number,
  { index = 0, tree }: { readonly index?: number; readonly tree?: Bytes } = {}
): Bytes {
  const evidence = attest({
    network: fleet.network.id,
    release,
    by,
    index,
    atMs: fleet.nowMs,
    treeDigest: tree ?? artifacts[index]!.treeDigest
  })
  fleet.deliver(evidence)
  return evidenceIdOf(fleet, release, index)
}

/** Id of the dispute about an artifact, if there is one. */
function evidenceIdOf(fleet: SimulatedFleet, release: Bytes, index: number): Bytes {
  const { conflicts } = fleet.pool.attestations(toHex(release), index, fleet.nowMs)
  return conflicts[0]?.id ?? idOf(0)
}

function attestCondition(decision: Decision | null): Decision['conditions'][number] {
  return decision!.conditions.find(({ id }) => id === 'attestations')!
}

test('S54 no node upgrades until enough organisations attest', (t) => {
  const { fleet, node, next } = createFleet()
  fleet.run(HOUR)
  t.is(fleet.running(next), 0)
  const none = attestCondition(node.decision)
  t.alike([none.ok, none.code], [false, 'ATTEST_QUORUM_NOT_MET'])
  t.is(none.text, '0 of 2 organisations attest')
  publishAttestation(fleet, next, 11)
  publishAttestation(fleet, next, 12, { index: 1 })
  fleet.run(HOUR)
  t.is(fleet.running(next), 0, 'an attestation for another platform does not count')
  t.alike([attestCondition(node.decision).have, attestCondition(node.decision).need], [1, 2])
  publishAttestation(fleet, next, 12)
  fleet.run(3 * HOUR)
  t.is(fleet.running(next), 3)
})

test('S55 a conflicting attestation blocks the release until a resume lifts it', (t) => {
  const { fleet, node, next } = createFleet()
  for (const by of [11, 12]) publishAttestation(fleet, next, by)
  const dispute = publishAttestation(fleet, next, 13, { tree: idOf(99) })
  fleet.run(HOUR)
  t.is(fleet.running(next), 0, 'even with enough attestations')
  t.is(attestCondition(node.decision).code, 'ATTEST_CONFLICT')
  t.is(attestCondition(node.decision).text, 'p13 of org-13 attests another tree')
  fleet.control(next, { action: 'resume', resume: 1, lifts: [dispute] })
  fleet.run(3 * HOUR)
  t.is(fleet.running(next), 3)
})

test('S55 a conflict during a rollout stops further upgrades', (t) => {
  const { fleet, next } = createFleet()
  for (const by of [11, 12]) publishAttestation(fleet, next, by)
  fleet.run(3 * HOUR, () => fleet.running(next) === 1)
  publishAttestation(fleet, next, 13, { tree: idOf(99) })
  fleet.run(3 * HOUR)
  t.is(fleet.running(next), 1)
  const rollingBack = fleet.nodes.filter(({ decision }) => decision?.act.tag === 'rollback')
  t.is(rollingBack.length, 0, 'no rollback')
})

test('the required count is the maximum of the trust, policy and operator settings', (t) => {
  const { fleet, node, next } = createFleet({ roles: build }, { attest: 3 })
  const needOf = (own: number) => {
    const input = fleet.inputOf(node)
    return attestCondition(fleet.decide({ ...input, self: { ...input.self, attest: own } })).need
  }
  t.is(needOf(0), 3, 'the policy requires more than the trust')
  t.is(needOf(5), 5, 'the operator requires more than both')
  for (const by of [11, 12, 13]) publishAttestation(fleet, next, by)
  fleet.run(5 * MINUTE)
  t.is(attestCondition(node.decision).text, '3 of 3 organisations attest (org-11, org-12, org-13)')
  const { fleet: plain, node: plainNode } = createFleet({})
  plain.run(MINUTE)
  t.is(attestCondition(plainNode.decision).text, 'no attestation required')
  const input = plain.inputOf(plainNode)
  const strict = plain.decide({ ...input, self: { ...input.self, attest: 1 } })
  t.is(attestCondition(strict).code, 'ATTEST_QUORUM_NOT_MET', 'the network has no builders')
})

/** The release that a node with nothing installed would fetch. */
function firstInstallChoice(fleet: SimulatedFleet, node: SimulatedNode): string | null {
  const decision = fleet.decide({
    ...fleet.inputOf(node),
    memory: fleet.nodes[0]!.memory
  })
  return decision.act.tag === 'fetch' ? toHex(decision.act.release) : null
}

test('S46 S104 a first install waits while the release in service is braked', (t) => {
  const { fleet, next } = createFleet({})
  fleet.run(4 * HOUR, () => fleet.nodes.every(({ decision }) => decision?.completed.length === 2))
  const fresh = fleet.addNode()
  t.is(firstInstallChoice(fleet, fresh), toHex(next), 'the newest completed')
  fleet.brake(next, DAY)
  t.is(firstInstallChoice(fleet, fresh), null, 'and not the previous release')
  const decision = fleet.decide({ ...fleet.inputOf(fresh), memory: fleet.nodes[0]!.memory })
  t.alike(decision.about, next)
  t.is(decision.conditions.find(({ ok }) => ok === false)?.id, 'brake')
  fleet.nowMs += DAY
  t.is(firstInstallChoice(fleet, fresh), toHex(next), 'the brake has expired')
})

test('S46 a first install waits for a paused release, and skips an aborted one', (t) => {
  const { fleet, first, next } = createFleet({})
  fleet.run(4 * HOUR, () => fleet.nodes.every(({ decision }) => decision?.completed.length === 2))
  const fresh = fleet.addNode()
  fleet.control(next, { action: 'pause' })
  t.is(firstInstallChoice(fleet, fresh), null)
  fleet.control(next, { action: 'abort' })
  t.is(firstInstallChoice(fleet, fresh), toHex(first))
})
