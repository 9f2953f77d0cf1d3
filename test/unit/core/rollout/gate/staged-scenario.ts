/** Runs the scenarios in fixtures/stories/staged.json against the rollout state machine. */
import { toHex } from '../../../../../lib/core/base/bytes.ts'
import { DAY, HOUR, MINUTE, SECOND } from '../../../../../lib/core/base/units.ts'
import type { PoolView } from '../../../../../lib/core/evidence/pool-view.ts'
import { Pool } from '../../../../../lib/core/evidence/pool.ts'
import { rolloutsOf } from '../../../../../lib/core/evidence/rollouts.ts'
import type { Aggregate } from '../../../../../lib/core/evidence/reports/aggregator.ts'
import type { Policy } from '../../../../../lib/core/records/authority/policy.ts'
import { NextWakeup, type DecideInput } from '../../../../../lib/core/rollout/state/input.ts'
import { emptyMemory, type Run } from '../../../../../lib/core/rollout/state/memory.ts'
import { readPolicyFile } from '../../../../../lib/core/rollout/plan/read-policy-file.ts'
import { compilePlan } from '../../../../../lib/core/rollout/plan/presets.ts'
import { channelReleases } from '../../../../../lib/core/rollout/state/release-facts.ts'
import { adoptMajorityVerdict } from '../../../../../lib/core/rollout/decide/adoption.ts'
import { advanceRun } from '../../../../../lib/core/rollout/stages/advance.ts'
import { newRun, type RolloutContext } from '../../../../../lib/core/rollout/progress/context.ts'
import { SeededRandom } from '../../../../../lib/publisher/sim/random.ts'
import { simEpochMs, createSimNetwork } from '../../../../../lib/publisher/sim/network.ts'
import { enrolment, type Result } from '../../../../../lib/core/evidence/reports/result.ts'

/** Counts of one stage: canaries, controls, canaries failed, controls failed, canaries done. */
export type Counts = readonly [number, number, number, number, number]

/** The node's observations. Each persists until a later step overrides it. */
export interface NodeObservations {
  readonly stages?: Readonly<Record<string, Counts>>
  readonly silent?: number
  readonly coverage?: number
  readonly settled?: boolean
  readonly census?: readonly [number, number]
  readonly verdict?: {
    readonly tag: 'halted' | 'completed' | 'stage'
    readonly stage: number
  } | null
  readonly paused?: boolean
  readonly braked?: boolean
  readonly widenTo?: number
  /** A canary's failed tries, for plans that evaluate every node. */
  readonly tries?: number
  /** A control node's failed tries. */
  readonly controlTries?: number
  /** The solo canary is healthy at the second checkpoint. */
  readonly soloOk?: boolean
  readonly skewMs?: number
}

export interface Step extends NodeObservations {
  /** Time since the release, such as "6h". */
  readonly at: string
  readonly is: Run['phase']
  readonly stage?: number
  readonly held?: boolean
  readonly calledUp?: boolean
  readonly bakeTimes?: number
  readonly solo?: boolean
  readonly stood?: boolean
  readonly haltStage?: number
}

export interface StagedScenario {
  readonly story: string
  readonly nodes: number
  readonly plan?: 'standard' | 'short' | 'urgent'
  readonly file?: Readonly<Record<string, unknown>>
  readonly open?: boolean
  readonly away?: boolean
  readonly steps: readonly Step[]
}

const units: Readonly<Record<string, number>> = { s: SECOND, m: MINUTE, h: HOUR, d: DAY }

function timeMs(text: string): number {
  const [, count, unit] = /^([\d.]+)([smhd])$/.exec(text) ?? []
  return Number(count) * (units[unit ?? ''] ?? NaN)
}

function policyOf({ nodes, plan, file }: StagedScenario): Policy {
  if (file !== undefined) {
    return readPolicyFile({ plan: plan ?? 'standard', ...file }, { nodes }).policy
  }
  return compilePlan(plan ?? 'standard', { nodes })
}

/** Returns the run state after each step, using fake evidence counts and the step's time. */
export function runStagedScenario(scenario: StagedScenario): readonly Run[] {
  const policy = policyOf(scenario)
  const network = createSimNetwork(new SeededRandom(1), policy)
  const hex = toHex(network.release)
  const pool = new Pool(network.trustState)
  const facts = channelReleases(network.trustState, 'stable').find(
    (release) => release.hex === hex
  )!
  let run: Run = { ...newRun(0, simEpochMs), isCatchingUp: scenario.away === true }
  let observed: NodeObservations = { settled: true, coverage: 100, census: [0, 0] }
  return scenario.steps.map((step) => {
    observed = { ...observed, ...step, stages: { ...observed.stages, ...step.stages } }
    const nowMs = simEpochMs + timeMs(step.at)
    const context: RolloutContext = {
      input: inputOf({ story: scenario, sight: observed, nowMs, pool, network }),
      facts: { ...facts, paused: observed.paused === true, widenTo: observed.widenTo ?? 0 },
      wakeup: new NextWakeup(nowMs)
    }
    const adopted = adoptMajorityVerdict(context, run)
    run = adopted === run ? advanceRun(context, run) : adopted
    return run
  })
}

