/**
 * `ota-publish rehearse`: runs a rollout plan on a simulated fleet with injected faults, and prints the
 * results. Approvals and other conditions that the simulation cannot meet are assumed to be given.
 */

import { alloc, fromText } from '../../../core/base/bytes.ts'
import { orNull, OtaError } from '../../../core/base/errors.ts'
import { formatTable, pluralize } from '../../../core/base/format-text.ts'
import { shellJoin } from '../../../core/base/shell.ts'
import { formatDuration, formatShare } from '../../../core/base/quantities.ts'
import { PPM } from '../../../core/base/units.ts'
import { planRules } from '../../../core/evidence/modes.ts'
import {
  endorserOf,
  withApprovalExtensions
} from '../../../core/records/authority/approval-extensions.ts'
import { withVerify } from '../../../core/records/authority/pace-extension.ts'
import type { Policy } from '../../../core/records/authority/policy.ts'
import { analysisSettings } from '../../../core/rollout/plan/analysis-settings.ts'
import type { FindRelease } from '../../../core/rollout/plan/field-readers.ts'
import { metricsOf, withGateExtensions } from '../../../core/rollout/plan/gate-extensions.ts'
import { compilePlan } from '../../../core/rollout/plan/presets.ts'
import { describeWaits } from '../../../core/rollout/state/wait.ts'
import type { PublisherContext } from '../../../publisher/context.ts'
import {
  protectOpenNetwork,
  readPlan,
  withDefaultPace
} from '../../../publisher/drafts/read-plan.ts'
import type { SimulationOptions } from '../../../publisher/sim/options.ts'
import { summariseRuns, type SimulationResult } from '../../../publisher/sim/result.ts'
import { defaultRequestRate } from '../../../publisher/sim/traffic-model.ts'
import { isWorkloadName } from '../../../publisher/sim/workloads.ts'
import { openAuthority } from '../../../publisher/trust-store.ts'
import { withoutFlags } from '../../shared/command-hints.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { createPublisherContext, writeOutputFile, wroteMessage } from '../io.ts'
import { rehearsalPage } from '../rehearsal/html-report.ts'
import {
  describeFaults,
  formatEffect,
  readFaults,
  type InjectedFaults
} from '../rehearsal/injected-faults.ts'
import { runSimulation } from '../rehearsal/run-simulation.ts'
import { adoptionChart, distributionChart } from '../rehearsal/text-charts.ts'
import {
  evidenceText,
  finalStateLine,
  runSummaryLine,
  shadowLines,
  stageRows,
  stallLines,
  summaryLines,
  unfinishedReasonLines
} from '../rehearsal/text-report.ts'

export interface SimulatedPolicy {
  readonly policy: Policy
  /** Conditions assumed to be met. */
  readonly given: readonly string[]
}

/** Resolves any release name; the simulation does not use them. */
const anyRelease: FindRelease = () => ({ id: alloc(32), order: { epoch: 0, seq: 0 } })

/** Removes approvals, start and end times, and targeting, which would block a simulation. */
function toSimulatedPolicy(policy: Policy): SimulatedPolicy {
  const { plan, targeting, approvals, time, mode, ext } = policy
  const allNodes = compilePlan('short', { nodes: plan.nodes }).targeting
  const stages = plan.stages.filter((stage) => stage.population === 0)
  const needsApproval = mode.level !== 'auto' || mode.consent === 'ask'
  const conditions: readonly (readonly [string, boolean])[] = [
    ['approvals', needsApproval || plan.stages.some(({ approve }) => approve !== 0)],
    ['votes', approvals.votesNeedPpm > 0],
    ['attestations', approvals.attest > 0],
    ['endorsement', endorserOf(ext) !== 'none'],
    ['for whom it is', JSON.stringify({ ...targeting, selector: '' }) !== JSON.stringify(allNodes)],
    ['start and end', time.startAtMs > 0 || time.endAtMs > 0],
    ['nodes of the broken release', stages.length < plan.stages.length]
  ]
  return {
    given: conditions.filter(([, isAssumed]) => isAssumed).map(([name]) => name),
    policy: {
      ...policy,
      mode: { ...mode, level: 'auto', consent: 'none' },
      plan: { ...plan, stages: stages.map((stage) => ({ ...stage, approve: 0 })) },
      approvals: { ...approvals, votesNeedPpm: 0, attest: 0 },
      time: { ...time, startAtMs: 0, endAtMs: 0 },
      targeting: allNodes,
      ext: withApprovalExtensions(ext, { ballot: null, endorser: null })
    }
  }
}

