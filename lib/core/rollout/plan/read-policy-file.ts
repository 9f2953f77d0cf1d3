/** Converts a parsed policy file into the policy that is signed with a release. */
import { OtaError } from '../../base/errors.ts'
import type { Policy } from '../../records/authority/policy.ts'
import {
  withAnalysisTerms,
  defaultAnalysisTerms,
  type AnalysisTerms
} from '../../records/authority/analysis-extension.ts'
import { withStrata, strataMax, stratumBytesMax } from '../../records/authority/strata-extension.ts'
import { withFollowerSpread } from '../../records/authority/follower-extension.ts'
import { MINUTE, PPM, DAY } from '../../base/units.ts'
import { readApprovalTerms, withApprovalTerms } from './read-approval-terms.ts'
import { defaultPolicy } from './defaults.ts'
import {
  withGateExtensions,
  metricsMax,
  metricsOf,
  type MetricSpec,
  type ExtraStop,
  stopsMax
} from './gate-extensions.ts'
import { readTime, type TimeParser } from './read-timing.ts'
import { rejectReleaseLookup, readTargeting } from './read-targeting.ts'
import { checkPolicy } from './validate-policy.ts'
import {
  asIntermittent,
  compilePlan,
  type PlanCensus,
  presetFor,
  presets,
  defaultPrefetchMs,
  smallPolicy,
  withFixStages,
  withQuotas,
  type Preset,
  type StageDraft
} from './presets.ts'
import {
  oneOf,
  fixedValue,
  readCount,
  readDuration,
  readFactor,
  readFlag,
  readFraction,
  readList,
  readOptional,
  readShare,
  rejectField,
  Section,
  rejectValue,
  belongsInOtaJson,
  rejectKeys,
  readText,
  listOf
} from './field-readers.ts'
import { parseSelector } from './selector.ts'
import { isMetricName } from './metric-reading.ts'
import { isIntermittent as hasIntermittentPlan } from '../../records/authority/pace-extension.ts'

/** The policy, and the release fields that a policy file can also set. */
export interface PolicyFile {
  readonly policy: Policy
  /** Null where the file leaves it to the command line. */
  readonly channel: string | null
  readonly kind: 'params' | 'code' | 'stateful' | null
  readonly supersedes: string | null
  readonly fixes: string | null
  readonly floor: string | null
  /** It sets `gate.openHold`, which then also applies to failures. */
  readonly limitsBlock?: boolean
  /** It names no preset and sets no timing, so the network's default pace applies. */
  readonly hasDefaultPace?: boolean
}

/**
 * Reads a parsed JSON or TOML policy. Missing fields come from the preset or the defaults. Throws
 * `POLICY_INVALID` with the field's path: an unknown name, a NaN or an ambiguous share must never
 * widen a rollout.
 */
