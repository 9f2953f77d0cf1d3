/** The on-disk JSON format of `RolloutMemory`. */
import type { Metric } from '../../records/evidence/types.ts'
import * as json from '../../records/json-format.ts'
import type { OwnUpgrade } from './input.ts'
import {
  analysisMarks,
  phases,
  type CensusMemory,
  type EraSignalMemory,
  type FollowerDelay,
  type OwnEnrolment,
  type RolloutMemory,
  type Run,
  type SmallPlanState,
  type StagedPlanState,
  type Suspension
} from './memory.ts'

export const causeFormat = json.oneOf(
  'none',
  'crash-loop',
  'health',
  'taken-back',
  'egress',
  'migration',
  'hand-over',
  'shadow'
)

/** The node's `treatment` note and the library's `trial`. The release is stored as z32. */
export const ownUpgradeFormat = json.object<
  Omit<OwnUpgrade, 'release'> & { readonly release: string }
>({
  release: ['release', json.id],
  resume: ['resume', json.number],
  startedMs: ['startedMs', json.number],
  state: ['state', json.oneOf('running', 'failed')],
  cause: ['cause', causeFormat],
  tries: ['tries', json.number]
})

const metric = json.object<Metric>({
  checkpoint: ['checkpoint', json.number],
  metric: ['metric', json.number],
  bucket: ['bucket', json.number]
})

const failure = json.object<NonNullable<OwnEnrolment['failed']>>({
  cause: ['cause', causeFormat],
  tries: ['tries', json.number]
})

const enrolment = json.object<OwnEnrolment>({
  arm: ['arm', json.renamed({ canary: 'treated', baseline: 'control' })],
  stage: ['stage', json.number],
  stratum: ['stratum', json.number],
  enrolMs: ['enrolMs', json.number],
  isReporter: ['speaks', json.boolean],
  seq: ['seq', json.number],
  mark: ['mark', json.optional(json.oneOf(...analysisMarks))],
  isFinished: ['over', json.boolean],
  isOutOfTurn: ['outOfTurn', json.optional(json.oneOf(true))],
  restarts: ['restarts', json.optional(json.oneOf(true))],
  sinceMs: ['sinceMs', json.optional(json.number)],
  reserve: ['reserve', json.optional(json.boolean)],
  dataMask: ['dataMask', json.optional(json.number)],
  metrics: ['metrics', json.optional(json.array(metric))],
  failed: ['failed', json.optional(failure)]
})

const suspension = json.object<Suspension>({
  sinceMs: ['sinceMs', json.number],
  isManual: ['byPeople', json.boolean]
})

/** Every version has stored the fields of both kinds of plan side by side. */
type StoredRun = Omit<Run, 'small' | 'staged'> & SmallPlanState & StagedPlanState

const storedRun = json.object<StoredRun>({
  resume: ['resume', json.number],
  phase: ['phase', json.oneOf(...phases)],
  stage: ['stage', json.number],
  seenMs: ['seenMs', json.number],
  startMs: ['startMs', json.number],
  bakeMs: ['bakeMs', json.nullable(json.number)],
  bakeTimes: ['bakeTimes', json.oneOf(1, 2)],
  enrolledAtBake: ['enrolledAtBake', json.number],
  held: ['held', json.boolean],
  heldSinceMs: ['heldSinceMs', json.nullable(json.number)],
  suspension: ['stood', json.optional(json.nullable(suspension))],
  lapsedMs: ['lapsedMs', json.optional(json.nullable(json.number))],
  openHeldMs: ['openHeldMs', json.optional(json.number)],
  solo: ['solo', json.boolean],
  awaitsBroken: ['awaitsBroken', json.optional(json.boolean)],
  unchecked: ['unchecked', json.optional(json.boolean)],
  isShadowReported: ['toldShadow', json.optional(json.boolean)],
  isCatchingUp: ['away', json.boolean],
  crossedMs: ['crossedMs', json.nullable(json.number)],
  haltStage: ['haltStage', json.nullable(json.number)],
  learnedMs: ['learnedMs', json.nullable(json.number)],
  enrolments: ['mine', json.array(enrolment)],
  verdictStage: ['saidStage', json.number],
  verdictKind: ['saidWord', json.oneOf('none', 'widen-to', 'halted', 'completed')],
  nextMs: ['nextMs', json.nullable(json.number)],
  front: ['front', json.record(json.number)],
  late: ['late', json.array(json.string)],
  hasDoubledDeadlines: ['doubled', json.boolean],
  reservesActive: ['calledUp', json.optional(json.boolean)],
  failedMs: ['failedMs', json.nullable(json.number)],
  failedTries: ['failedTries', json.number],
  departed: ['departed', json.optional(json.array(json.string))]
})

function fromStored(stored: StoredRun): Run {
  const { nextMs, front, late, hasDoubledDeadlines, ...notSmall } = stored
  const { bakeMs, bakeTimes, enrolledAtBake, held, solo, ...rest } = notSmall
  const { openHeldMs, reservesActive, awaitsBroken, unchecked, isShadowReported, ...common } = rest
  const staged = {
    bakeMs,
    bakeTimes,
    enrolledAtBake,
    held,
    solo,
    ...(openHeldMs !== undefined && { openHeldMs }),
    ...(reservesActive !== undefined && { reservesActive }),
    ...(awaitsBroken !== undefined && { awaitsBroken }),
    ...(unchecked !== undefined && { unchecked }),
    ...(isShadowReported !== undefined && { isShadowReported })
  }
  return { ...common, small: { nextMs, front, late, hasDoubledDeadlines }, staged }
}

const run = json.converted(storedRun, fromStored, ({ small, staged, ...common }) => ({
  ...common,
  ...small,
  ...staged
}))

const census = json.object<CensusMemory>({
  anchor: ['anchor', json.string],
  interval: ['interval', json.number],
  dueMs: ['dueMs', json.number],
  isPublished: ['said', json.boolean],
  reportedAnchors: ['told', json.array(json.string)],
  quietUntil: ['quietUntil', json.optional(json.number)],
  reportsFrom: ['reportsFrom', json.optional(json.number)],
  seen: ['seen', json.optional(json.number)]
})

const eraSignal = json.object<EraSignalMemory>({
  anchor: ['anchor', json.string],
  interval: ['interval', json.number],
  dueMs: ['dueMs', json.number],
  reportedAnchors: ['told', json.array(json.string)]
})

const followerDelay = json.object<FollowerDelay>({
  followers: ['followers', json.number],
  startMs: ['startMs', json.number],
  stoppedMs: ['stoppedMs', json.nullable(json.number)]
})

/** Stored in the node's `rollout` note and in the library's `memory.json`. */
export const rolloutMemoryFormat = json.object<RolloutMemory>({
  v: ['v', json.oneOf(1)],
  runs: ['runs', json.record(run)],
  census: ['census', json.nullable(census)],
  aborted: ['aborted', json.record(json.number)],
  firstSeen: ['firstSeen', json.optional(json.record(json.number))],
  followerDelays: ['followerDelays', json.optional(json.record(followerDelay))],
  eraSignal: ['eraWord', json.optional(json.nullable(eraSignal))]
})