interface StepContext {
  readonly story: StagedScenario
  readonly sight: NodeObservations
  readonly nowMs: number
  readonly pool: Pool
  readonly network: ReturnType<typeof createSimNetwork>
}

function inputOf({
  story: scenario,
  sight: observed,
  nowMs,
  pool,
  network
}: StepContext): DecideInput {
  const open = scenario.open === true
  const aggregate = fakeAggregate(observed)
  const [before, nodes] = observed.census ?? [0, 0]
  const view: PoolView = {
    finalVerdicts: () => ({ completed: [], halted: [] }),
    presence: new Map(),
    rollout: (hex) => rolloutsOf(network.trustState).get(hex) ?? null,
    aggregate: () => aggregate,
    reporters: () => fakeReporters(observed),
    verdicts: () =>
      observed.verdict ? { ...observed.verdict, voters: 64 } : { tag: 'none', voters: 0 },
    members: () => [],
    census: () => ({ ...pool.census(nowMs), nodes, before }),
    isOpen: open,
    memberOf: () => null,
    tiers: () => [1, 0, 0],
    heldByWeight: () => new Map(),
    isHeavy: () => false,
    lacksReport: () => false,
    lacksVerdict: () => false,
    brakes: (hex) => ({
      ...pool.brakes(hex, nowMs),
      ...(observed.braked === true ? { active: [], untilMs: nowMs + HOUR } : {})
    }),
    attestations: (hex, index) => pool.attestations(hex, index, nowMs),
    freshness: () => pool.freshness(nowMs),
    claim: () => null,
    shadows: (hex) => pool.shadows(hex),
    lacksShadow: () => false,
    votes: (hex) => pool.votes(hex),
    endorsement: (hex) => pool.endorsement(hex, nowMs)
  }
  return {
    nowMs,
    trustState: network.trustState,
    pool: view,
    self: {
      nodeKey: new Uint8Array(32).fill(9),
      member: true,
      platform: 'linux-x64',
      channel: 'stable',
      tier: 0,
      level: 'auto',
      hold: false,
      pinned: null,
      skipped: [],
      applied: []
    },
    node: {
      running: network.old,
      previous: null,
      quarantine: [],
      staged: null,
      busy: null,
      upgrade: null
    },
    network: {
      peers: 9,
      settledSince: () => observed.settled === true,
      coverage: () => (observed.coverage ?? 100) * 10_000,
      clockSkewMs: observed.skewMs ?? null,
      trustSettled: true
    },
    memory: emptyMemory
  }
}

function fakeAggregate({ stages = {}, silent = 0 }: NodeObservations): Aggregate {
  const list = Object.entries(stages).map(([stage, counts]) => ({ stage: Number(stage), counts }))
  const sum = (at: number) => list.reduce((all, { counts }) => all + (counts[at] ?? 0), 0)
  const byStage: Aggregate['stages'][number][] = []
  for (const { stage, counts } of list) {
    const [canaries, controls, canariesFailed, , canariesDone] = counts
    byStage[stage] = {
      stage,
      canaries,
      baseline: controls,
      canariesFailed,
      canariesDone,
      measured: 0,
      pending: 0
    }
  }
  return {
    confirmed: 0,
    measured: 0,
    held: 0,
    blocks: list.map(({ stage, counts: [nT, nC, x, y] }) => ({
      stage,
      checkpoint: 0,
      stratum: 0,
      x,
      y,
      nT,
      nC
    })),
    x: sum(2),
    n: sum(0),
    failed: sum(2),
    done: sum(4),
    baselineEnrolled: sum(1),
    strata: [{ stratum: 0, x: sum(2), n: sum(0) }],
    stages: byStage,
    readings: () => [],
    distinctBaseline: () => ({ failed: sum(3), enrolled: sum(1) }),
    silence: () => ({ canaries: silent, baseline: 0 })
  }
}

function fakeReporters({
  tries = 0,
  controlTries = 0,
  soloOk,
  stages = {}
}: NodeObservations): ReturnType<PoolView['reporters']> {
  const base = {
    hex: 'aa',
    key: new Uint8Array(32),
    arm: 'canary' as const,
    stage: 1,
    rank: 0n,
    ownStage: 0,
    stratum: 0,
    operator: 'one',
    receivedMs: simEpochMs,
    reports: [],
    conflict: false
  }
  const pass = { kind: 'passed', finding: 'healthy', age: 2, failures: 0 } as const
  const reporting = (found: Result, failures: number) => {
    const result = { ...found, failures }
    return { ...base, result, live: { idHex: '', chars: '', dataMask: 0, result, metrics: [] } }
  }
  const own = soloOk === true ? pass : enrolment
  const control = { ...reporting(own, controlTries), arm: 'baseline' as const }
  // As in a real pool, a stage that counts successes has their reporters.
  const passed = Object.entries(stages)
    .filter(([, [, , failed, , done]]) => done > failed)
    .map(([stage]) => ({
      ...reporting({ ...pass, age: 5 }, 0),
      hex: `b${stage}`,
      stage: Number(stage)
    }))
  return [
    ...passed,
    ...(tries > 0 || soloOk === true ? [reporting(own, tries)] : []),
    ...(controlTries > 0 ? [control] : [])
  ]
}
