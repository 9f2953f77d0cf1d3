import { escapeText, listFirst } from '../../../core/base/format-text.ts'
import { describeTrial } from '../../../core/problems/variables.ts'
import { describeShare, countedNodes } from '../../../publisher/fleet/rollout-state.ts'
import { takeSnapshot } from '../../../publisher/fleet/snapshot.ts'
import type { FleetSnapshot, RolloutSummary } from '../../../publisher/fleet/types.ts'
import { withObserver } from '../../../publisher/fleet/with-observer.ts'
import { unsupportedNodesWarning } from '../../../publisher/members/reported-version.ts'
import { warnOfKeyRecord } from '../../../publisher/private/record-warnings.ts'
import { labelled } from '../../shared/problem-rows.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import {
  awaitingRequests,
  requestRows,
  withRequests,
  type AwaitingRequest
} from '../cosigning/awaiting-requests.ts'
import { requirePeers } from '../output/nodes.ts'
import { layoutOf } from '../output/rollout-printer.ts'
import { fleetLines, plainLayout, styled, type Row } from '../output/rollout-screen.ts'
import { processLines } from '../output/processes.ts'
import { online } from '../network-options.ts'
import { openHome } from '../home.ts'
import { majorityWarnings } from '../../../publisher/members/majority-warnings.ts'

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
  const result = out.conclude('status', fleet, statusLines(fleet, layoutOf(out)))
  // After the result, which scripts read from the first line of JSON.
  for (const warning of majorityWarnings(fleet.nodes)) out.warnOnStderr(warning)
  const unsupported = unsupportedNodesWarning(statuses)
  if (unsupported !== null) out.warnOnStderr(unsupported)
  return result
}

export function statusLines(
  fleet: FleetSnapshot & { readonly requests?: readonly AwaitingRequest[] },
  layout = plainLayout
): readonly string[] {
  const detailsOf = (rollout: RolloutSummary): Row[] => [
    ...channelRows(fleet, rollout),
    ...variablesRows(rollout),
    ...runningRows(fleet, rollout)
  ]
  const hasRelease = fleet.rollouts.length > 0
  const last = labelled('in service', hasRelease ? [] : ['nothing; run: ota-publish release DIR'])
  return fleetLines(fleet, layout, detailsOf, [
    ...last,
    ...styled(requestRows(fleet.requests ?? []))
  ])
}

function channelRows({ releases }: FleetSnapshot, rollout: RolloutSummary): Row[] {
  const { channel, inService, state, running, nodes, offline = 0 } = rollout
  const share = `on ${describeShare(inService?.running ?? 0, nodes, inService ?? {})}`
  const none = running > 0 ? `no completed release; nodes run ${nameOf(rollout)}` : 'nothing'
  const queued = releases.filter((one) => one.channel === channel && one.state === 'queued')
  const isLeft = state === 'halted' && running > offline
  return [
    ...labelled(
      '',
      isLeft ? ['the next release goes first to the members that are left on this one'] : []
    ),
    ['in service', inService ? `${nameOf(inService)}  ${share}` : none],
    ...queued.toReversed().map((one): Row => ['queued', nameOf(one)])
  ]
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
  return labelled('processes', lines)
}

function nameOf({ label, release }: Pick<RolloutSummary, 'label' | 'release'>): string {
  // A release without a version is labelled by its id.
  const id = release.slice(0, 8)
  return label === id ? id : `${escapeText(label)}  ${id}`
}
