/** Converts a parsed policy file into the policy that is signed with a release. */
import type { Policy } from '../../records/authority/policy.ts'
import { withAnalysisTerms } from '../../records/authority/analysis-extension.ts'
import { withStrata } from '../../records/authority/strata-extension.ts'
import { readApprovalTerms, withApprovalTerms } from '../approval/read-terms.ts'
import { defaultPolicy } from './defaults.ts'
import { withGateExtensions } from './gate-extensions.ts'
import { readAnalysis } from './read-analysis.ts'
import { readMetrics, readStops, readStrata } from './read-gate-extensions.ts'
import { readPlan } from './read-stages.ts'
import { readTime, type TimeParser } from './read-timing.ts'
import { rejectReleaseLookup, readTargeting } from './read-targeting.ts'
import { checkPolicy } from './validate-policy.ts'
import { withRateLimit, readRate } from './rate-limit.ts'
import { compilePlan, presetFor, presets, type Preset } from './presets.ts'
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
  belongsInOtaJson
} from './field-readers.ts'

/** The policy, and the release fields that a policy file can also set. */
export interface PolicyFile {
  readonly policy: Policy
  /** Null where the file leaves it to the command line. */
  readonly channel: string | null
  readonly kind: 'params' | 'code' | 'stateful' | null
  readonly supersedes: string | null
  readonly fixes: string | null
  readonly floor: string | null
}

/**
 * Reads a parsed JSON or TOML policy. Missing fields come from the preset or the defaults. Throws
 * `POLICY_INVALID` with the field's path: an unknown name, a NaN or an ambiguous share must never
 * widen a rollout (S57).
 */
export function readPolicyFile(
  value: unknown,
  counted: { readonly nodes: number },
  find = rejectReleaseLookup,
  parseTime: TimeParser = () => null
): PolicyFile {
  const file = new Section(value, '')
  const size = file.get<number | null>('nodes', null, readSize)
  const census = { nodes: size ?? counted.nodes }
  file.get('policy', 1, (version, path) => (version === 1 ? 1 : rejectField(path, 'must be 1')))
  const head = {
    channel: file.get('channel', null, readChannel),
    kind: file.get<PolicyFile['kind']>('kind', null, readKind),
    supersedes: file.get('supersedes', null, readOptional),
    fixes: file.get('fixes', null, readOptional),
    floor: file.get('floor', null, readOptional)
  }
  const preset = file.get(
    'plan',
    defaultPreset(file, census.nodes),
    oneOf([...presets, 'custom'] as const)
  )
  const base = preset === 'custom' ? defaultPolicy : compilePlan(preset, census)
  const gateFile = file.section('gate')
  const metrics = gateFile.get('metrics', [], readMetrics)
  const analysis = readAnalysis(file.section('analysis'), metrics)
  const strata = gateFile.get('strata', [], readStrata)
  const control = gateFile.get('control', base.mode.control, oneOf(['observe', 'sham-restart']))
  const gate = readGate(gateFile, base)
  const stops = file.get('extraStop', [], readStops)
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
    approvals: readOthers(file, base),
    time: readTime(file, { ...base, gate }, parseTime),
    targeting: readTargeting(file, base, find),
    health: readHealth(file.section('health'), base)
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
  const complete = withApprovalTerms(withGateExtensions(stratified, { metrics, stops }), approval)
  readReserved(file)
  file.end()
  checkPolicy(complete, head.kind ?? 'code')
  return { policy: complete, ...head }
}

/** A file that sets its own timing is followed as written, unless it names plan `auto`. */
function defaultPreset(file: Section, nodes: number): Preset {
  const hasTiming = ['stages', 'bake', 'jitter', 'rate'].some((key) => file.take(key) !== undefined)
  return hasTiming ? presetFor(nodes) : 'auto'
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
    openHoldMs: file.get('openHold', gate.openHoldMs, readDuration),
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
  readReporters(file)
  file.end()
  return result
}

/** Only validates the reporter counts; `readPlan` applies them. */
function readReporters(file: Section): void {
  file.get('treated', 0, readCount)
  file.get('controls', 0, readCount)
}

function readHalt(file: Section, base: Policy): Policy['halt'] {
  const { halt } = base
  return {
    onHalt: file.get('onHalt', halt.onHalt, oneOf(['undo', 'stop'])),
    undoUpToPpm: file.get('undoUpTo', halt.undoUpToPpm, readShare),
    undoSpreadMs: file.get('undoSpread', halt.undoSpreadMs, readDuration)
  }
}

function readOthers(file: Section, base: Policy): Policy['approvals'] {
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
  file.get('checks', [], (value, path) =>
    readEmptyList(value, path, belongsInOtaJson('health.probe'))
  )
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

function readEmptyList(value: unknown, path: string, hint = unsupported): readonly unknown[] {
  return readList(value, path).length === 0 ? [] : rejectField(path, hint)
}

/** Reads the fleet size. With a selector, this is the number of matching nodes. */
function readSize(value: unknown, path: string): number {
  const nodes = readCount(value, path)
  return nodes > 0 ? nodes : rejectField(path, 'must be at least 1')
}