const NODES_MAX = 1_000_000
const FOLLOWERS_MAX = 100_000
const RUNS_MAX = 10_000
const REQUEST_RATE_MAX = 1_000
const SEED_MAX = 2 ** 32 - 1

export async function rehearse(context: CommandContext): Promise<CommandResult> {
  const { out, flags } = context
  const requestedNodes = flags.count('nodes', 1, NODES_MAX) ?? 10_000
  const runs = flags.count('runs', 1, RUNS_MAX) ?? 1
  const seed = flags.count('seed', 0, SEED_MAX) ?? 1
  const faults = readFaults(flags)
  const { effect } = faults
  if (seed + runs - 1 > SEED_MAX) {
    throw new OtaError('USAGE', `--seed ${seed} with --runs ${runs} exceeds ${SEED_MAX}`)
  }
  const publisher = createPublisherContext(context)
  const network = await readNetwork(context, publisher)
  const file = await readPlan(publisher, flags.text('plan'), requestedNodes, anyRelease)
  const trust = (await orNull(() => openAuthority(publisher)))?.trustState.trust?.body
  const signed = protectOpenNetwork(network.membership, withDefaultPace(trust, file))
  const { policy: simulated, given } = toSimulatedPolicy(signed)
  const verifies = flags.text('traffic') === 'verify'
  const requestRate = verifies ? 0 : readRequestRate(context, signed)
  const isAnalysed = verifies || requestRate > 0
  // Modelled traffic has its own background failures.
  const basePpm = flags.share('base') ?? (isAnalysed && effect.tag !== 'crash' ? 0 : PPM / 100)
  const measured = requestRate > 0 ? simulated : withLatencyMetric(simulated, faults)
  const policy = verifies ? { ...measured, ext: withVerify(measured.ext) } : measured
  // With a selector, simulate only the selected nodes.
  const nodes = signed.targeting.selector === '' ? requestedNodes : signed.plan.nodes
  const plan = flags.text('plan') ?? 'auto'
  const { partition, offlinePpm, lie, shadows } = faults
  const others = {
    offlinePpm,
    cut: partition && { ...partition },
    lies: lie && { ...lie },
    shadows: shadows && { ...shadows },
    ...(requestRate > 0 && { requestRate }),
    ...(verifies && { verify: true }),
    ...network
  }
  const facts = { nodes, plan, basePpm, effect: formatEffect(effect), runs, seed, given, ...others }
  const stages = planRules(policy).hasStages
    ? pluralize(policy.plan.stages.length, 'stage')
    : 'by rank'
  const headings = [
    describeFleet(nodes, network),
    `plan ${plan} (${stages})`,
    `base ${formatShare(basePpm)}`,
    ...(requestRate > 0 ? [`traffic ${requestRate}/s`] : []),
    ...(verifies ? ['no traffic, verify passes'] : []),
    ...describeFaults(faults),
    ...(given.length === 0 ? [] : [`assuming ${given.join(', ')}`])
  ]
  out.result('rehearse', facts, headings.join('  '))
  const options = { ...faults, ...network, nodes, policy, basePpm, requestRate }
  const results: SimulationResult[] = []
  for (let i = 0; i < runs; i++) {
    const result = await simulate(context, { ...options, seed: seed + i })
    if (result === null) return {}
    results.push(result)
    reportRun(context, result, runs)
  }
  const summary = summariseRuns(results)
  if (runs > 1) {
    const lines = [
      ...summaryLines(summary, effect),
      ...stallLines(results),
      ...distributionChart(results)
    ]
    out.result('summary', { ...summary }, lines)
  }
  await writePage(context, { facts: headings, results, summary })
  return { data: { ...summary } }
}

type Network = Pick<SimulationOptions, 'membership' | 'followers'>