export function readPolicyFile(
  value: unknown,
  counted: PlanCensus,
  find = rejectReleaseLookup,
  parseTime: TimeParser = () => null
): PolicyFile {
  const file = new Section(value, '')
  // With a selector, this is the number of matching nodes.
  const size = file.get('nodes', null, readCount)
  if (size === 0) rejectField('nodes', 'must be at least 1')
  const gateFile = file.section('gate')
  const isIntermittent = counted.isIntermittent === true && !usesBaseline(file, gateFile)
  const census = { nodes: size ?? counted.nodes, isIntermittent }
  file.get('policy', 1, readFormatVersion)
  const head = {
    channel: file.get('channel', null, readChannel),
    kind: file.get<PolicyFile['kind']>('kind', null, readKind),
    supersedes: file.get('supersedes', null, readOptional),
    fixes: file.get('fixes', null, readOptional),
    floor: file.get('floor', null, readOptional)
  }
  const preset = readPreset(file, gateFile, census)
  const hasShortSteps = setsStepsOrRisk(file, gateFile)
  const base = preset === 'custom' ? defaultPolicy : compilePlan(preset, census, { hasShortSteps })
  const metrics = gateFile.get('metrics', metricsOf(base) ?? [], listOf(metricsMax, readMetric))
  const analysis = readAnalysis(file.section('analysis'), metrics)
  const strata = gateFile.get('strata', [], readStrata)
  const control = gateFile.get('control', base.mode.control, oneOf(['observe', 'sham-restart']))
  const gate = readGate(gateFile, base)
  const stops = file.get('extraStop', [], listOf(stopsMax, readStop))
  const draft = { ...base, mode: { ...readMode(file, base), control }, gate }
  const listed = readPlan(file, draft, {
    nodes: census.nodes,
    custom: preset === 'custom',
    fixes: head.fixes !== null
  })
  const policy = withRateLimit(listed, readRate(file))
  const plain: Policy = {
    ...policy,
    halt: readHalt(file, base),
    approvals: readApprovals(file, base),
    time: readTime(file, { ...base, gate }, parseTime),
    targeting: readTargeting(file, base, find),
    health: readHealth(file.section('health'), base),
    ext: withFollowerSpread(policy.ext, file.get('followerSpread', 0, readDuration))
  }
  const approval = readApprovalTerms(file, plain.approvals, plain.plan.nodes)
  const { selector } = plain.targeting
  if (selector !== '' && plain.plan.small) {
    rejectField('selector', 'plan small includes every member: use plan short, or set `stages`')
  }
  if (selector !== '' && size === null)
    rejectField('selector', 'set `nodes` to the number of matching nodes')
  if (plain.plan.small) {
    const reason = 'plan small has no controls: use plan short, or leave them out'
    if (strata.length > 0) rejectField('gate.strata', reason)
    if (metrics.length > 0 && analysis.policy === 'off') rejectField('gate.metrics', reason)
    if (stops.length > 0)
      rejectField('extraStop', 'plan small halts at the second failure: leave it out')
  }
  const stratified = { ...plain, ext: withAnalysisTerms(withStrata(plain.ext, strata), analysis) }
  const approved = withApprovalTerms(withGateExtensions(stratified, { metrics, stops }), approval)
  const comesAndGoes = hasIntermittentPlan(base) || (preset === 'custom' && isIntermittent)
  const complete = comesAndGoes ? asIntermittent(approved) : approved
  readReserved(file)
  file.end()
  checkPolicy(complete, head.kind ?? 'code')
  return { policy: complete, ...head, ...ownChoices(file, gateFile) }
}

/** Which of the fields that a release may still adjust were left to their defaults. */
function ownChoices(
  file: Section,
  gate: Section
): Pick<PolicyFile, 'limitsBlock' | 'hasDefaultPace'> {
  const limitsBlock = gate.take('openHold') !== undefined
  const hasDefaultPace =
    !hasTiming(file) && (file.take('plan') ?? gate.take('checkpoints')) === undefined
  return { ...(limitsBlock && { limitsBlock }), hasDefaultPace }
}

function readPreset(file: Section, gate: Section, census: PlanCensus): Preset | 'custom' {
  const choices = oneOf([...presets, 'custom'] as const)
  const preset = file.get('plan', defaultPreset(file, census), choices)
  if (preset !== 'intermittent' || !usesBaseline(file, gate)) return preset
  const remedy = 'leave out extraStop, gate.strata and gate.control'
  return rejectField('plan', `intermittent has no baseline nodes: ${remedy}`)
}

/** A file that sets its own timing is followed as written, unless it names plan `auto`. */
function defaultPreset(file: Section, { nodes, isIntermittent }: PlanCensus): Preset {
  return hasTiming(file) && isIntermittent !== true ? presetFor(nodes) : 'auto'
}

function hasTiming(file: Section): boolean {
  return ['stages', 'bake', 'jitter', 'rate'].some((key) => file.take(key) !== undefined)
}

/** Whether the file has settings that only the statistical gate implements. */
function usesBaseline(file: Section, gate: Section): boolean {
  const values = [file.take('extraStop'), gate.take('strata'), gate.take('control')]
  return values.some((value) => value !== undefined)
}

/** A paced preset's steps and its risk per step suit only each other, so a file gets both or none. */
function setsStepsOrRisk(file: Section, gate: Section): boolean {
  const stages = file.take('stages')
  const hasStages = Array.isArray(stages) && stages.length > 0
  return hasStages || gate.take('riskPerStage') !== undefined
}

/** Channel names follow the same rules as names in signed records. */
function readChannel(value: unknown, path: string): string | null {
  const name = readOptional(value, path)
  if (name === null || /^[a-z0-9][a-z0-9.-]{0,31}$/.test(name)) return name
  return rejectValue(name, path, 'lower-case letters, digits, dots and dashes')
}

