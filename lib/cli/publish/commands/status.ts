import { escapeText, formatTable, listFirst, pluralize } from '../../../core/base/format-text.ts'
import { describeTrial } from '../../../core/problems/variable-changes.ts'
import { shownProcessName } from '../../../publisher/dashboard/page/wording.ts'
import { describeShare, countedNodes } from '../../../publisher/fleet/rollout-state.ts'
import { takeSnapshot } from '../../../publisher/fleet/snapshot.ts'
import type { FleetSnapshot, RolloutSummary } from '../../../publisher/fleet/types.ts'
import { withObserver } from '../../../publisher/fleet/with-observer.ts'
import { unsupportedNodesWarning } from '../../../publisher/members/reported-version.ts'
import { warnOfKeyRecord } from '../../../publisher/private/record-warnings.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { leadingRows } from '../../shared/outlook-rows.ts'
import { stateName } from '../../shared/success-text.ts'
import {
  awaitingRequests,
  requestRows,
  withRequests,
  type AwaitingRequest
} from '../cosigning/awaiting-requests.ts'
import { countLine, requirePeers, followerLines } from '../output/nodes.ts'
import { timeLeftText } from '../output/plan.ts'
import { processLines } from '../output/processes.ts'
import { online } from '../network-options.ts'
import { openHome } from '../home.ts'
import { majorityWarnings } from '../../../publisher/members/majority-warnings.ts'
import { heldBackLines } from '../../../publisher/fleet/held-back.ts'
import { withoutFollowers } from '../../../publisher/fleet/followers.ts'

type Row = readonly [string, string]

/** `status`: what is wrong, what is in service and what is rolling out, as on the dashboard. */
export async function status(context: CommandContext): Promise<CommandResult> {
  const { out } = context
  const home = await online(context, await openHome(context))
  const { publisher, authority } = home
  const { fleet, whyNoPeers, statuses } = await withObserver(context, home, async (view) => {
    await view.sync('rollouts')
    const requests = await awaitingRequests(context, view.session)
    const snapshot = withRequests(takeSnapshot(view.observer, authority.trustState), requests)
    const reports = view.session.peer.gossip?.names.list() ?? []
    return { fleet: snapshot, whyNoPeers: view.session.whyNoPeers, statuses: reports }
  })
  context.signal.throwIfAborted()
  if (fleet.trust?.warning) out.warn(fleet.trust.warning)
  await warnOfKeyRecord(context, publisher, authority.trustState)
  requirePeers(fleet, 'fleet', whyNoPeers)
  const result = out.conclude('status', fleet, out.completeHints(statusLines(fleet).join('\n')))
  // After the problems, which must stay on the first line.
  for (const warning of majorityWarnings(fleet.nodes)) out.warnOnStderr(warning)
  const unsupported = unsupportedNodesWarning(statuses)
  if (unsupported !== null) out.warnOnStderr(unsupported)
  return result
}

export function statusLines(
  fleet: FleetSnapshot & { readonly requests?: readonly AwaitingRequest[] }
): readonly string[] {
  const rows = fleet.rollouts.flatMap((rollout) => [
    ...channelRows(fleet, rollout),
    ...variablesRows(rollout),
    ...runningRows(fleet, rollout),
    ...heldBackLines(fleet, rollout).map((text): Row => ['held back', escapeText(text)]),
    ...followerLines(rollout).map((text, index): Row => [index === 0 ? 'followers' : '', text])
  ])
  if (rows.length === 0) rows.push(['in service', 'nothing; run: ota-publish release DIR'])
  rows.push(['nodes', memberLine(fleet)])
  const hasChannels = fleet.rollouts.length > 1
  return formatTable([
    ...leadingRows(fleet.problems, fleet.rollouts, { hasChannels, fleet }),
    ...requestRows(fleet.requests ?? []),
    ...rows
  ])
}

/** A sample that has room for followers contains every member. */
function memberLine(fleet: FleetSnapshot): string {
  const nodes = withoutFollowers(fleet.nodes)
  if (nodes.length === 0) return countLine(fleet, fleet.nodes)
  const sample = fleet.sample && nodes.length === fleet.nodes.length
  return countLine({ ...fleet, nodes, sample }, nodes)
}

function channelRows(
  { rollouts, releases, nodes: all }: FleetSnapshot,
  rollout: RolloutSummary
): Row[] {
  const { channel, inService, state, stages, nodes } = rollout
  const rows: Row[] = rollouts.length > 1 ? [['channel', escapeText(channel)]] : []
  const share = `on ${describeShare(inService?.running ?? 0, nodes, inService ?? {})}`
  const none =
    rollout.running > 0 ? `no completed release; nodes run ${nameOf(rollout)}` : 'nothing'
  rows.push(['in service', inService ? `${nameOf(inService)}  ${share}` : none])
  const shownState = rollout.delay ?? state
  const stage = stages.findIndex((one) => one.state === 'current') + 1
  const left = timeLeftText(rollout)
  const isAdvancing = shownState === 'filling' || shownState === 'baking'
  const place = isAdvancing && stage > 0 ? [`stage ${stage} of ${stages.length}`] : []
  const progress = left === null ? place : [...place, left]
  const trouble = rollout.troubled ? [`problems on ${pluralize(rollout.troubled, 'node')}`] : []
  const isSettled = state === 'completed' && inService?.release === rollout.release
  const isShown = !isSettled && (rollout.running > 0 || state === 'completed')
  const reach = isShown ? [`on ${describeShare(rollout.running, nodes, rollout)}`] : []
  const parts = [stateName(shownState), ...reach, ...trouble, ...progress]
  rows.push(['rollout', `${nameOf(rollout)}  ${parts.join(', ')}`])
  for (const { kind, text } of rollout.clauses)
    if (kind === 'note') rows.push(['', escapeText(text)])
  if (rollout.awaited !== undefined) rows.push(['', escapeText(rollout.awaited)])
  if (shownState === 'halted' && all.some((one) => one.member && one.release === rollout.release))
    rows.push(['', 'the next release goes first to the members that are left on this one'])
  // After a halt, the checks that have passed would only hide the one that failed.
  const processes = state === 'halted' ? [] : (rollout.processes ?? [])
  for (const [index, one] of processes.entries())
    rows.push([
      index === 0 ? 'judged by' : '',
      `${escapeText(shownProcessName(one, processes))}: ${one.text}`
    ])
  const queued = releases.filter((one) => one.channel === channel && one.state === 'queued')
  return [...rows, ...queued.toReversed().map((one): Row => ['queued', nameOf(one)])]
}

function variablesRows({ variablesTrial: trial }: RolloutSummary): Row[] {
  if (trial === undefined) return []
  return [['variables', escapeText(`${listFirst(trial.nodes, 3)}: ${describeTrial(trial)}`)]]
}

function runningRows({ nodes, releases }: FleetSnapshot, { channel }: RolloutSummary): Row[] {
  const lines = processLines(
    countedNodes(nodes.filter((node) => node.channel === channel)),
    releases
  )
  return lines.map((text, index) => [index === 0 ? 'processes' : '', text])
}

function nameOf({ label, release }: Pick<RolloutSummary, 'label' | 'release'>): string {
  // A release without a version is labelled by its id.
  const id = release.slice(0, 8)
  return label === id ? id : `${escapeText(label)}  ${id}`
}
