/** The binary format of a release's rollout policy. */
import type { Bytes } from '../../base/bytes.ts'
import { releaseBytesMax } from '../../base/limits.ts'
import {
  decodeWhole,
  encodeWhole,
  refine,
  withReadCache,
  struct,
  type Codec
} from '../codec/codec.ts'
import { ext, inOrder, list, opt, times, type Ext } from '../codec/collections.ts'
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

/** One stage of the plan. */
export interface Stage {
  /** 0 for all nodes, 1 for those on the release that this one `fixes`. */
  readonly population: number
  readonly sharePpm: number
  readonly bakeMs: number
  /** How many nodes of each arm report. */
  readonly maxCanaries: number
  readonly maxControls: number
  /** The quotas: how many must have enrolled before the bake starts. */
  readonly minCanaries: number
  readonly minControls: number
  /** 0 none, 1 a quorum `widen`, 2 each operator's `apply`. */
  readonly approve: number
}

/** An (epoch, seq) order bound. */
export interface OrderBound {
  readonly epoch: number
  readonly seq: number
}

/** A weekly maintenance window. */
export interface Window {
  /** Bit 0 is Monday. */
  readonly days: number
  readonly startMinute: number
  readonly lengthMs: number
  readonly tz: string
}

/** A barrier (a release that cannot be skipped) or a dead end. */
export interface Waypoint {
  readonly release: Bytes
  readonly reason: string
}

/**
 * A policy as it is signed. All fields are required and listed in wire order. `checkPolicy`
 * validates the ranges, at `propose` and again on every node.
 */
export interface Policy {
  readonly mode: {
    readonly level: 'notify' | 'stage' | 'auto'
    readonly critical: boolean
    readonly urgent: boolean
    readonly consent: 'none' | 'notify' | 'ask'
    readonly order: 'leastResponsible' | 'random'
    /** Bit 0 manual, bit 1 critical. */
    readonly bypass: number
    readonly control: 'observe' | 'sham-restart'
  }
  readonly plan: {
    /** Fleet size from the census when the plan was compiled. */
    readonly nodes: number
    readonly small: boolean
    /** Members when proposed, plan `small` only, else 0. */
    readonly members: number
    readonly stages: readonly Stage[]
    readonly holdBackPpm: number
    /** Thousandths of the bake. */
    readonly jitter: number
    readonly prefetchMs: number
    readonly fillWithinMs: number
  }
  readonly gate: {
    readonly alphaPpm: number
    readonly betaPpm: number
    /** Thousandths. */
    readonly holdAt: number
    /** Thousandths. */
    readonly rho0: number
    readonly epsilonPpm: number
    readonly hardCeilingPpm: number
    readonly riskPerStagePpm: number
    readonly coveragePpm: number
    readonly liarBudgetPpm: number
    readonly operatorCapPpm: number
    readonly settleMs: number
    readonly openHoldMs: number
    readonly windowsOpenMs: number
    readonly failFast: 'auto' | 'off'
    /** Exactly five, rising. */
    readonly checkpointsMs: readonly number[]
  }
  readonly halt: {
    readonly onHalt: 'undo' | 'stop'
    readonly undoUpToPpm: number
    readonly undoSpreadMs: number
  }
  readonly approvals: {
    readonly shadow: 'off' | 'prefer' | 'require'
    readonly minShadows: number
    readonly shadowFailuresToHalt: number
    readonly shadowWaitMs: number
    /** Organisations that must attest. */
    readonly attest: number
    readonly votesNeedPpm: number
    readonly votesAgainstPpm: number
    readonly votesWithinMs: number
  }
  readonly time: {
    readonly downloadMs: number
    readonly migrateMs: number
    readonly startMs: number
    readonly shadowMs: number
    readonly trialMs: number
    readonly reportMs: number
    readonly retryHost: number
    readonly retryTimedOut: number
    readonly maxParallel: number
    /** 0 if unset. */
    readonly startAtMs: number
    /** 0 if unset. */
    readonly endAtMs: number
    readonly endBehavior: 'stop' | 'cancel' | 'force'
    readonly windows: readonly Window[]
    /** 0 if unset. */
    readonly endOfLifeMs: number
  }
  readonly targeting: {
    readonly selector: string
    readonly from: { readonly min: OrderBound; readonly max: OrderBound } | null
    readonly barriers: readonly Waypoint[]
    readonly deadends: readonly Waypoint[]
    readonly requires: {
      readonly daemon: string
      readonly protoLow: number
      readonly protoHigh: number
      readonly schemas: readonly number[]
      readonly eras: readonly string[]
    }
  }
  readonly health: {
    readonly badForMs: number
    readonly crashMax: number
    readonly crashWithinMs: number
    readonly boots: number
  }
  readonly ext: readonly Ext[]
}

