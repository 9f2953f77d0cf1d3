/** Tests which release an open network takes to be in service, and what forged records can change. */
import test from 'brittle'
import { alloc, toHex, type Bytes } from '../../../../../lib/core/base/bytes.ts'
import { noop } from '../../../../../lib/core/base/noop.ts'
import { MINUTE, SECOND } from '../../../../../lib/core/base/units.ts'
import { Pool } from '../../../../../lib/core/evidence/pool.ts'
import { withLastingBlock } from '../../../../../lib/core/records/authority/pace-extension.ts'
import { encodeEvidence, sealEvidence } from '../../../../../lib/core/records/evidence/envelope.ts'
import {
  outcomesToName,
  releaseInService
} from '../../../../../lib/core/rollout/outcome/in-service.ts'
import type { PublisherContext } from '../../../../../lib/publisher/context.ts'
import {
  rememberInService,
  storedInService
} from '../../../../../lib/publisher/home/stored-evidence.ts'
import { MemoryDisk } from '../../../../support/core/memory-disk.ts'
import { compilePlan } from '../../../../../lib/core/rollout/plan/presets.ts'
import { SimulatedFleet, type Behaviour } from '../../../../support/core/rollout/simulated-fleet.ts'

function rollOut(behaviour: Behaviour) {
  const fleet = new SimulatedFleet({ nodes: 3, open: true, behaves: () => behaviour })
  const plan = compilePlan('fast', { nodes: 3 })
  const first = fleet.installFirst(plan, 5 * SECOND)
  const second = fleet.release(2, { ...plan, ext: withLastingBlock(plan.ext) })
  fleet.run(3 * MINUTE)
  return { fleet, first, second }
}

function forge(
  fleet: SimulatedFleet,
  release: Bytes,
  word: 'completed' | 'halted',
  keys: number
): void {
  for (let i = 0; i < keys; i++) {
    const { key } = Object.assign(fleet.addNode(), { off: true })
    const body = { tag: 'verdict', verdict: { word } } as const
    const draft = { subject: release.slice(0, 16), stage: 1, interval: 0, seq: 1, ttlS: 0, body }
    const tsS = Math.floor(fleet.nowMs / SECOND)
    fleet.deliver(sealEvidence(encodeEvidence(fleet.network.id, key, tsS, draft), alloc(64)))
  }
}

/** The release that a new node downloads. */
function firstInstall(fleet: SimulatedFleet, pool = fleet.pool): Bytes | null {
  const node = Object.assign(fleet.addNode(), { off: true })
  const { act } = fleet.decide({ ...fleet.inputOf(node), pool })
  return act.tag === 'fetch' ? act.release : null
}

/** The evidence of a seeder that has restarted. */
function storedPool({ trustState, pool, nowMs }: SimulatedFleet): Pool {
  const stored = new Pool(trustState, { verify: () => true })
  stored.restore(pool.durable(), nowMs)
  return stored
}

test('a new node starts the completed release, even if only a restarted seeder is left', (t) => {
  const { fleet, second } = rollOut('good')
  t.alike(firstInstall(fleet), second)
  t.alike(releaseInService(fleet, 'stable')?.id, second)
  t.alike(firstInstall(fleet, storedPool(fleet)), second)
  fleet.release(3, compilePlan('fast', { nodes: 3 }), { fixes: second })
  t.alike(firstInstall(fleet), second, 'also while its successor rolls out')
})

test('S61 one forged verdict does not put a blocked release in service', (t) => {
  const { fleet, first, second } = rollOut('crash')
  forge(fleet, second, 'completed', 1)
  t.alike(firstInstall(fleet), first)
})

test('S61 many forged verdicts move no running node, and override no abort', (t) => {
  const { fleet, first, second } = rollOut('crash')
  forge(fleet, second, 'completed', 20)
  fleet.run(3 * MINUTE)
  t.is(fleet.nodes.filter(({ attempts }) => attempts.length > 0).length, 1)
  const { trustState, nowMs } = fleet
  const named = (pool: Pool) => outcomesToName({ trustState, nowMs, pool }).completed
  t.alike(
    [named(fleet.pool), named(storedPool(fleet))],
    [[first], [first]],
    'signers do not name it'
  )
  fleet.control(second, { action: 'abort' })
  t.alike(firstInstall(fleet), first)
})

test('S61 forged halts are not even stored', (t) => {
  const { fleet, second } = rollOut('good')
  forge(fleet, second, 'halted', 20)
  fleet.run(3 * MINUTE)
  t.alike(fleet.pool.finalVerdicts(toHex(second)).halted, [])
  t.is(fleet.running(second), 3)
  t.alike(firstInstall(fleet), second)
})

test('a home that has heard the nodes names their release in its next draft', async (t) => {
  const { fleet, second } = rollOut('good')
  const clock = { wallMs: () => fleet.nowMs, steadyMs: () => 0, after: () => noop }
  const disk = new MemoryDisk()
  await disk.makeFolder('home')
  const home = { clock, disk, paths: { home: 'home' } } as unknown as PublisherContext
  const named = async () => (await storedInService(home, fleet.trustState)).completed
  t.alike(await named(), [])
  await rememberInService(home, fleet.trustState, fleet.pool)
  await rememberInService(home, fleet.trustState, new Pool(fleet.trustState))
  t.alike(await named(), [second])
  fleet.control(second, { action: 'abort' })
  t.alike(await named(), [])
})

test('a node that never takes its turn keeps only a network with invites from completing', (t) => {
  const phases = [true, false].map((open) => {
    const fleet = new SimulatedFleet({ nodes: 3, open })
    fleet.installFirst(compilePlan('fast', { nodes: 3 }), 5 * SECOND)
    const release = fleet.release(2, compilePlan('fast', { nodes: 3 }))
    const [idle] = fleet.nodes.slice(-1)
    fleet.run(MINUTE, () => idle!.memory.census?.reportedAnchors.includes(toHex(release)) === true)
    idle!.off = true
    fleet.run(5 * MINUTE)
    return fleet.nodes[0]!.decision?.view.phase
  })
  t.alike(phases, ['completed', 'filling'])
})
