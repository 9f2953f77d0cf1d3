/** Declares the fields of a plan file. `npm run docs` makes the schema and the manual's page from them. */
import { attempt, isOtaError, OtaError } from '../../base/errors.ts'
import { parseTimeOfDay, parseWeekdays } from '../../base/quantities.ts'
import { DAY, HOUR, MINUTE, PPM } from '../../base/units.ts'
import { normalizeNote } from '../../base/user-text.ts'
import { defaultAnalysisTerms as usualTerms } from '../../records/authority/analysis-extension.ts'
import type { Endorser } from '../../records/authority/approval-extensions.ts'
import type { Waypoint, Window } from '../../records/authority/policy.ts'
import { strataMax, stratumBytesMax } from '../../records/authority/policy-extensions.ts'
import { fromZ32 } from '../../trust/z32.ts'
import {
  count,
  duration,
  factor,
  flag,
  fraction,
  listOf,
  namedType,
  oneOf,
  PlanField,
  readCount,
  refused,
  rejectField,
  rejectValue,
  section,
  share,
  table,
  text
} from './field-readers.ts'
import { metricsMax, stopsMax, type ExtraStop, type MetricSpec } from './gate-extensions.ts'
import { isMetricName } from './metric-reading.ts'
import { presets } from './presets.ts'
import { parseSelector } from './selector.ts'
import { gateRanges } from './validate-policy.ts'

/** The manual lists the fields that have no effect by these reasons. */
const setByApp = { unsupported: 'Set by `ota.json` and the packs.' }
const needsLock = { unsupported: 'Would need a central lock.' }
const notRandom = { unsupported: 'Stages must be random samples.' }
const fixed = { unsupported: 'Not configurable.' }

const inOtaJson = (name: string): string => `is an app setting: set \`${name}\` in ota.json`
const range = (minimum: number, maximum: number) => ({ minimum, maximum })
const namePattern = /^[a-z0-9][a-z0-9.-]{0,31}$/
const checkPolicy = oneOf('off', 'prefer', 'require')
const positive = count.map((value, path) =>
  value > 0 ? value : rejectField(path, 'must be at least 1')
)

function countUpTo(max: number): PlanField<number> {
  return count
    .with(range(0, max))
    .map((value, path) => (value <= max ? value : rejectField(path, `must be at most ${max}`)))
}

/** September 2001. A smaller timestamp was probably given in seconds. */
const minUnixMs = 1_000_000_000_000

/** A time as text, or in unix ms; null or 0 for none. */
const time = new PlanField(namedType('time'), (value, path, { parseTime }) => {
  if (value === null) return 0
  if (typeof value === 'number') {
    const atMs = readCount(value, path)
    if (atMs === 0 || atMs >= minUnixMs) return atMs
    return rejectField(path, `${value} is too small for unix ms: write the time as a string`)
  }
  const atMs = typeof value === 'string' ? parseTime(value) : null
  return atMs ?? rejectValue(value, path, 'a time like "2026-11-21T18:00:00Z"')
})

const stage = section('stage', {
  share, // Share of the fleet that has upgraded by the end of this stage.
  count, // The same as a number of nodes.
  bake: duration.or(HOUR), // Time for which this stage is observed.
  // `quorum` waits for a signed `widen`. With `manual`, each node waits for `ota-node apply`, and
  // unapproved nodes are not in the baseline.
  approve: oneOf('none', 'quorum', 'manual').or('none'),
  labels: refused(
    'nodes are assigned to stages by hash: use `selector` to target the release'
  ).with(notRandom),
  rank: refused('use plan `small` to upgrade in rank order').with(notRandom),
  window: refused('use `windows`, which applies to all stages').with(notRandom),
  perMinute: refused('use `rate.perMinute`, which applies to all stages').with(notRandom)
})

const bakes = listOf(duration).map((all, path) =>
  all.length > 0 ? all : rejectField(path, 'must list at least one duration')
)

/** "bake/4" or "bake", read as thousandths of the bake. */
const jitter = new PlanField(
  { anyOf: [{ type: 'string' }, { const: 0 }], unit: 'jitter' },
  (value, path) => {
    const match = typeof value === 'string' ? /^bake(?:\/([1-9]\d{0,2}))?$/.exec(value) : null
    if (value === 0) return 0
    if (match === null) return rejectField(path, 'must be 0 or like "bake/4"')
    return Math.floor(1_000 / Number(match[1] ?? 1))
  }
)

