/**
 * Collects the fleet's present state for the dashboard and the monitor: nodes, rollouts, releases and
 * problems.
 */

import { equal } from '../../core/base/bytes.ts'
import { listProblems, lostServers, unheardFleet } from '../../core/problems/list.ts'
import type { Problem } from '../../core/problems/problem.ts'
import { ROLE } from '../../core/records/authority/roles.ts'
import { expiryWarning } from '../../core/trust/queries/trust-dates.ts'
import { resumeNumber } from '../../core/trust/queries/release-permission.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { compareOrder } from '../../core/trust/state/release-order.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { toShortZ32, toZ32 } from '../../core/trust/z32.ts'
import { signerLabels } from '../drafts/control.ts'
import type { ChannelStatus, RolloutObserver } from './rollout-observer.ts'
import type { FleetSnapshot, NodeRow, ReleaseRow, TrustSummary } from './types.ts'
import { trustFacts, type TrustFacts } from '../../core/problems/facts.ts'

/** Polls the observer for everything that the dashboard shows. A monitor passes its uptime. */
export function takeSnapshot(
  observer: RolloutObserver,
  trustState: TrustState,
  runsForMs = 0
): FleetSnapshot {
  const list = observer.nodes.read()
  const rows = observer.poll(list)
  const releases = trustState.releases.map((known): ReleaseRow => ({
    release: toZ32(known.id),
    label: known.body.label || toShortZ32(known.id),
    channel: known.body.channel,
    issuedMs: known.body.head.issuedMs,
    signers: signerLabels(trustState, known.signers).toSorted(),
    resume: resumeNumber(trustState, known.id),
    state: releaseState(observer, rows, known)
  }))
  // Before the first release there need be no server.
  const isInUse = releases.length > 0 || list.nodes.length > 0
  const unheard = isInUse ? unheardFleet({ ...list, runsForMs }) : []
  return {
    ...list,
    nodes: list.nodes.map(withConfirmedState),
    network: toZ32(trustState.network),
    name: trustState.trust?.body.name ?? null,
    trust: summarizeTrust(trustState, list.atMs),
    problems: [...unheard, ...problemsOf(rows, trustFacts(trustState, list.atMs))],
    rollouts: rows.map(({ progress }) => progress),
    releases: releases.toSorted((a, b) => b.issuedMs - a.issuedMs)
  }
}

/** A report from before this connection does not say what the node does now. */
function withConfirmedState(node: NodeRow): NodeRow {
  if (node.unconfirmed !== true) return node
  return { ...node, state: 'unknown', ...(node.kind !== null && { lastState: node.state }) }
}

/** The current problems of these channels, worst first. */
export function problemsOf(rows: readonly ChannelStatus[], trust?: TrustFacts): readonly Problem[] {
  const lost = rows.flatMap(({ nodeRows, facts }) => lostServers(nodeRows, facts.knowsMembers))
  return listProblems({ channels: rows.map(({ facts }) => facts), trust }, lost)
}

export function releaseState(
  observer: RolloutObserver,
  rows: readonly ChannelStatus[],
  known: KnownRelease
): string {
  const row = rows.find(({ channel }) => channel === known.body.channel)
  if (row === undefined) return 'unknown'
  if (equal(row.release.id, known.id)) return row.state
  if (row.progress.inService?.release === toZ32(known.id)) return 'completed'
  const isNewer = compareOrder(known.body, row.release.body) > 0
  const outcome = observer.outcomeOf(known)
  // Nodes treat a first release as completed even if it never ran.
  if (outcome === 'completed' && observer.isFirst(known)) return 'replaced'
  return outcome ?? (isNewer ? 'queued' : 'replaced')
}

function summarizeTrust({ trust }: TrustState, nowMs: number): TrustSummary | null {
  if (trust === null) return null
  const { version, expiresMs, roles } = trust.body
  const signers = roles.find(({ role }) => role === ROLE.release)
  return {
    version,
    expiresMs,
    warning: expiryWarning(trust.body, nowMs),
    threshold: signers?.threshold ?? 0,
    signers: signers?.members.map(({ label }) => label).toSorted() ?? []
  }
}
