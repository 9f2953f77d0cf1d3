import { DAY, HOUR, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import type { Policy, Stage } from '../../../lib/core/records/authority/policy.ts'

/** A shortened `standard` plan: four stages with ten-minute bakes. */
const testStages: readonly Stage[] = [50_000, 250_000, 500_000, 1_000_000].map((sharePpm) => ({
  population: 0,
  sharePpm,
  bakeMs: 10 * MINUTE,
  maxCanaries: 200,
  maxBaseline: 600,
  minCanaries: 10,
  minBaseline: 10,
  approve: 0
}))

export interface PolicyChanges {
  readonly mode?: Partial<Policy['mode']>
  readonly plan?: Partial<Policy['plan']>
  readonly gate?: Partial<Policy['gate']>
  readonly halt?: Partial<Policy['halt']>
  readonly approvals?: Partial<Policy['approvals']>
  readonly time?: Partial<Policy['time']>
  readonly targeting?: Partial<Policy['targeting']>
  readonly health?: Partial<Policy['health']>
}

/** A valid policy with the defaults of the schema; change groups of it by name. */
export function testPolicy(changes: PolicyChanges = {}): Policy {
  return {
    mode: {
      level: 'auto',
      critical: false,
      urgent: false,
      consent: 'none',
      order: 'leastResponsible',
      bypass: 3,
      control: 'observe',
      ...changes.mode
    },
    plan: {
      nodes: 2_000,
      small: false,
      members: 0,
      stages: testStages,
      holdBackPpm: 30_000,
      jitter: 250,
      prefetchMs: 30 * MINUTE,
      fillWithinMs: HOUR,
      ...changes.plan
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
      settleMs: MINUTE,
      openBlockMs: DAY,
      windowsOpenMs: 5 * MINUTE,
      failFast: 'auto',
      checkpointsMs: [5 * MINUTE, 15 * MINUTE, HOUR, 4 * HOUR, DAY],
      ...changes.gate
    },
    halt: { onHalt: 'undo', undoUpToPpm: 100_000, undoSpreadMs: 10 * MINUTE, ...changes.halt },
    approvals: {
      shadow: 'prefer',
      minShadows: 5,
      shadowFailuresToHalt: 2,
      shadowWaitMs: HOUR,
      attest: 0,
      votesNeedPpm: 0,
      votesAgainstPpm: 200_000,
      votesWithinMs: DAY,
      ...changes.approvals
    },
    time: {
      downloadMs: DAY,
      migrateMs: 10 * MINUTE,
      startMs: MINUTE,
      shadowMs: MINUTE,
      trialMs: 10 * MINUTE,
      reportMs: 10 * MINUTE,
      retryHost: 3,
      retryTimedOut: 2,
      maxParallel: 0,
      startAtMs: 0,
      endAtMs: 0,
      endBehavior: 'stop',
      windows: [],
      endOfLifeMs: 0,
      ...changes.time
    },
    targeting: {
      selector: '',
      from: null,
      barriers: [],
      deadends: [],
      requires: { daemon: '', protoLow: 1, protoHigh: 1, schemas: [], eras: [] },
      ...changes.targeting
    },
    health: {
      badForMs: 10 * SECOND,
      crashMax: 3,
      crashWithinMs: MINUTE,
      boots: 3,
      ...changes.health
    },
    ext: []
  }
}