const weekdays = text.map(
  (days, path) =>
    parseWeekdays(days) ??
    rejectField(path, `must be days like "sat,sun", "mon-fri" or "daily", not "${days}"`)
)
const timeOfDay = text.map(
  (start, path) =>
    parseTimeOfDay(start) ?? rejectField(path, `"${start}" is not a time of day like "02:00"`)
)

const window = section('window', {
  days: weekdays.or(0b111_1111).with({ default: 'daily' }), // Such as `mon-fri` or `sat,sun`.
  start: timeOfDay, // Time of day, such as `02:00`.
  length: duration, // From `10m` to `7d`.
  tz: text.or('UTC'), // Time zone, such as `Europe/Berlin`.
  cron: refused('windows are weekly: use `days`, `start` and `length`').with(fixed)
}).map(({ days, start: startMinute, length: lengthMs = 0, tz }, path): Window => {
  if (startMinute === undefined)
    rejectField(`${path}.start`, 'is missing: write a time like "02:00"')
  if (lengthMs < 10 * MINUTE || lengthMs > 7 * DAY)
    rejectField(`${path}.length`, 'must be between 10m and 7d')
  return { days, startMinute, lengthMs, tz }
})

const bypass = section('bypass', {
  manual: flag.or(true), // `--skip-window` on a node.
  critical: flag.or(true) // A critical release.
}).map(({ manual, critical }) => (manual ? 1 : 0) + (critical ? 2 : 0))

const growth = refused('is not supported, since stages already grow: use `perMinute`').with(
  needsLock
)
const rate = section('rate', {
  perMinute: countUpTo(100_000).or(0), // Upgrades per minute, or 0 for no limit.
  base: growth,
  factor: growth,
  increaseOn: growth
})

const deadlines = section('deadlines', {
  download: duration.sets('time', 'downloadMs'), // For the download.
  migrate: duration.sets('time', 'migrateMs'), // For the migration.
  start: duration.sets('time', 'startMs'), // For the start.
  shadow: duration.sets('time', 'shadowMs'), // For the shadow run.
  report: duration, // For a report; by default the first of `gate.checkpoints`.
  trial: duration
    .fixedAt((preset) => preset.time.trialMs, inOtaJson('handover.observe'))
    .with(setByApp)
})

const retry = section('retry', {
  host: countUpTo(3).sets('time', 'retryHost'), // After host failures.
  timedOut: count.fixedAt(() => 2, 'a start that times out counts as a failure').with(fixed),
  backoff: oneOf('2x').with(fixed)
})

const extraStop = section('extraStop', {
  what: oneOf('failed', 'silent').or('failed'), // The canaries to count.
  share, // The share that they must exceed.
  count, // The same as a number of nodes.
  minSample: positive.or(1), // The smallest sample to which it applies.
  action: oneOf('hold').with(fixed),
  types: refused('use `what`: "failed" or "silent"').with(fixed)
}).map(({ what, share: sharePpm = null, count: nodes = null, minSample }, path): ExtraStop => {
  if ((sharePpm === null) === (nodes === null))
    rejectField(path, 'needs exactly one of share and count')
  return { what, sharePpm, count: nodes, minSample }
})

const selector = text.map((written, path) => {
  const trimmed = written.trim()
  if (trimmed === '' || parseSelector(trimmed) !== null) return trimmed
  return rejectField(path, `"${trimmed}" is not a selector like "site = a and rack in (1, 2)"`)
})

const releaseOrder = text.map((name, _, { find }) => find(name).order)
const from = section('from', {
  min: releaseOrder, // The oldest.
  max: releaseOrder // The newest.
}).map(({ min, max }) => {
  const last = { epoch: Number.MAX_SAFE_INTEGER, seq: 0xffff_ffff }
  return (min ?? max) ? { min: min ?? { epoch: 0, seq: 0 }, max: max ?? last } : null
})

const waypoint = section('waypoint', {
  release: text.or(''), // Its label or id.
  reason: text.or('') // The reason, in up to 64 bytes.
}).map(({ release, reason }, _, { find }): Waypoint => ({
  release: find(release).id,
  reason: normalizeNote(reason)
}))

