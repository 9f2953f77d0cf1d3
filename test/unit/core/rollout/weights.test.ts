// Heavily weighted nodes are deferred so that a stage stays within its share of total weight.
import test from 'brittle'
import { array, assert, constant, integer, oneof, property } from 'fast-check'
import { alloc, toHex, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { DAY, MINUTE } from '../../../../lib/core/base/units.ts'
import { stageOf } from '../../../../lib/core/evidence/stage-plan.ts'
import { drawPosition } from '../../../../lib/core/evidence/draws.ts'
import { rolloutsOf, type Rollout } from '../../../../lib/core/evidence/rollouts.ts'
import {
  type MemberNode,
  heldByWeight,
  isHeavy,
  totalWeight
} from '../../../../lib/core/evidence/weight-delays.ts'
import { quickPlan, stagesOf } from '../../../support/core/rollout/quick-plan.ts'
import { compilePlan } from '../../../../lib/core/rollout/plan/presets.ts'
import { hash } from '../../../../lib/core/trust/hash.ts'
import { longTimeout } from '../../../support/publisher/simulation.ts'
import { SimulatedFleet } from '../../../support/core/rollout/simulated-fleet.ts'

const plan = quickPlan(80, { stages: stagesOf([10, 30, 60, 100], '8m', '16m') })

function rolloutOf(): Rollout {
  const fleet = new SimulatedFleet({ nodes: 1 })
  const id = fleet.release(1, compilePlan('standard', { nodes: 400 }))
  const rollout = rolloutsOf(fleet.trustState).get(toHex(id))
  if (rollout === undefined) throw new Error('a release has a rollout')
  return rollout
}

const key = (i: number): Bytes =>
  hash([
    alloc(2)
      .fill(i & 255, 0, 1)
      .fill(i >> 8, 1)
  ])
const membersOf = (weights: readonly number[]): readonly MemberNode[] =>
  weights.map((weight, i) => ({
    key: key(i),
    member: { issuedMs: 0, operator: 'one', lag: 0, weight }
  }))

test('heavy nodes never push a stage beyond its share of weight', longTimeout, async (t) => {
  const rollout = rolloutOf()
  const { stagePlan, draw } = rollout
  const weights = array(oneof(constant(1), integer({ min: 1, max: 500 })), {
    minLength: 2,
    maxLength: 120
  })
  await assert(
    property(weights, (drawn) => {
      const memberList = membersOf(drawn)
      const all = totalWeight(memberList)
      const deferred = heldByWeight(rollout, memberList)
      const upgradeStage = (member: MemberNode) =>
        deferred.get(toHex(member.key)) ??
        stageOf(stagePlan, { u: drawPosition(draw.seed, member.key), population: 0, lag: 0 }) ??
        Infinity
      for (const { stage, reachPpm } of stagePlan.list) {
        const upgraded = memberList.filter((member) => upgradeStage(member) <= stage)
        // Light nodes are placed by the draw alone and may exceed the share by chance.
        const isBig = ({ member }: MemberNode) => isHeavy(member.weight ?? 1, all)
        if (!upgraded.some((member) => isBig(member) && upgradeStage(member) === stage)) continue
        if (totalWeight(upgraded).weight * 1_000_000 > all.weight * reachPpm) return false
      }
      const isLater = ([hex, stage]: [string, number]) =>
        memberList.some((member) => {
          const own = stageOf(stagePlan, {
            u: drawPosition(draw.seed, member.key),
            population: 0,
            lag: 0
          })
          return toHex(member.key) === hex && isBigger(stage, own)
        })
      return [...deferred].every(isLater)
    })
  )
  t.pass()
})

function isBigger(stage: number, own: number | null): boolean {
  return own !== null && stage > own
}

test('equal weights defer no node, and input order does not matter', (t) => {
  const rollout = rolloutOf()
  t.is(heldByWeight(rollout, membersOf(Array.from({ length: 300 }, () => 7))).size, 0)
  const memberList = membersOf(Array.from({ length: 300 }, (_, i) => (i % 9 === 0 ? 60 : 1)))
  const deferred = heldByWeight(rollout, memberList)
  t.ok(deferred.size > 0)
  t.alike(
    Object.fromEntries(heldByWeight(rollout, memberList.toReversed())),
    Object.fromEntries(deferred),
    'sorted by place'
  )
})

test('nodes with half of the fleet weight are deferred and report the reason', longTimeout, (t) => {
  const weights = Array.from({ length: 20 }, (_, i) => (i === 5 ? 19 : 1))
  const fleet = new SimulatedFleet({ nodes: 80, latencyMs: 10_000, weights })
  fleet.installFirst(plan, MINUTE)
  const release = fleet.release(2, plan)
  const heavies = fleet.nodes.filter(({ index }) => index % 20 === 5)
  const texts = new Map<number, string>()
  const stages = new Map<number, number>()
  fleet.run(2 * DAY, () => {
    for (const { index, decision, attempts } of heavies) {
      const line = decision?.conditions.find(({ id }) => id === 'weight')
      if (line?.ok === false) texts.set(index, line.text)
      const hasStarted = attempts.length > 0 && !stages.has(index)
      if (hasStarted)
        stages.set(index, decision?.view.phase === 'completed' ? 5 : decision!.view.stage)
    }
    return fleet.running(release) === 80
  })
  t.is(fleet.running(release), 80, 'all nodes upgrade')
  const deferred = fleet.pool.heldByWeight(toHex(release))
  t.ok(deferred.size > 0, 'the draw put some of them too early')
  for (const { index, hex } of heavies) {
    const stage = deferred.get(hex)
    const until = stage === Infinity ? 'the end of the rollout' : `stage ${stage}`
    t.is(texts.get(index), stage === undefined ? undefined : `weight 19: waiting for ${until}`)
    if (stage !== undefined)
      t.is(stages.get(index), Math.min(stage, 5), 'upgraded in its deferred stage')
  }
})
