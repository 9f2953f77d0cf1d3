import test from 'brittle'
import { OwnEvidenceLog } from '../../../../lib/core/authority/own-evidence-log.ts'
import { OtaError } from '../../../../lib/core/base/errors.ts'
import { noop } from '../../../../lib/core/base/noop.ts'
import { HOUR, SECOND } from '../../../../lib/core/base/units.ts'
import { Pool } from '../../../../lib/core/evidence/pool.ts'
import { Participant } from '../../../../lib/net/replica/participant.ts'
import type { VoteChoice } from '../../../../lib/core/rollout/approval/votes.ts'
import { readPolicyFile } from '../../../../lib/core/rollout/plan/read-policy-file.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { openNode } from '../../../support/daemon/node-harness.ts'
import { trustStateWith } from '../../../support/core/role-evidence.ts'
import { SimulatedFleet } from '../../../support/core/rollout/simulated-fleet.ts'
import { MemoryDisk } from '../../../support/core/memory-disk.ts'
import {
  foundNetwork,
  idOfStatement,
  makeRelease,
  person,
  signRelease,
  testNowMs
} from '../../../support/core/statements.ts'
import { codeOf } from '../../../support/error-code.ts'

const network = foundNetwork({ issuedMs: testNowMs - 900 * HOUR })
const { policy } = readPolicyFile(
  { plan: 'short', votes: { need: 50, within: '1d' } },
  { nodes: 100 }
)
const statement = signRelease(network.id, makeRelease(network.id, { policy }))
const release = idOfStatement(statement)
const signer = { network: network.id, pair: person(30) }
const nowMs = testNowMs + SECOND

async function openVoter(disk: MemoryDisk): Promise<(choice: VoteChoice) => Promise<boolean>> {
  const trustState = trustStateWith(network, statement)
  const member = { issuedMs: 0, operator: 'a', lag: 0, mayVote: true } as const
  const pool = new Pool(trustState, { memberOf: () => member })
  const participant = new Participant({
    authority: { trustState },
    pool,
    ownEvidence: await OwnEvidenceLog.open(disk, 'said', signer),
    gossip: { publish: (bytes) => pool.offer(bytes, nowMs), startSyncRound: noop },
    nodeKey: signer.pair.key,
    persist: () => Promise.resolve()
  })
  return (choice) => participant.vote({ release, choice, reason: '' }, nowMs)
}

async function storedNumbers(disk: MemoryDisk): Promise<number[]> {
  const ownEvidence = await OwnEvidenceLog.open(disk.fork(), 'said', signer)
  return ownEvidence.all().map(({ seq }) => seq)
}

test('concurrent votes are numbered in order', async (t) => {
  const disk = new MemoryDisk()
  const vote = await openVoter(disk)
  t.alike(await Promise.all([vote('yes'), vote('no'), vote('no')]), [true, true, false])
  t.alike(await storedNumbers(disk), [1, 2])
})

test('evidence signed after a partial write survives a restart', async (t) => {
  const disk = new MemoryDisk()
  const vote = await openVoter(disk)
  await vote('yes')
  const append = disk.append.bind(disk)
  disk.append = async (path, bytes) => {
    disk.append = append
    await append(path, bytes.subarray(0, 5))
    throw new OtaError('NO_SPACE', 'the disk is full')
  }
  t.is(await codeOf(vote('no')), 'NO_SPACE')
  await vote('no')
  t.alike(await storedNumbers(disk), [1, 2])
})

test('a decision that waits for a sync starts one, at most every ten seconds', async (t) => {
  const fleet = new SimulatedFleet({ nodes: 3, latencyMs: 25 * SECOND })
  const small = readPolicyFile({ plan: 'small' }, { nodes: 3 }).policy
  fleet.installed(fleet.release(1, small))
  fleet.release(2, small)
  const node = fleet.nodes[0]!
  const startMs = fleet.nowMs
  const syncs: number[] = []
  const participant = new Participant({
    authority: fleet,
    pool: fleet.pool,
    ownEvidence: await OwnEvidenceLog.open(new MemoryDisk(), 'said', signer),
    gossip: {
      publish: (bytes) => fleet.pool.offer(bytes, fleet.nowMs),
      startSyncRound: () => void syncs.push(fleet.nowMs - startMs)
    },
    nodeKey: node.key,
    persist: (memory) => Promise.resolve(void (node.memory = memory))
  })
  for (; fleet.nowMs < startMs + 50 * SECOND; fleet.nowMs += 5 * SECOND)
    await participant.step(fleet.inputOf(node)).published
  t.alike(syncs, [0, 10 * SECOND, 20 * SECOND])
})

test('a refused vote does not stop the daemon', async (t) => {
  const box = await openNode(t, network)
  await box.deliver(network.first, statement)
  t.is(await codeOf(box.node.vote(toZ32(release), 'yes', '')), 'NOT_ELIGIBLE')
  t.alike(box.failures, [])
  t.ok(await box.node.hold())
})