const protocolRange = listOf(count).map(([low, high, ...rest], path): readonly [number, number] => {
  if (low === undefined || high === undefined || rest.length > 0) {
    return rejectField(path, 'must be the lowest and the highest version')
  }
  if (low < 1 || high < low || high > 255) {
    return rejectField(path, `${low} to ${high} is not a version range within 1 to 255`)
  }
  return [low, high]
})

const eraNames = listOf(text)
  .with({ maxItems: 16 })
  .map((names, path): readonly string[] => {
    const isValid = names.length <= 16 && names.every((name) => namePattern.test(name))
    return isValid ? [...new Set(names)] : rejectField(path, 'must be up to 16 era names')
  })

const requires = section('requires', {
  daemon: text.or(''), // Minimum version of Upswell.
  protocol: protocolRange.or([1, 255]), // Lowest and highest protocol version.
  eras: eraNames.or([]), // Active eras.
  schema: refused(inOtaJson('state.from')).with(setByApp),
  platform: refused("is determined by the release's packs").with(setByApp)
})

const attest = new PlanField(
  { anyOf: [count.schema, { const: 'trust' }], unit: 'attest' },
  (value, path) => (value === 'trust' ? 0 : readCount(value, path))
)

const endorse = section('endorse', {
  key: text, // An Ed25519 key in z-base-32.
  name: text // Its name, in up to 32 characters.
}).map(({ key = '', name = '' }, path): Endorser => {
  if (!/^[^\p{Cc}]{1,32}$/u.test(name)) rejectField(`${path}.name`, 'must be 1 to 32 characters')
  const bytes = attempt(() => fromZ32(key))
  if (!isOtaError(bytes)) return { key: bytes, name }
  return rejectField(`${path}.key`, 'must be an Ed25519 key in z-base-32, 52 characters')
})

const endorser = new PlanField(endorse.schema, (value, path, context) =>
  typeof value === 'object'
    ? endorse.read(value, path, context)
    : rejectField(path, 'must be { "key": KEY, "name": TEXT }')
)

const shadow = section('shadow', {
  // If no shadow passes, `prefer` lets one node upgrade alone, and `require` stalls. `off` skips
  // this stage.
  policy: checkPolicy.sets('approvals', 'shadow'),
  first: count.with(range(1, 64)).sets('approvals', 'minShadows'), // The number of nodes.
  failures: count.sets('approvals', 'shadowFailuresToHalt'), // Failures that halt the release.
  wait: duration.sets('approvals', 'shadowWaitMs') // Time after which one pass is enough.
})

const votes = section('votes', {
  // Required share of yes among yes and no; 0 disables voting.
  need: share.sets('approvals', 'votesNeedPpm'),
  turnout: share.or(0), // Share of the total weight that must vote, including abstentions.
  // Share of the total weight that vetoes; 0 disables the veto.
  against: share.sets('approvals', 'votesAgainstPpm'),
  // Voting period from the release's date; allow time for signing.
  within: duration.sets('approvals', 'votesWithinMs'),
  // Total weight: the slots of `--vote` invites times their weight. By default the plan's number of
  // nodes.
  of: count
})

const stratum = text.map((written, path) => {
  const trimmed = written.trim()
  const isValid = trimmed.length <= stratumBytesMax && parseSelector(trimmed) !== null
  return isValid ? trimmed : rejectField(path, `"${trimmed}" is not a selector like "site = a"`)
})
const strata = listOf(stratum, strataMax).map((all, path) =>
  new Set(all).size < all.length ? rejectField(path, 'duplicate selector') : all
)

const metric = section('metric', {
  name: text.or(''), // Its name.
  kind: oneOf('rate', 'latency', 'number').or('number'), // What it measures.
  margin: share.or(100_000), // Tolerated regression.
  bad: oneOf('up', 'down').or('up'), // The worse direction.
  denMin: positive.or(100), // Baseline readings required.
  weight: refused('crashes count for half, and metrics share the rest evenly').with(fixed)
}).map(({ name, kind, margin, bad, denMin }, path): MetricSpec => {
  if (!isMetricName(name)) rejectField(`${path}.name`, 'must be lower case, like "p95"')
  return { name, kind, margin: Math.round(margin / 1_000), bad, denMin }
})

const history = new PlanField(
  fixed,
  (value, path) => value === false || rejectField(path, 'is not supported by this version')
)

