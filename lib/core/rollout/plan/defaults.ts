/** The default rollout policy. */
import { DAY, HOUR, MINUTE, SECOND } from '../../base/units.ts'
import { defaultTrialMs, type Policy } from '../../records/authority/policy.ts'

/** Nodes report outcomes at these times after switching. */
const defaultCheckpointsMs: readonly number[] = [5 * MINUTE, 15 * MINUTE, HOUR, 4 * HOUR, DAY]

/** Bounds the evidence a node stores per rollout, regardless of the signed policy. */
export const reportersPerRolloutMax = 14_400

/** A block becomes a stall after this many bake periods. */
export const stallBakes = 3

/** A preset replaces the plan, and a policy file overrides individual values. */
export const defaultPolicy: Policy = {
  mode: {
    level: 'auto',
    critical: false,
    urgent: false,
    consent: 'none',
    order: 'leastResponsible',
    bypass: 3,
    control: 'observe'
  },
  plan: {
    nodes: 1,
    small: true,
    members: 1,
    stages: [
      {
        population: 0,
        sharePpm: 1_000_000,
        bakeMs: 15 * MINUTE,
        maxCanaries: 1,
        maxBaseline: 0,
        minCanaries: 0,
        minBaseline: 0,
        approve: 0
      }
    ],
    holdBackPpm: 30_000,
    jitter: 250,
    prefetchMs: 0,
    fillWithinMs: 7 * DAY
  },
  gate: {
    alphaPpm: 10_000,
    betaPpm: 50_000,
    holdAt: 10_000,
    rho0: 1_200,
    epsilonPpm: 5_000,
    hardCeilingPpm: 50_000,
    riskPerStagePpm: 10_000,
    coveragePpm: 900_000,
    liarBudgetPpm: 10_000,
    operatorCapPpm: 10_000,
    settleMs: 60 * SECOND,
    openBlockMs: DAY,
    windowsOpenMs: 5 * MINUTE,
    failFast: 'auto',
    checkpointsMs: defaultCheckpointsMs
  },
  halt: { onHalt: 'undo', undoUpToPpm: 100_000, undoSpreadMs: 10 * MINUTE },
  approvals: {
    shadow: 'prefer',
    minShadows: 5,
    shadowFailuresToHalt: 2,
    shadowWaitMs: HOUR,
    attest: 0,
    votesNeedPpm: 0,
    votesAgainstPpm: 200_000,
    votesWithinMs: DAY
  },
  time: {
    downloadMs: DAY,
    migrateMs: 10 * MINUTE,
    startMs: MINUTE,
    shadowMs: MINUTE,
    trialMs: defaultTrialMs,
    reportMs: 5 * MINUTE,
    retryHost: 3,
    retryTimedOut: 2,
    maxParallel: 0,
    startAtMs: 0,
    endAtMs: 0,
    endBehavior: 'stop',
    windows: [],
    endOfLifeMs: 0
  },
  targeting: {
    selector: '',
    from: null,
    barriers: [],
    deadends: [],
    requires: { daemon: '', protoLow: 1, protoHigh: 255, schemas: [], eras: [] }
  },
  health: { badForMs: 10 * SECOND, crashMax: 3, crashWithinMs: MINUTE, boots: 3 },
  ext: []
}
