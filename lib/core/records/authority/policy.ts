/**
 * The binary format of a release's rollout policy. `plan` lists the stages: each upgrades a share of the
 * nodes (canaries) and compares them with others (baseline) for a bake time. `gate` sets the statistical test
 * for that. A `small` plan upgrades a few nodes at a time instead. `Ppm` is parts per million.
 */

import { releaseBytesMax } from '../../base/limits.ts'
import { MINUTE } from '../../base/units.ts'
import {
  refine,
  withReadCache,
  struct,
  encodeAndDecode,
  type Codec,
  type Infer
} from '../codec/codec.ts'
import { ext, inOrder, list, opt, times } from '../codec/collections.ts'
import {
  id,
  ms,
  name,
  note,
  oneOf,
  ppm,
  text,
  u16,
  u32,
  u8,
  uint,
  within
} from '../codec/primitives.ts'

/** The error for unknown enum values. Nodes do not install such a release, rather than guess. */
const INVALID = 'POLICY_INVALID'
const flag = oneOf<boolean>([false, true], INVALID)
const upTo = (max: number): Codec<number> => within(u8, { min: 0, max, code: INVALID })

/** One stage of the plan. */
export type Stage = Infer<typeof stage>
const stage = struct({
  /** 0 for all nodes, 1 for those on the release that this one `fixes`. */
  population: upTo(1),
  sharePpm: ppm,
  bakeMs: ms,
  /** The most canaries and baseline nodes that send reports. */
  maxCanaries: uint,
  maxBaseline: uint,
  /** How many of each must have joined the stage before its bake time starts. */
  minCanaries: uint,
  minBaseline: uint,
  /** 0 none, 1 a quorum `widen`, 2 each operator's `apply`. */
  approve: upTo(2)
})

/** A weekly maintenance window. */
export type Window = Infer<typeof window>
const window = struct({
  /** Bit 0 is Monday. */
  days: upTo(0x7f),
  startMinute: u16,
  lengthMs: ms,
  tz: text(64)
})

/** A barrier (a release that cannot be skipped) or a dead end. */
export type Waypoint = Infer<typeof waypoint>
const waypoint = struct({ release: id, reason: note(64) })

/** A position in the order of releases: by the network's epoch counter, then by the channel's `seq`. */
export type OrderBound = Infer<typeof bound>
const bound = struct({ epoch: uint, seq: u32 })

const mode = struct({
  level: oneOf(['notify', 'stage', 'auto'], INVALID),
  critical: flag,
  urgent: flag,
  consent: oneOf(['none', 'notify', 'ask'], INVALID),
  order: oneOf(['leastResponsible', 'random'], INVALID),
  /** Bit 0 manual, bit 1 critical. */
  bypass: upTo(3),
  control: oneOf(['observe', 'sham-restart'], INVALID)
})

const plan = refine(
  struct({
    /** The estimated number of nodes when the plan was compiled. */
    nodes: uint,
    small: flag,
    /** Members when proposed, plan `small` only, else 0. */
    members: uint,
    stages: inOrder(64, stage),
    holdBackPpm: ppm,
    /** Thousandths of the bake. */
    jitter: within(uint, { min: 0, max: 1_000, code: INVALID }),
    prefetchMs: ms,
    fillWithinMs: ms
  }),
  ({ small, members }, fail) => {
    if (!small && members !== 0) fail(INVALID, 'only a small plan may set members')
  }
)

const gate = refine(
  struct({
    alphaPpm: ppm,
    betaPpm: ppm,
    /** Thousandths. */
    holdAt: uint,
    /** Thousandths. */
    rho0: uint,
    epsilonPpm: ppm,
    hardCeilingPpm: ppm,
    riskPerStagePpm: ppm,
    coveragePpm: ppm,
    liarBudgetPpm: ppm,
    operatorCapPpm: ppm,
    settleMs: ms,
    openBlockMs: ms,
    windowsOpenMs: ms,
    failFast: oneOf(['auto', 'off'], INVALID),
    /** Exactly five, rising. */
    checkpointsMs: times(5, ms)
  }),
  ({ checkpointsMs }, fail) => {
    const rising = checkpointsMs.every((at, index) => at > (checkpointsMs[index - 1] ?? -1))
    if (!rising) fail(INVALID, 'checkpoints must increase')
  }
)

const halt = struct({
  onHalt: oneOf(['undo', 'stop'], INVALID),
  undoUpToPpm: within(ppm, { min: 0, max: 100_000, code: INVALID }),
  undoSpreadMs: ms
})

const approvals = struct({
  shadow: oneOf(['off', 'prefer', 'require'], INVALID),
  minShadows: u8,
  shadowFailuresToHalt: u8,
  shadowWaitMs: ms,
  /** Organisations that must attest. */
  attest: uint,
  votesNeedPpm: ppm,
  votesAgainstPpm: ppm,
  votesWithinMs: ms
})

const time = struct({
  downloadMs: ms,
  migrateMs: ms,
  startMs: ms,
  shadowMs: ms,
  trialMs: ms,
  reportMs: ms,
  retryHost: u8,
  retryTimedOut: u8,
  maxParallel: uint,
  /** 0 if unset. */
  startAtMs: ms,
  /** 0 if unset. */
  endAtMs: ms,
  endBehavior: oneOf(['stop', 'cancel', 'force'], INVALID),
  windows: list(8, window),
  /** 0 if unset. */
  endOfLifeMs: ms
})

const targeting = struct({
  selector: text(512),
  from: opt(struct({ min: bound, max: bound })),
  barriers: list(16, waypoint),
  deadends: list(16, waypoint),
  requires: struct({
    daemon: text(32),
    protoLow: u8,
    protoHigh: u8,
    schemas: list(16, uint),
    eras: list(16, name)
  })
})

const health = struct({
  badForMs: ms,
  crashMax: u8,
  crashWithinMs: ms,
  boots: u8
})

/**
 * A policy as it is signed. All fields are required and listed in wire order. `checkPolicy`
 * validates the ranges, at `propose` and again on every node.
 */
export type Policy = Infer<typeof policy>
export const policy = struct({
  mode: withReadCache(mode),
  plan: withReadCache(plan),
  gate: withReadCache(gate),
  halt: withReadCache(halt),
  approvals: withReadCache(approvals),
  time: withReadCache(time),
  targeting: withReadCache(targeting),
  health: withReadCache(health),
  ext
})

export const [encodePolicy, decodePolicy] = encodeAndDecode('policy', policy, releaseBytesMax)

export const defaultTrialMs = 10 * MINUTE

/** Whether a policy derives from `fast`. No other preset or plan file can shorten the trial. */
export function isFastPlan({ time: { trialMs } }: Policy): boolean {
  return trialMs < defaultTrialMs
}
