/** Validates policies. */
import { DAY, MINUTE, PPM, SECOND, HOUR } from '../../base/units.ts'
import { policyTags } from '../../records/authority/statement-body.ts'
import type { Policy, Stage } from '../../records/authority/policy.ts'
import type { Release } from '../../records/authority/release.ts'
import { analysisTermsOf } from '../../records/authority/analysis-extension.ts'
import { followerSpreadOf, strataOf } from '../../records/authority/policy-extensions.ts'
import { ballotOf, endorserOf } from '../../records/authority/approval-extensions.ts'
import { defaultPolicy, reportersPerRolloutMax } from './defaults.ts'
import { metricsOf, stopsOf } from './gate-extensions.ts'
import { parseSelector } from './selector.ts'
import { rejectField } from './field-readers.ts'

const reportersPerStageMax = 3_200

/** Limits that the schema of plans states too, in the units of a policy file. */
export const gateRanges = {
  alpha: { minimum: 0.001, maximum: 0.05 },
  beta: { minimum: 0.001, maximum: 0.2 },
  holdAt: { minimum: 2, maximum: 100 },
  rho0: { minimum: 1, maximum: 3 },
  epsilon: { minimum: 0.0001, maximum: 0.05 }
} as const

/**
 * Throws `POLICY_INVALID` with the path of the first invalid or unsupported field. `propose`
 * rejects such a policy, and nodes hold its release. `kind` is the release's kind.
 */
export function checkPolicy(policy: Policy, kind: Release['kind'] = 'code'): void {
  checkPlan(policy.plan)
  checkGate(policy.gate)
  const { halt, approvals, time, mode } = policy
  checkShare('undoUpTo', halt.undoUpToPpm, 0, 100_000)
  checkDuration('undoSpread', halt.undoSpreadMs, 0, DAY)
  checkRange('shadow.first', approvals.minShadows, 1, 64)
  checkRange('shadow.failures', approvals.shadowFailuresToHalt, 1, approvals.minShadows)
  checkDuration('followerSpread', followerSpreadOf(policy), 0, 30 * DAY)
  checkDuration('shadow.wait', approvals.shadowWaitMs, 0, 14 * DAY)
  checkDuration('deadlines.report', time.reportMs, 1, 14 * DAY)
  checkDuration('deadlines.start', time.startMs, 1, DAY)
  for (const name of ['downloadMs', 'migrateMs', 'shadowMs', 'trialMs'] as const) {
    checkDuration(`deadlines.${name.slice(0, -2)}`, time[name], 0, 14 * DAY)
  }
  checkRange('retry.host', time.retryHost, 0, 10)
  const { protoLow, protoHigh } = policy.targeting.requires
  checkRange('requires.protocol', protoLow, 1, protoHigh)
  if (mode.control !== 'observe') {
    const reason = policy.plan.small
      ? 'plan small has no controls'
      : 'a params release does not restart nodes'
    if (policy.plan.small || kind === 'params') rejectField('gate.control', reason)
  }
  if (time.endAtMs > 0 && time.endAtMs <= time.startAtMs)
    rejectField('end', 'must be after `start`')
  checkReservedFields(policy)
  time.windows.forEach(({ startMinute, lengthMs }, i) => {
    checkRange(`windows[${i}].start`, startMinute, 0, 24 * 60 - 1)
    checkDuration(`windows[${i}].length`, lengthMs, 10 * MINUTE, 7 * DAY)
  })
  const { selector } = policy.targeting
  if (selector !== '' && parseSelector(selector) === null) failUnsupported('selector', selector)
  checkExtensions(policy)
}

/**
 * Rejects non-default values of fields this version does not implement, so that signers never rely
 * on a setting that is ignored.
 */
function checkReservedFields({ time, health }: Policy): void {
  const known = defaultPolicy
  const fixed: readonly (readonly [string, unknown, unknown])[] = [
    ['retry.timedOut', time.retryTimedOut, known.time.retryTimedOut],
    ['maxParallel', time.maxParallel, known.time.maxParallel],
    ['endBehavior', time.endBehavior, known.time.endBehavior],
    ['endOfLife', time.endOfLifeMs, known.time.endOfLifeMs],
    ['health.badFor', health.badForMs, known.health.badForMs],
    ['health.crashLoop.max', health.crashMax, known.health.crashMax],
    ['health.crashLoop.within', health.crashWithinMs, known.health.crashWithinMs],
    ['health.boots', health.boots, known.health.boots]
  ]
  for (const [path, value, supported] of fixed)
    if (value !== supported) failUnsupported(path, String(value))
}

