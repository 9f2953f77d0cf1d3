/** Rules of the table of modes, each tested by two rollouts that differ in it. */
import test from 'brittle'
import { toHex } from '../../../../lib/core/base/bytes.ts'
import { DAY, HOUR, MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import type { PoolView } from '../../../../lib/core/evidence/pool-view.ts'
import { Pool } from '../../../../lib/core/evidence/pool.ts'
import { withLastingBlock } from '../../../../lib/core/records/authority/pace-extension.ts'
import type { Policy } from '../../../../lib/core/records/authority/policy.ts'
import { outcomeOf } from '../../../../lib/core/rollout/outcome/outcome.ts'
import { asHotfix, withoutStages } from '../../../../lib/core/rollout/plan/immediate-plan.ts'
import { compilePlan } from '../../../../lib/core/rollout/plan/presets.ts'
import {
  isCovered,
  isInformed,
  newRun,
  stageByWeight,
  findSuspension,
  turnMs,
  type RolloutContext
} from '../../../../lib/core/rollout/progress/context.ts'
import { smallPlanProgress } from '../../../../lib/core/rollout/progress/small-plan-progress.ts'
import { isOutcomeDeferred } from '../../../../lib/core/rollout/reporting/fault-attribution.ts'
import { NextWakeup, type Health } from '../../../../lib/core/rollout/state/input.ts'
import type { Run } from '../../../../lib/core/rollout/state/memory.ts'
import { channelReleases } from '../../../../lib/core/rollout/state/release-facts.ts'
import { MeasuringFleet } from '../../../support/core/rollout/measuring-fleet.ts'
import { quickPlan, stagesOf } from '../../../support/core/rollout/quick-plan.ts'
import type { SimulatedFleetOptions } from '../../../support/core/rollout/simulated-fleet.ts'

const nodes = 4
const small = compilePlan('small', { nodes })
const paced = compilePlan('auto', { nodes })
const immediate = withoutStages(paced)
const hotfix = asHotfix(compilePlan('urgent', { nodes }))
const intermittent = compilePlan('intermittent', { nodes })
const staged = quickPlan(24, { stages: stagesOf([50, 100], '8m') })

function fleetOf(policy: Policy, options: Partial<SimulatedFleetOptions> = {}): MeasuringFleet {
  return new MeasuringFleet({ nodes, latencyMs: 50, ...options }, policy)
}

/** A fleet whose first canary has reported a doubt. */
function doubtingFleet(
  policy: Policy,
  options: Partial<SimulatedFleetOptions> = {}
): MeasuringFleet {
  const fleet = fleetOf(policy, { nodes: 8, ...options })
  fleet.analyse = () => ({ state: 'not-measured', hold: 'memory rose from 50 to 400 MB' })
  fleet.advance(DAY, () => fleet.pool.aggregate(toHex(fleet.id)).held > 0)
  return fleet
}

/** What a node knows of the rollout, with some of its evidence replaced. */
function contextOf(
  fleet: MeasuringFleet,
  evidence: Partial<PoolView> = {},
  node = fleet.nodes[0]!
): RolloutContext {
  const pool = new Proxy(fleet.pool, {
    get(real, key) {
      const value: unknown = Reflect.get(key in evidence ? evidence : real, key)
      return typeof value === 'function' ? value.bind(real) : value
    }
  })
  const facts = channelReleases(fleet.trustState, 'stable')[1]!
  return { input: { ...fleet.inputOf(node), pool }, facts, wakeup: new NextWakeup(fleet.nowMs) }
}

const runOf = (fleet: MeasuringFleet, node = fleet.nodes[0]!): Run =>
  node.memory.runs[toHex(fleet.id)]!

/** The phase of the rollout on the first node, once it has seen this evidence. */
function phaseAfter(fleet: MeasuringFleet, evidence: Partial<PoolView>): string | undefined {
  return fleet.decide(contextOf(fleet, evidence).input).memory.runs[toHex(fleet.id)]?.phase
}

/** Final verdicts on the rollout, from the last nodes of the fleet. */
function verdicts(fleet: MeasuringFleet, halted: number, completed = 0): Partial<PoolView> {
  const voters = fleet.nodes
    .toReversed()
    .map(({ hex, key }) => ({ hex, key, wire: key, signedMs: fleet.nowMs, completion: null }))
  const finals = {
    halted: voters.slice(0, halted),
    completed: voters.slice(halted, halted + completed)
  }
  return {
    finalVerdicts: (hex) => (hex === toHex(fleet.id) ? finals : fleet.pool.finalVerdicts(hex))
  }
}

test('a measured pass ends the bake of a node only in a paced plan', (t) => {
  const done = (['auto', 'standard'] as const).map((preset) => {
    const fleet = fleetOf(compilePlan(preset, { nodes: 60 }), { nodes: 30, latencyMs: MINUTE })
    const counts = () => fleet.pool.aggregate(toHex(fleet.id))
    fleet.advance(DAY, () => counts().measured > 0)
    return [counts().measured > 0, counts().done > 0]
  })
  t.alike(done, [
    [true, true],
    [true, false]
  ])
})

test('a node that lacks the reports of an earlier stage does not decide, unless reports are rare', (t) => {
  const decides = (['standard', 'intermittent'] as const).map((preset) => {
    const fleet = fleetOf(compilePlan(preset, { nodes: 1_000 }))
    const census = () => ({ ...fleet.pool.census(fleet.nowMs), nodes: 1_000 })
    return isCovered(contextOf(fleet, { census }), { ...newRun(0, fleet.nowMs), stage: 3 })
  })
  t.alike(decides, [false, true])
})

test('a rollback reaches every installation without waiting for a result', (t) => {
  const upgraded = [intermittent, { ...intermittent, ext: withoutStages(intermittent).ext }].map(
    (policy) => {
      const fleet = fleetOf(policy)
      fleet.analyse = () => ({ state: 'measuring' })
      fleet.run(HOUR)
      return fleet.upgraded.length === nodes
    }
  )
  t.alike(upgraded, [false, true])
})

test('a hotfix runs on one node for 15 seconds, and a rollback starts on half of them', (t) => {
  const [fix, back] = [fleetOf(hotfix), fleetOf(immediate)]
  for (const fleet of [fix, back]) fleet.run(MINUTE, () => fleet.running(fleet.id) > 0)
  fix.run(14 * SECOND)
  back.run(4 * SECOND)
  t.alike([fix.upgraded.length, back.upgraded.length], [1, 2])
})

test('a hotfix is tried again after 20 seconds, and another release later', (t) => {
  const attempts = [hotfix, paced].map((policy) => {
    const fleet = fleetOf(policy, { behaves: () => 'crash' })
    fleet.run(HOUR, () => fleet.upgraded.length > 0)
    fleet.run(25 * SECOND)
    return fleet.upgraded[0]?.attempts.length
  })
  t.alike(attempts, [2, 1])
})

test('the turns of a rollback are spread over seconds', (t) => {
  const isBrief = [withoutStages(staged), staged].map((policy) => {
    const fleet = fleetOf(policy)
    return fleet.nodes.every((node) => turnMs(contextOf(fleet, {}, node), 1, 0) <= 10 * SECOND)
  })
  t.alike(isBrief, [true, false])
})

test('a peer that does not answer delays a release, but not a rollback', (t) => {
  const mayGo = [immediate, paced].map((policy) => {
    const { input, ...rest } = contextOf(fleetOf(policy))
    const network: typeof input.network = {
      ...input.network,
      settledSince: (_, how) => how?.anyPeer === true
    }
    return isInformed({ ...rest, input: { ...input, network } }, input.nowMs)
  })
  t.alike(mayGo, [true, false])
})

test('a held node moves to the end of a paced queue', (t) => {
  const places = [paced, small].map((policy) => {
    const fleet = fleetOf(policy)
    const run = newRun(0, fleet.nowMs)
    const [first] = smallPlanProgress(contextOf(fleet), run).waiting
    const members: PoolView['members'] = (...args) =>
      fleet.pool.members(...args).map((one) => ({ ...one, heldBack: one.hex === first!.hex }))
    return smallPlanProgress(contextOf(fleet, { members }), run).waiting.findIndex(
      (one) => one.heldBack
    )
  })
  t.alike(places, [nodes - 1, 0])
})

test('a node with much of the traffic waits for a later stage, which a queue does not have', (t) => {
  const stages = [staged, small].map((policy) => {
    const fleet = fleetOf(policy)
    return stageByWeight(
      contextOf(fleet, { heldByWeight: () => new Map([[fleet.nodes[0]!.hex, 2]]) })
    )
  })
  t.alike(stages, [2, 0])
})

test('reports outlast a restart only if their authors are rarely online', (t) => {
  const areKept = [intermittent, paced].map((policy) => {
    const fleet = doubtingFleet(policy, { open: true })
    const restarted = new Pool(fleet.trustState, { verify: () => true })
    for (const { wire } of fleet.pool.durable()) restarted.offer(wire, fleet.nowMs)
    return restarted.reporters(toHex(fleet.id)).length > 0
  })
  t.alike(areKept, [true, false])
})

test('under every plan, a canary defers a failure of unknown cause', (t) => {
  const plans = (['standard', 'auto'] as const).map((preset) =>
    compilePlan(preset, { nodes: 5_000 })
  )
  const deferred = [...plans, withoutStages(plans[0]!)].map((policy) => {
    const { input, facts, wakeup } = contextOf(fleetOf(policy))
    const node = { ...input.node, health: { isUndecided: true, isBad: true } as Health }
    return (['baking', 'completed'] as const).filter((phase) => {
      const run = { ...newRun(0, input.nowMs), phase, failedTries: 2 }
      const memory = { ...input.memory, runs: { [facts.hex]: run } }
      const enrolment = { arm: 'canary' } as Run['enrolments'][number]
      return isOutcomeDeferred({ input: { ...input, node, memory }, facts, wakeup }, enrolment)
    })
  })
  t.alike(
    deferred,
    Array.from({ length: 3 }, () => ['baking', 'completed'])
  )
})

test('a paced queue completes although its last node has failed', (t) => {
  const isCompleted = [paced, small].map((policy) => {
    const fleet = fleetOf(policy)
    const reporters: PoolView['reporters'] = (hex) =>
      fleet.pool
        .reporters(hex)
        .map((one, index) =>
          index > 0
            ? one
            : { ...one, result: { ...one.result, kind: 'failed', finding: 'health', failures: 1 } }
        )
    fleet.until('completed')
    const [node] = fleet.nodes
    node!.memory = {
      ...node!.memory,
      runs: { [toHex(fleet.id)]: { ...runOf(fleet), phase: 'filling' } }
    }
    return (
      phaseAfter(fleet, {
        reporters,
        ...verdicts(fleet, 0),
        verdicts: () => ({ tag: 'none', voters: 0 })
      }) === 'completed'
    )
  })
  t.alike(isCompleted, [true, false])
})

test('a few failures halt a rollback, which has no old version to compare with', (t) => {
  const isHalted = [withoutStages(staged), staged].map((policy) => {
    const fleet = fleetOf(policy, { nodes: 8 })
    fleet.run(HOUR, () => fleet.upgraded.length > 0)
    const aggregate = (hex: string) => ({ ...fleet.pool.aggregate(hex), x: 3, n: 12 })
    return phaseAfter(fleet, { aggregate })?.includes('halt')
  })
  t.alike(isHalted, [true, false])
})

test('a new installation does not take a release that a report holds, however old it is', (t) => {
  const fleet = doubtingFleet(intermittent, { open: true })
  const { input } = contextOf(fleet)
  const node = { ...input.node, running: null, staged: null, upgrade: null }
  const run = { ...runOf(fleet), seenMs: input.nowMs - 60 * DAY }
  const memory = { ...input.memory, runs: { [toHex(fleet.id)]: run } }
  t.alike(fleet.decide({ ...input, node, memory }).about, fleet.first)
})

test('in an open network, age completes a doubted release only without a lasting hold', (t) => {
  const outcomes = [small, { ...small, ext: withLastingBlock(small.ext) }].map((policy) => {
    const { input, facts } = contextOf(doubtingFleet(policy, { open: true }))
    return outcomeOf('behind', { ...input, nowMs: input.nowMs + 30 * DAY }, facts)
  })
  t.alike(outcomes, ['completed', null])
})

test('the verdict of one member halts a queue, but not a staged plan', (t) => {
  const isHalted = [small, staged].map((policy) => {
    const fleet = doubtingFleet(policy)
    return phaseAfter(fleet, verdicts(fleet, 1)) === 'halted'
  })
  t.alike(isHalted, [true, false])
})

test('the verdict of one member halts a completed queue under every plan', (t) => {
  const phases = [paced, small, compilePlan('fast', { nodes: 3 })].map((policy) => {
    const fleet = fleetOf(policy)
    fleet.until('completed')
    return phaseAfter(fleet, verdicts(fleet, 1, 3))
  })
  t.alike(phases, ['halted', 'halted', 'halted'])
})

test('a node of a large fleet does not take the outcome from a single voter', (t) => {
  const fleet = fleetOf(staged, { nodes: 24 })
  for (const node of fleet.nodes) node.mute = true
  fleet.run(2 * MINUTE)
  t.not(phaseAfter(fleet, verdicts(fleet, 0, 1)), 'completed')
  t.is(phaseAfter(fleet, verdicts(fleet, 0, 6)), 'completed')
})

test('a report on a newer release ends a rollout, unless anyone could have written it', (t) => {
  const hasEnded = [false, true].map((open) => {
    const fleet = doubtingFleet(small, { open })
    fleet.release(3, small)
    return phaseAfter(fleet, { aggregate: () => fleet.pool.aggregate(toHex(fleet.id)) }) === 'ended'
  })
  t.alike(hasEnded, [true, false])
})

test('a node without room for reports waits, unless anyone could have filled it', (t) => {
  const reasons = [false, true].map((open) =>
    findSuspension(contextOf(fleetOf(small, { open }), { isFull: true }))
  )
  t.alike(reasons, [{ kind: 'pool-full' }, null])
})