const readKind = oneOf<'params' | 'code' | 'stateful'>(['params', 'code', 'stateful'])

function readMode(file: Section, base: Policy): Policy['mode'] {
  const { mode } = base
  const bypass = file.section('bypass')
  const bit = (key: string, value: number) =>
    bypass.get(key, (mode.bypass & value) !== 0, readFlag) ? value : 0
  const bits = bit('manual', 1) + bit('critical', 2)
  bypass.end()
  return {
    level: file.get('level', mode.level, oneOf(['notify', 'stage', 'auto'])),
    critical: file.get('critical', mode.critical, readFlag),
    urgent: file.get('urgent', mode.urgent, readFlag),
    consent: file.get('consent', mode.consent, oneOf(['none', 'notify', 'ask'])),
    order: file.get('order', mode.order, oneOf(['leastResponsible', 'random'])),
    bypass: bits,
    control: mode.control
  }
}

function readGate(file: Section, base: Policy): Policy['gate'] {
  const { gate } = base
  const checkpointsMs = file.get('checkpoints', gate.checkpointsMs, (value, path) =>
    readList(value, path).map((age, i) => readDuration(age, `${path}[${i}]`))
  )
  // The outcome window opens with the first report, so shortened checkpoints shorten it too.
  const first = checkpointsMs[0] ?? gate.windowsOpenMs
  const result: Policy['gate'] = {
    alphaPpm: file.get('alpha', gate.alphaPpm, readFraction),
    betaPpm: file.get('beta', gate.betaPpm, readFraction),
    holdAt: file.get('holdAt', gate.holdAt, readFactor),
    rho0: file.get('rho0', gate.rho0, readFactor),
    epsilonPpm: file.get('epsilon', gate.epsilonPpm, readFraction),
    hardCeilingPpm: file.get('hardCeiling', gate.hardCeilingPpm, readShare),
    riskPerStagePpm: file.get('riskPerStage', gate.riskPerStagePpm, readShare),
    coveragePpm: file.get('coverage', gate.coveragePpm, readShare),
    liarBudgetPpm: file.get('liarBudget', gate.liarBudgetPpm, readShare),
    operatorCapPpm: file.get('operatorCap', gate.operatorCapPpm, readShare),
    settleMs: file.get('settle', gate.settleMs, readDuration),
    openBlockMs: file.get('openHold', gate.openBlockMs, readDuration),
    windowsOpenMs: file.get(
      'windowsOpen',
      first,
      fixedValue(first, readDuration, 'must equal the first of `checkpoints`')
    ),
    failFast: file.get('failFast', gate.failFast, oneOf(['auto', 'off'])),
    checkpointsMs
  }
  file.get('haltScope', 'release', oneOf(['release']))
  file.get('history', false, (value, path) => value === false || rejectField(path, unsupported))
  // The reporter counts are only validated here; `readPlan` applies them.
  file.get('treated', 0, readCount)
  file.get('controls', 0, readCount)
  file.end()
  return result
}

function readHalt(file: Section, base: Policy): Policy['halt'] {
  const { halt } = base
  return {
    onHalt: file.get('onHalt', halt.onHalt, oneOf(['undo', 'stop'])),
    undoUpToPpm: file.get('undoUpTo', halt.undoUpToPpm, readShare),
    undoSpreadMs: file.get('undoSpread', halt.undoSpreadMs, readDuration)
  }
}

function readApprovals(file: Section, base: Policy): Policy['approvals'] {
  const { approvals } = base
  const shadow = file.section('shadow')
  const result: Policy['approvals'] = {
    ...approvals,
    shadow: shadow.get('policy', approvals.shadow, oneOf(['off', 'prefer', 'require'])),
    minShadows: shadow.get('first', approvals.minShadows, readCount),
    shadowFailuresToHalt: shadow.get('failures', approvals.shadowFailuresToHalt, readCount),
    shadowWaitMs: shadow.get('wait', approvals.shadowWaitMs, readDuration),
    attest: file.get('attest', approvals.attest, (value, path) =>
      value === 'trust' ? 0 : readCount(value, path)
    )
  }
  shadow.end()
  return result
}