/** `checkPolicy` enforces the ranges, since they also apply to a policy that is already signed. */
const gate = section('gate', {
  // Error rate for halting. It also bounds the analysis's false alarms.
  alpha: fraction.with(gateRanges.alpha).sets('gate', 'alphaPpm'),
  beta: fraction.with(gateRanges.beta).sets('gate', 'betaPpm'), // Error rate for widening.
  // The strength of evidence, E, at which the rollout is blocked.
  holdAt: factor.with(gateRanges.holdAt).sets('gate', 'holdAt'),
  rho0: factor.with(gateRanges.rho0).sets('gate', 'rho0'), // Tolerated ratio of failures.
  // Tolerated absolute failure rate.
  epsilon: fraction.with(gateRanges.epsilon).sets('gate', 'epsilonPpm'),
  treated: count.with(range(25, 2_400)), // Reporting canaries per stage; by default the preset's.
  // Reporting baseline nodes per stage; by default the preset's.
  controls: count.with(range(25, 2_400)),
  coverage: share.sets('gate', 'coveragePpm'), // Share of the reports that a halt needs.
  settle: duration.sets('gate', 'settleMs'), // Quiet period before evidence is settled.
  // The five ages at which nodes report. They also set the duration of the analysis.
  checkpoints: listOf(duration).sets('gate', 'checkpointsMs'),
  // Share of failures that is discounted as false reports.
  liarBudget: share.sets('gate', 'liarBudgetPpm'),
  // Share of failures that one operator may contribute.
  operatorCap: share.sets('gate', 'operatorCapPpm'),
  // Share of the fleet that a step may add as failures; 2.5 in `short`, and in `auto` and `urgent`
  // with five stages. Below 200 nodes, `auto` and `urgent` use 5 to 10, and a file that sets this
  // field gets the stages of `short` instead.
  riskPerStage: share.sets('gate', 'riskPerStagePpm'),
  // Failure rate that blocks the rollout regardless of the baseline.
  hardCeiling: share.sets('gate', 'hardCeilingPpm'),
  // Halt on the second failure in very small stages.
  failFast: oneOf('auto', 'off').sets('gate', 'failFast'),
  // Total time for which evidence can block a rollout in an open network. Without it, silence
  // blocks it for a day, and failures until a widen or an abort.
  openHold: duration.sets('gate', 'openBlockMs').with({ default: undefined }),
  // `sham-restart` restarts baseline nodes too, so that restart failures are not blamed on the
  // release. It respects holds and windows, and is rejected for a rollout in turns and for kind
  // `params`.
  control: oneOf('observe', 'sham-restart').sets('mode', 'control'),
  // Selectors, such as `gpu = yes`. A node is compared only with nodes of the first selector that
  // it matches, or with the nodes that match none. Together with the platforms, these form at most
  // 16 groups; platforms take priority.
  strata,
  // The app's own metrics to compare, from `OTA_METRIC` or `metrics` in `ota.json`.
  metrics: listOf(metric, metricsMax),
  windowsOpen: duration.with(fixed),
  haltScope: oneOf('release').with(fixed),
  history
})

const ratio = new PlanField({ ...factor.schema, ...range(1, 1_000) }, (value, path, context) => {
  const isValid = typeof value === 'number' && value >= 1 && value <= 1_000
  return isValid
    ? factor.read(value, path, context)
    : rejectValue(value, path, 'a number from 1 to 1000')
})

const errors = section('errors', {
  ratio: ratio.or(usualTerms.errorRatio), // As a factor.
  margin: share.or(usualTerms.errorMarginPpm) // In percentage points.
})

const latency = section('latency', {
  ratio: ratio.or(usualTerms.latencyRatio), // As a factor.
  margin: duration.or(usualTerms.latencyMarginMs) // As a time.
})

const metricMargin = new PlanField({ type: 'number' }, (value, path) => {
  const isValid = typeof value === 'number' && value >= 0 && value <= 1e9
  return isValid ? Math.ceil(value * PPM) : rejectValue(value, path, 'a number from 0 to 1e9')
})

const split = new PlanField(share.schema, (value, path, context) => {
  const ppm = share.read(value, path, context)
  return ppm <= PPM / 2 ? ppm : rejectValue(value, path, 'at most 50 %')
})