/** Without a flag, the kind is that of the home's network, if it has one. */
async function readNetwork(
  { flags }: CommandContext,
  publisher: PublisherContext
): Promise<Network> {
  const followers = flags.count('followers', 0, FOLLOWERS_MAX)
  if (followers !== null && flags.has('open')) {
    throw new OtaError('USAGE', '--open and --followers are mutually exclusive', {
      hint: 'every node of an open network counts: include them in --nodes'
    })
  }
  if (followers !== null) return { followers }
  if (flags.has('open')) return { membership: 'open' }
  const authority = await orNull(() => openAuthority(publisher))
  return authority?.trustState.trust?.body.membership === 'open' ? { membership: 'open' } : {}
}

function describeFleet(nodes: number, { membership, followers = 0 }: Network): string {
  if (followers > 0) return `${pluralize(nodes, 'member')} and ${pluralize(followers, 'follower')}`
  return `${pluralize(nodes, 'node')}${membership === 'open' ? ' in an open network' : ''}`
}

async function writePage(
  context: CommandContext,
  content: Omit<Parameters<typeof rehearsalPage>[0], 'command'>
): Promise<void> {
  const path = context.flags.text('html')
  if (path === null) return
  const command = shellJoin(['ota-publish', ...withoutFlags(context.terminal.argv, ['--html'])])
  const bytes = fromText(rehearsalPage({ ...content, command }))
  await writeOutputFile(context, createPublisherContext(context), { path, bytes })
  context.out.result('page', { path }, `${wroteMessage(context, path)}: open it in a browser`)
}

async function simulate(
  { out, signal }: CommandContext,
  options: SimulationOptions
): Promise<SimulationResult | null> {
  const onProgress = (forMs: number): void =>
    out.progress('rehearsing', `seed ${options.seed}, ${formatDuration(forMs)} simulated`)
  return await runSimulation(options, { signal, onProgress })
}

function reportRun({ out }: CommandContext, result: SimulationResult, runs: number): void {
  const { moments, curve, ...facts } = result
  const lines = [runSummaryLine(result)]
  if (runs === 1) {
    lines.push(
      finalStateLine(result),
      ...unfinishedReasonLines(result),
      ...shadowLines(result),
      ...formatTable(stageRows(result)),
      ...(result.stages > 1 ? [evidenceText] : []),
      ...adoptionChart(result)
    )
  }
  out.result(
    'run',
    {
      ...facts,
      shadows: { ...result.shadows },
      curve: curve.map((point) => ({ ...point })),
      exposedPpm: Math.round((result.exposed * PPM) / result.nodes)
    },
    lines
  )
  if (runs > 1) return
  for (const { waits, ...moment } of moments) {
    const [remedy] = describeWaits(waits.filter(({ kind }) => kind === 'signers'))
    const reasons = describeWaits(waits)
    out.result('moment', { ...moment, reasons, ...(remedy !== undefined && { remedy }) }, null)
  }
}

function readRequestRate({ flags, out }: CommandContext, policy: Policy): number {
  const isNeeded = needsTraffic(policy, flags.text('effect') ?? '')
  const rate = flags.count('traffic', 0, REQUEST_RATE_MAX) ?? (isNeeded ? defaultRequestRate : 0)
  if (isNeeded && rate === 0) out.warn('without traffic, nodes have nothing to measure')
  return rate
}

/** `latency=+N%` exercises the fleet's metric test instead, if the plan has controls. */
function needsTraffic(policy: Policy, effect: string): boolean {
  if (analysisSettings(policy).policy === 'require' || effect.startsWith('errors=')) return true
  if (isWorkloadName(effect)) return true
  return effect.startsWith('latency=') && (!planRules(policy).hasStages || effect.endsWith('x'))
}

/** Adds a p95 metric for a latency effect if the plan has no metrics. */
function withLatencyMetric(policy: Policy, { effect }: InjectedFaults): Policy {
  if (effect.tag !== 'latency' || (metricsOf(policy) ?? []).length > 0) return policy
  const p95 = { name: 'p95', kind: 'latency', margin: 100, bad: 'up', denMin: 100 } as const
  return withGateExtensions(policy, { metrics: [p95], stops: [] })
}