function readHealth(file: Section, base: Policy): Policy['health'] {
  const loop = file.section('crashLoop')
  const { health } = base
  const { badForMs, crashMax, crashWithinMs, boots } = health
  const fixedReason = 'cannot be changed: a crash loop is three exits within a minute'
  const result = {
    badForMs: file.get(
      'badFor',
      badForMs,
      fixedValue(badForMs, readDuration, belongsInOtaJson('health.badFor'))
    ),
    crashMax: loop.get('max', crashMax, fixedValue(crashMax, readCount, fixedReason)),
    crashWithinMs: loop.get(
      'within',
      crashWithinMs,
      fixedValue(crashWithinMs, readDuration, fixedReason)
    ),
    boots: file.get('boots', boots, fixedValue(boots, readCount, fixedReason))
  }
  if (file.get('checks', [], readList).length > 0)
    rejectField(file.at('checks'), belongsInOtaJson('health.probe'))
  loop.end()
  file.end()
  return result
}

const unsupported = 'is not supported by this version'

/** Reserved fields accept only their default value. */
function readReserved(file: Section): void {
  file.get('success', 'trialPassed', oneOf(['trialPassed']))
  file.get(
    'weightCap',
    true,
    fixedValue(true, readFlag, 'cannot be disabled: issue invites without weights instead')
  )
  file.get('lateJoiners', 'currentStage', oneOf(['currentStage']))
  file.get('era', null, (_, path) =>
    rejectField(path, 'eras are published separately: use `ota-publish era`')
  )
}

/** Reads a policy file's stages: its own list, or the preset's with the file's overrides. */
function readPlan(
  file: Section,
  base: Policy,
  options: { readonly nodes: number; readonly custom: boolean; readonly fixes: boolean }
): Policy {
  const { fixes } = options
  const listed = file.get<readonly unknown[]>('stages', [], readList)
  const custom = options.custom || listed.length > 0
  const prefetchMs =
    custom && !base.mode.urgent ? defaultPrefetchMs(options.nodes) : base.plan.prefetchMs
  const plan = {
    ...base.plan,
    holdBackPpm: file.get('holdBack', base.plan.holdBackPpm, readShare),
    jitter: file.get('jitter', base.plan.jitter, readJitter),
    prefetchMs: file.get('prefetch', prefetchMs, readDuration),
    fillWithinMs: file.get('fillWithin', base.plan.fillWithinMs, readDuration)
  }
  const bakes = file.get('bake', null, readBakes)
  if (base.plan.small && !custom) {
    if (bakes !== null) rejectField('bake', 'plan small has no bake time: set `gate.checkpoints`')
    return smallPolicy(base.plan.members, { ...base, plan })
  }
  const reporters = new Section(file.take('gate') ?? {}, 'gate')
  const maxCanaries = reporters.get('treated', null, readCount)
  const maxBaseline = reporters.get('controls', null, readCount)
  const drafts: readonly StageDraft[] = custom
    ? listed.map((entry, i) => readStage(new Section(entry, `stages[${i}]`), options.nodes))
    : base.plan.stages
  if (drafts[0]?.approve === 1) {
    rejectField(
      'stages[0].approve',
      'signing the release approves its first stage: use `start` to delay it'
    )
  }
  const counted = drafts.map((draft, i) => ({
    ...draft,
    maxCanaries: maxCanaries ?? draft.maxCanaries,
    maxBaseline: maxBaseline ?? draft.maxBaseline,
    bakeMs: (custom ? null : bakes?.[Math.min(i, bakes.length - 1)]) ?? draft.bakeMs
  }))
  const nodes = Math.max(1, options.nodes)
  const drafted =
    fixes && !counted.some(({ population }) => population === 1) ? withFixStages(counted) : counted
  const stages = withQuotas(drafted, nodes, plan.holdBackPpm)
  return { ...base, plan: { ...plan, nodes, small: false, members: 0, stages } }
}