const analysis = section('analysis', {
  // `prefer` skips the analysis if traffic is too low, and `require` waits for enough data.
  policy: checkPolicy.or(usualTerms.policy),
  errors: errors.orEmpty(), // Tolerance for 5xx and resets.
  // Tolerance for the median. p95 and p99 get 2 and 4 times the relative increase, and 5 and 10
  // times the margin.
  latency: latency.orEmpty(),
  // By name, absolute margins for `gate.metrics` in the metric's unit. By default 0, or
  // `errors.margin` for a rate.
  metricMargins: table(metricMargin).orEmpty(),
  // Share of the traffic, up to 50, that the new version gets while both versions serve.
  split: split.or(usualTerms.splitPpm),
  sticky: flag.or(usualTerms.sticky) // With `split`, keep each client address on one version.
})

const crashLoopRule = 'cannot be changed: a crash loop is three exits within a minute'
const crashLoop = section('crashLoop', {
  max: count.fixedAt((preset) => preset.health.crashMax, crashLoopRule),
  within: duration.fixedAt((preset) => preset.health.crashWithinMs, crashLoopRule)
})

const health = section('health', {
  checks: listOf(new PlanField({}, () => null))
    .map((all, path) => all.length > 0 && rejectField(path, inOtaJson('health.probe')))
    .with(setByApp),
  badFor: duration
    .fixedAt((preset) => preset.health.badForMs, inOtaJson('health.badFor'))
    .with(setByApp),
  crashLoop: crashLoop.with(fixed).orEmpty(),
  boots: count.fixedAt((preset) => preset.health.boots, crashLoopRule).with(fixed)
})

const formatVersion = new PlanField({ const: 1 }, (value, path) => {
  if (value === 1) return 1
  const message = 'the key "policy" is the version of the plan format: set it to 1, or leave it out'
  const hint = typeof value === 'string' ? 'a preset is selected with the key "plan"' : null
  throw new OtaError('POLICY_INVALID', message, { facts: { path }, ...(hint && { hint }) })
})

const channel = text.map((name, path) =>
  namePattern.test(name)
    ? name
    : rejectValue(name, path, 'lower-case letters, digits, dots and dashes')
)

const endsRule = 'upgrades in progress always finish: to cancel them, run `ota-publish abort`'