/** Every critical extension must be known and fully readable. */
function checkExtensions(policy: Policy): void {
  const known: readonly number[] = Object.values(policyTags)
  const critical = policy.ext.find(({ tag }) => tag < 128 && !known.includes(tag))
  if (critical !== undefined) failUnsupported('ext', `tag ${critical.tag}`)
  if (metricsOf(policy) === null) rejectField('gate.metrics', 'the list cannot be read')
  if (stopsOf(policy) === null) rejectField('extraStop', 'the list cannot be read')
  if (analysisTermsOf(policy.ext) === null) rejectField('analysis', 'the settings cannot be read')
  const strata = strataOf(policy.ext)
  if (strata === 'unreadable') rejectField('gate.strata', 'the list cannot be read')
  const unread = strata === 'none' ? undefined : strata.find((test) => parseSelector(test) === null)
  if (unread !== undefined) failUnsupported('gate.strata', unread)
  const error = findApprovalError(policy)
  if (error !== null) rejectField(...error)
  const names = metricsOf(policy)?.map(({ name }) => name) ?? []
  if (new Set(names).size < names.length) rejectField('gate.metrics', 'duplicate metric name')
}

function checkPlan(plan: Policy['plan']): void {
  checkRange('plan.nodes', plan.nodes, 1, Number.MAX_SAFE_INTEGER)
  checkRange('plan.stages', plan.stages.length, 1, 64)
  checkShare('holdBack', plan.holdBackPpm, 0, 100_000)
  checkFactor('jitter', plan.jitter, 0, 1_000)
  checkDuration('prefetch', plan.prefetchMs, 0, 14 * DAY)
  checkDuration('fillWithin', plan.fillWithinMs, 1, 90 * DAY)
  if (plan.small) {
    checkRange('plan.members', plan.members, 1, 1_000)
    if (plan.stages.length !== 1) rejectField('stages', 'plan small must have exactly one stage')
  } else if (plan.members !== 0) {
    rejectField('plan.members', 'is only valid for plan small')
  }
  let total = 0
  let previous: Stage | null = null
  plan.stages.forEach((stage, i) => {
    checkStage(stage, i, plan.small)
    checkStageOrder(stage, previous, i)
    total += stage.maxCanaries + stage.maxBaseline
    previous = stage
  })
  if (total > reportersPerRolloutMax) {
    rejectField('stages', `${total} reporters exceed the limit of ${reportersPerRolloutMax}`)
  }
  const last = plan.stages[plan.stages.length - 1]
  if (last?.sharePpm !== PPM)
    rejectField(`stages[${plan.stages.length - 1}].share`, 'the last stage must reach 100 %')
}

function checkStage(stage: Stage, i: number, small: boolean): void {
  const path = `stages[${i}]`
  checkShare(`${path}.share`, stage.sharePpm, 1, PPM)
  checkDuration(`${path}.bake`, stage.bakeMs, SECOND, 14 * DAY)
  checkRange(`${path}.population`, stage.population, 0, 1)
  checkRange(`${path}.approve`, stage.approve, 0, 2)
  if (small) {
    checkRange(`${path}.treated`, stage.maxCanaries, 1, 1_000)
    checkRange(`${path}.controls`, stage.maxBaseline, 0, 0)
    return
  }
  checkRange(`${path}.treated`, stage.maxCanaries, 25, 2_400)
  checkRange(`${path}.controls`, stage.maxBaseline, 25, 2_400)
  checkRange(
    `${path}.treated + controls`,
    stage.maxCanaries + stage.maxBaseline,
    50,
    reportersPerStageMax
  )
  checkRange(`${path}.minTreated`, stage.minCanaries, 0, stage.maxCanaries)
  checkRange(`${path}.minBaseline`, stage.minBaseline, 0, stage.maxBaseline)
}