/** A stage is sized by share or by node count. A count is converted to a share for signing. */
function readStage(entry: Section, nodes: number): StageDraft {
  const share = entry.get<number | null>('share', null, readShare)
  const count = entry.get<number | null>('count', null, readCount)
  if (share !== null && count !== null)
    rejectField(entry.path, 'needs exactly one of share and count')
  if (count !== null && (count < 1 || count > nodes)) {
    rejectField(entry.at('count'), `must be between 1 and the fleet size, ${nodes}`)
  }
  const stage = {
    population: 0,
    sharePpm: share ?? Math.ceil(((count ?? 0) * PPM) / nodes),
    bakeMs: entry.get('bake', 60 * MINUTE, readDuration),
    maxCanaries: 200,
    maxBaseline: 600,
    approve: entry.get('approve', 0, readApprove)
  }
  rejectKeys(entry, {
    labels: 'nodes are assigned to stages by hash: use `selector` to target the release',
    rank: 'use plan `small` to upgrade in rank order',
    perMinute: 'use `rate.perMinute`, which applies to all stages',
    window: 'use `windows`, which applies to all stages'
  })
  entry.end()
  return stage
}

/** Reads the approval a stage needs before it opens. The trust defines the quorum. */
function readApprove(value: unknown, path: string): number {
  return ['none', 'quorum', 'manual'].indexOf(oneOf(['none', 'quorum', 'manual'])(value, path))
}

/** "bake/4" or "bake", in thousandths of the bake. */
function readJitter(value: unknown, path: string): number {
  const match = typeof value === 'string' ? /^bake(?:\/([1-9]\d{0,2}))?$/.exec(value) : null
  if (value === 0) return 0
  if (match === null) return rejectField(path, 'must be 0 or like "bake/4"')
  return Math.floor(1_000 / Number(match[1] ?? 1))
}

function readBakes(value: unknown, path: string): readonly number[] | null {
  const bakes = readList(value, path).map((bake, i) => readDuration(bake, `${path}[${i}]`))
  return bakes.length === 0 ? rejectField(path, 'must list at least one duration') : bakes
}

const perMinuteMax = 100_000
const bakeMsMax = 14 * DAY

/** Reads the maximum number of upgrades per minute; 0 means no limit. */
function readRate(file: Section): number {
  const rate = file.section('rate')
  const perMinute = rate.get('perMinute', 0, (value, path) => {
    const count = readCount(value, path)
    return count <= perMinuteMax ? count : rejectField(path, `must be at most ${perMinuteMax}`)
  })
  const hint = 'is not supported, since stages already grow: use `perMinute`'
  rejectKeys(rate, { base: hint, factor: hint, increaseOn: hint })
  rate.end()
  return perMinute
}

/**
 * Spreads upgrades over each stage's whole bake, extending it if needed, so that on average at most
 * `perMinute` nodes switch. The limit is part of the plan and needs no coordination.
 */
function withRateLimit(policy: Policy, perMinute: number): Policy {
  const { plan } = policy
  if (perMinute === 0) return policy
  if (plan.small)
    rejectField('rate.perMinute', 'plan small upgrades nodes in turn: remove this field')
  const stages = plan.stages.map((stage, i) => {
    const previous = plan.stages[i - 1]
    const low =
      previous === undefined || previous.population !== stage.population ? 0 : previous.sharePpm
    const nodes = Math.ceil((plan.nodes * (stage.sharePpm - low)) / PPM)
    const bakeMs = Math.max(stage.bakeMs, Math.ceil((nodes * MINUTE) / perMinute))
    if (bakeMs > bakeMsMax) {
      rejectField('rate.perMinute', `${nodes} nodes of stage ${i + 1} would take more than 14 days`)
    }
    return { ...stage, bakeMs }
  })
  return { ...policy, plan: { ...plan, jitter: 1_000, stages } }
}