export const planFile = section('planFile', {
  policy: formatVersion, // Format version.
  // The preset that the other fields change. A file without it follows `auto`, unless it sets
  // `stages`, `bake`, `jitter` or `rate`: then it waits the full bake times, however much traffic
  // has been measured.
  plan: oneOf(...presets, 'custom'),
  stages: listOf(stage).with({ maxItems: 64 }).or([]), // Increasing steps, ending at 100%.
  bake: bakes, // Bake times of a preset's first and later stages.
  start: time.sets('time', 'startAtMs'), // Time from which nodes may upgrade.
  // Time until which nodes may upgrade. After it, a release can still halt but no longer blocks the
  // next one.
  end: time.sets('time', 'endAtMs'),
  // Weekly windows, outside which nodes neither upgrade nor join the baseline. The node's own
  // windows must also be open. Nodes labelled `canary = yes` ignore the plan's windows. `rehearse`
  // reads the windows as UTC.
  windows: listOf(window, 8).sets('time', 'windows'),
  // Ignore all windows, node delays and `handover.maxPause`, but not stages, gate or quarantine.
  urgent: flag.sets('mode', 'urgent'),
  critical: flag.sets('mode', 'critical'), // Ignore windows and node delays, as `urgent` does.
  bypass: bypass.sets('mode', 'bypass').orEmpty(), // What bypasses the plan's windows.
  // Automation level; a node's own can be lower. A release of level `notify` does not block the
  // next one.
  level: oneOf('notify', 'stage', 'auto').sets('mode', 'level'),
  // `ask` waits for each operator's `apply`.
  consent: oneOf('none', 'notify', 'ask').sets('mode', 'consent'),
  // Whether a halt rolls nodes back (`undo`), or only stops new installs.
  onHalt: oneOf('undo', 'stop').sets('halt', 'onHalt'),
  // Largest share that is rolled back after a halt. In the plans `small`, `auto` and `urgent`, the
  // maximum of 10 means all nodes.
  undoUpTo: share.sets('halt', 'undoUpToPpm'),
  // Period over which that rollback is spread. In `auto`, `urgent` and `intermittent`, the default
  // is 10 seconds for each node, and at most 10 minutes.
  undoSpread: duration.sets('halt', 'undoSpreadMs'),
  // Period of up to 30 days after completion, within which each follower of a public network
  // upgrades at a random time. A `widen` after completion ends it. See
  // docs/reference/publishing.md#while-followers-wait.
  followerSpread: duration,
  channel: channel.nullable(), // As `--channel`.
  kind: oneOf('params', 'code', 'stateful'), // As `--kind`.
  supersedes: text.nullable(), // As `--supersedes`. See docs/reference/publishing.md#releasing.
  fixes: text.nullable(), // As `--fixes`.
  floor: text.nullable(), // As `--floor`.
  // Share that is kept as the baseline until the last bake ends, up to 10.
  holdBack: share.sets('plan', 'holdBackPpm'),
  // Longest random delay of a node's upgrade within its stage: `bake/N`, `bake` or 0. In `auto`,
  // the default is 6% of the bake, or 1% from 2,000 nodes.
  jitter: jitter.sets('plan', 'jitter'),
  // Period over which downloads are spread. By default `30m` up to 1,000 nodes, else `6h`; a sixth
  // of that in `auto`, and 0 with `assets`.
  prefetch: duration,
  // How long a stage waits for enough nodes to take part.
  fillWithin: duration.sets('plan', 'fillWithinMs'),
  rate: rate.orEmpty(), // Limits the average rate of upgrades by extending stages.
  // Time limits for a node's steps. If a download misses its deadline, the download restarts. A
  // node that misses another deadline counts as silent. The deadlines are extended to cover the
  // timeouts in `ota.json`.
  deadlines: deadlines.orEmpty(),
  retry: retry.orEmpty(), // Retries on one node.
  extraStop: listOf(extraStop, stopsMax), // Fixed thresholds that block the rollout.
  // `random` ignores tiers. See spec/rollout.md#draws.
  order: oneOf('leastResponsible', 'random').sets('mode', 'order'),
  // The nodes that get the release, as in `site = a and (rack in (1, 2) or not canary = no)`. `=`,
  // `!=`, `in` and `notin` match invite labels, labels from `ota-node label`, and `platform`.
  selector: selector.sets('targeting', 'selector'),
  nodes: positive, // The number of nodes, on which quotas rely. Required with `selector`.
  from: from.sets('targeting', 'from').orEmpty(), // The installed releases that may upgrade.
  // Releases that must be installed first.
  barriers: listOf(waypoint, 16).sets('targeting', 'barriers'),
  // Releases that cannot upgrade to this one.
  deadends: listOf(waypoint, 16).sets('targeting', 'deadends'),
  requires: requires.orEmpty(), // What a node must have.
  // Minimum number of attesting organisations, if higher than the trust's.
  attest: attest.sets('approvals', 'attest'),
  endorse: endorser.nullable(), // A key outside the trust that must endorse the release.
  // The first nodes run a shadow before any node upgrades.
  shadow: shadow.with({ title: 'Shadow' }).orEmpty(),
  // A vote of the nodes' operators. `rehearse` assumes that all approvals are given.
  votes: votes.with({ title: 'Votes' }).orEmpty(),
  // The test that compares canaries with the baseline: see spec/rollout.md. Shorten `checkpoints`
  // and `settle` only for tests.
  gate: gate.with({ title: 'Gate' }).orEmpty(),
  // The test on each node's traffic: see docs/reference/checks.md#requests.
  analysis: analysis.with({ title: 'Analysis' }).orEmpty(),
  health: health.orEmpty(),
  maxParallel: count.fixedAt(() => 0, 'use `rate.perMinute`').with(needsLock),
  weightCap: flag
    .fixedAt(() => true, 'cannot be disabled: issue invites without weights instead')
    .with(fixed),
  lateJoiners: oneOf('currentStage').with(fixed),
  success: oneOf('trialPassed').with(fixed),
  endBehavior: oneOf('stop', 'cancel', 'force')
    .fixedAt(() => 'stop', endsRule)
    .with(fixed),
  endOfLife: time.fixedAt(() => 0, 'is not supported: leave it out').with(fixed),
  era: refused('eras are published separately: use `ota-publish era`').with(fixed)
})

/** What a plan file says, before its preset is applied. */
export type PlanValues = ReturnType<typeof planFile.read>