/** Shares must rise within a cohort. The fixed release's cohort comes first and ends at 100 %. */
function checkStageOrder(stage: Stage, previous: Stage | null, i: number): void {
  if (previous === null) return
  const path = `stages[${i}].share`
  if (previous.population === stage.population) {
    if (stage.sharePpm <= previous.sharePpm) {
      rejectField(
        path,
        `shares must increase, but ${exactShare(stage.sharePpm)} follows ${exactShare(previous.sharePpm)}`
      )
    }
    return
  }
  if (previous.population < stage.population)
    rejectField(
      `stages[${i}].population`,
      'stages for the nodes on the fixed release must come first'
    )
  if (previous.sharePpm !== PPM) rejectField(path, 'the preceding stages must end at 100 %')
}

function checkGate(gate: Policy['gate']): void {
  checkScaled('alpha', gate.alphaPpm, PPM)
  checkScaled('beta', gate.betaPpm, PPM)
  checkScaled('holdAt', gate.holdAt, 1_000)
  checkScaled('rho0', gate.rho0, 1_000)
  checkScaled('epsilon', gate.epsilonPpm, PPM)
  checkShare('gate.hardCeiling', gate.hardCeilingPpm, 1_000, 500_000)
  checkShare('gate.riskPerStage', gate.riskPerStagePpm, 100, 100_000)
  checkShare('gate.coverage', gate.coveragePpm, 900_000, PPM)
  checkShare('gate.liarBudget', gate.liarBudgetPpm, 0, 100_000)
  checkShare('gate.operatorCap', gate.operatorCapPpm, 0, PPM)
  checkDuration('gate.settle', gate.settleMs, 100, DAY)
  checkDuration('gate.openHold', gate.openBlockMs, 0, 7 * DAY)
  checkDuration('gate.windowsOpen', gate.windowsOpenMs, 0, DAY)
  if (gate.checkpointsMs.length !== 5)
    rejectField('gate.checkpoints', 'must list exactly five durations')
  gate.checkpointsMs.forEach((age, i) => {
    checkDuration(`gate.checkpoints[${i}]`, age, 1, 90 * DAY)
    const previous = gate.checkpointsMs[i - 1] ?? 0
    if (age <= previous) rejectField(`gate.checkpoints[${i}]`, 'checkpoints must increase')
  })
}

function failUnsupported(path: string, value: string): never {
  return rejectField(path, `${value} is not supported by this version`)
}

// Range checks on policy fields. Errors show values in the units of a policy file.

type RangeCheck = (path: string, value: number, low: number, high: number) => void

function rangeCheck(format: (value: number) => string): RangeCheck {
  return (path, value, low, high) => {
    // Written as a positive test so that NaN fails.
    if (Number.isSafeInteger(value) && value >= low && value <= high) return
    rejectField(path, `must be from ${format(low)} to ${format(high)}, not ${format(value)}`)
  }
}

const durationUnits = [
  [DAY, 'd'],
  [HOUR, 'h'],
  [MINUTE, 'm'],
  [SECOND, 's']
] as const

/** Never rounds, or a value just outside the range would look like its bound. */
function exactDuration(ms: number): string {
  if (ms === 0) return '0s'
  const [size, unit] = durationUnits.find(([unitMs]) => ms % unitMs === 0) ?? [1, 'ms']
  return `${ms / size}${unit}`
}

const exactShare = (ppm: number): string => `${ppm / (PPM / 100)}%`

const checkRange = rangeCheck(String)
const checkDuration = rangeCheck(exactDuration)
const checkShare = rangeCheck(exactShare)
const checkFactor = rangeCheck((thousandths) => String(thousandths / 1_000))

/** `stored` is the file's number times `scale`. */
function checkScaled(name: keyof typeof gateRanges, stored: number, scale: number): void {
  const { minimum, maximum } = gateRanges[name]
  const check = rangeCheck((value) => String(value / scale))
  check(`gate.${name}`, stored, Math.round(minimum * scale), Math.round(maximum * scale))
}

/** Returns the path and reason of the first invalid term of a vote or an endorsement, or null. */
function findApprovalError({ approvals, ext }: Policy): readonly [string, string] | null {
  if (ballotOf(ext) === 'unreadable') return ['votes', 'the terms cannot be read']
  if (endorserOf(ext) === 'unreadable') return ['endorse', 'the key cannot be read']
  const { votesNeedPpm, votesWithinMs } = approvals
  if (votesNeedPpm === 0) return null
  const isInRange = votesWithinMs >= MINUTE && votesWithinMs <= 90 * DAY
  return isInRange ? null : ['votes.within', 'must be between 1 minute and 90 days']
}