/** `metrics` are those of `gate.metrics`, which can be given an absolute margin here. */
function readAnalysis(file: Section, metrics: readonly MetricSpec[]): AnalysisTerms {
  const base = defaultAnalysisTerms
  const errors = file.section('errors')
  const latency = file.section('latency')
  const margins = file.section('metricMargins')
  const terms: AnalysisTerms = {
    policy: file.get('policy', base.policy, oneOf(['off', 'prefer', 'require'])),
    errorRatio: errors.get('ratio', base.errorRatio, readRatio),
    errorMarginPpm: errors.get('margin', base.errorMarginPpm, readShare),
    latencyRatio: latency.get('ratio', base.latencyRatio, readRatio),
    latencyMarginMs: latency.get('margin', base.latencyMarginMs, readDuration),
    splitPpm: file.get('split', base.splitPpm, readSplit),
    sticky: file.get('sticky', base.sticky, readFlag),
    metricMargins: metrics
      .map(({ name }) => ({ name, margin: margins.get(name, 0, readMargin) }))
      .filter(({ margin }) => margin > 0)
  }
  for (const section of [errors, latency, margins, file]) section.end()
  if (terms.sticky && terms.splitPpm === 0) rejectField(file.at('sticky'), 'needs `split`')
  if (terms.policy === 'off' && terms.splitPpm > 0) {
    rejectField(file.at('split'), 'has no effect while the analysis is off')
  }
  return terms
}

function readRatio(value: unknown, path: string): number {
  const isValid = typeof value === 'number' && value >= 1 && value <= 1_000
  return isValid ? readFactor(value, path) : rejectValue(value, path, 'a number from 1 to 1000')
}

function readSplit(value: unknown, path: string): number {
  const ppm = readShare(value, path)
  return ppm <= PPM / 2 ? ppm : rejectValue(value, path, 'at most 50 %')
}

function readMargin(value: unknown, path: string): number {
  const isValid = typeof value === 'number' && value >= 0 && value <= 1e9
  return isValid ? Math.ceil(value * PPM) : rejectValue(value, path, 'a number from 0 to 1e9')
}

/** An entry of `gate.metrics`: a metric compared in addition to failures. */
function readMetric(entry: Section): MetricSpec {
  const metric = {
    name: entry.get('name', '', readText),
    kind: entry.get<MetricSpec['kind']>('kind', 'number', oneOf(['rate', 'latency', 'number'])),
    margin: Math.round(entry.get('margin', 100_000, readShare) / 1_000),
    bad: entry.get<MetricSpec['bad']>('bad', 'up', oneOf(['up', 'down'])),
    denMin: entry.get('denMin', 100, readCount)
  }
  rejectKeys(entry, { weight: 'crashes count for half, and metrics share the rest evenly' })
  entry.end()
  if (!isMetricName(metric.name)) rejectField(entry.at('name'), 'must be lower case, like "p95"')
  if (metric.denMin < 1) rejectField(entry.at('denMin'), 'must be at least 1')
  return metric
}

/** An entry of `extraStop`: a fixed threshold that blocks a rollout. */
function readStop(entry: Section): ExtraStop {
  entry.get('action', 'hold', oneOf(['hold']))
  const stop = {
    what: entry.get<ExtraStop['what']>('what', 'failed', oneOf(['failed', 'silent'])),
    sharePpm: entry.get<number | null>('share', null, readShare),
    count: entry.get<number | null>('count', null, readCount),
    minSample: entry.get('minSample', 1, readCount)
  }
  rejectKeys(entry, { types: 'use `what`: "failed" or "silent"' })
  entry.end()
  if ((stop.sharePpm === null) === (stop.count === null)) {
    rejectField(entry.path, 'needs exactly one of share and count')
  }
  if (stop.minSample < 1) rejectField(entry.at('minSample'), 'must be at least 1')
  return stop
}

/** Reads `gate.strata`: selectors for groups of nodes that are compared separately. */
function readStrata(value: unknown, path: string): readonly string[] {
  const selectors = readList(value, path).map((item, i) => {
    const text = readText(item, `${path}[${i}]`).trim()
    const isValid = text.length <= stratumBytesMax && parseSelector(text) !== null
    return isValid
      ? text
      : rejectField(`${path}[${i}]`, `"${text}" is not a selector like "site = a"`)
  })
  if (selectors.length > strataMax)
    rejectField(path, `at most ${strataMax}, have ${selectors.length}`)
  if (new Set(selectors).size < selectors.length) rejectField(path, 'duplicate selector')
  return selectors
}

function readFormatVersion(value: unknown, path: string): 1 {
  if (value === 1) return 1
  const text = 'the key "policy" is the version of the plan format: set it to 1, or leave it out'
  const hint = typeof value === 'string' ? 'a preset is selected with the key "plan"' : null
  throw new OtaError('POLICY_INVALID', text, { facts: { path }, ...(hint && { hint }) })
}