/** The error for unknown enum values. Nodes hold such a release rather than guess. */
const INVALID = 'POLICY_INVALID'
const flag: Codec<boolean> = oneOf<boolean>([false, true], INVALID)
const upTo = (max: number): Codec<number> => within(u8, { min: 0, max, code: INVALID })

const stage: Codec<Stage> = struct({
  population: upTo(1),
  sharePpm: ppm,
  bakeMs: ms,
  maxCanaries: uint,
  maxControls: uint,
  minCanaries: uint,
  minControls: uint,
  approve: upTo(2)
})

const window: Codec<Window> = struct({
  days: upTo(0x7f),
  startMinute: u16,
  lengthMs: ms,
  tz: text(64)
})

const waypoint: Codec<Waypoint> = struct({ release: id, reason: note(64) })

const bound: Codec<OrderBound> = struct({ epoch: uint, seq: u32 })

const mode: Codec<Policy['mode']> = struct({
  level: oneOf(['notify', 'stage', 'auto'], INVALID),
  critical: flag,
  urgent: flag,
  consent: oneOf(['none', 'notify', 'ask'], INVALID),
  order: oneOf(['leastResponsible', 'random'], INVALID),
  bypass: upTo(3),
  control: oneOf(['observe', 'sham-restart'], INVALID)
})

const plan: Codec<Policy['plan']> = refine(
  struct({
    nodes: uint,
    small: flag,
    members: uint,
    stages: inOrder(64, stage),
    holdBackPpm: ppm,
    jitter: within(uint, { min: 0, max: 1_000, code: INVALID }),
    prefetchMs: ms,
    fillWithinMs: ms
  }),
  ({ small, members }, fail) => {
    if (!small && members !== 0) fail(INVALID, 'only a small plan may set members')
  }
)

const gate: Codec<Policy['gate']> = refine(
  struct({
    alphaPpm: ppm,
    betaPpm: ppm,
    holdAt: uint,
    rho0: uint,
    epsilonPpm: ppm,
    hardCeilingPpm: ppm,
    riskPerStagePpm: ppm,
    coveragePpm: ppm,
    liarBudgetPpm: ppm,
    operatorCapPpm: ppm,
    settleMs: ms,
    openHoldMs: ms,
    windowsOpenMs: ms,
    failFast: oneOf(['auto', 'off'], INVALID),
    checkpointsMs: times(5, ms)
  }),
  ({ checkpointsMs }, fail) => {
    const rising = checkpointsMs.every((at, index) => at > (checkpointsMs[index - 1] ?? -1))
    if (!rising) fail(INVALID, 'checkpoints must increase')
  }
)

const halt: Codec<Policy['halt']> = struct({
  onHalt: oneOf(['undo', 'stop'], INVALID),
  undoUpToPpm: within(ppm, { min: 0, max: 100_000, code: INVALID }),
  undoSpreadMs: ms
})

const approvals: Codec<Policy['approvals']> = struct({
  shadow: oneOf(['off', 'prefer', 'require'], INVALID),
  minShadows: u8,
  shadowFailuresToHalt: u8,
  shadowWaitMs: ms,
  attest: uint,
  votesNeedPpm: ppm,
  votesAgainstPpm: ppm,
  votesWithinMs: ms
})

const time: Codec<Policy['time']> = struct({
  downloadMs: ms,
  migrateMs: ms,
  startMs: ms,
  shadowMs: ms,
  trialMs: ms,
  reportMs: ms,
  retryHost: u8,
  retryTimedOut: u8,
  maxParallel: uint,
  startAtMs: ms,
  endAtMs: ms,
  endBehavior: oneOf(['stop', 'cancel', 'force'], INVALID),
  windows: list(8, window),
  endOfLifeMs: ms
})

const targeting: Codec<Policy['targeting']> = struct({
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

const health: Codec<Policy['health']> = struct({
  badForMs: ms,
  crashMax: u8,
  crashWithinMs: ms,
  boots: u8
})

/** The codec embedded in a release body. */
export const policy: Codec<Policy> = struct({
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

/** Throws `POLICY_INVALID`, `NOT_CANONICAL` or `OVER_LIMIT` for a value without canonical form. */
export function encodePolicy(value: Policy): Bytes {
  return encodeWhole(policy, value, 'policy')
}

/** Throws `POLICY_INVALID` for a value outside its list, `NOT_CANONICAL`, `OVER_LIMIT`. */
export function decodePolicy(bytes: Bytes): Policy {
  return decodeWhole(policy, bytes, { what: 'policy', bytesMax: releaseBytesMax })
}
