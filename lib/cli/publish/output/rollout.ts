/** The JSON of a rollout, its approvals and brakes in words, and the state of the beacons. */
import { DAY } from '../../../core/base/units.ts'
import type { Trust } from '../../../core/records/authority/trust.ts'
import { toShortZ32 } from '../../../core/trust/z32.ts'
import type { CommandContext } from '../../shared/program.ts'
import { pluralize, escapeText } from '../../../core/base/format-text.ts'
import { formatTime } from '../../../host/system/date-time.ts'
import { formatDuration } from '../../../core/base/quantities.ts'
import type { ChannelStatus, BeaconStatus } from '../../../publisher/fleet/rollout-observer.ts'
import { haltEvidence } from '../../../publisher/fleet/rollout-state.ts'
import type { Row } from './rollout-screen.ts'
import { describeWaits } from '../../../core/rollout/state/wait.ts'

/** A rollout for `--json`. */
export function rolloutData(row: ChannelStatus) {
  const { channel, release, view, progress } = row
  const { body, id } = release
  const { shadows, votes, endorsement } = row.approvals
  const { phase, stage, stages, widthPpm, canaries, controls, failures, good, e, waits } = view
  return {
    channel,
    release: id,
    label: body.label,
    nodes: progress.nodes,
    running: progress.running,
    state: row.state,
    summary: row.summary,
    serving: progress.serving,
    headline: progress.headline,
    impact: progress.impact,
    outlook: progress.outlook,
    delay: progress.delay,
    leftMs: progress.leftMs,
    awaited: progress.awaited,
    processes: progress.processes,
    followers: progress.followers,
    phase,
    stage,
    stages,
    widthPpm,
    treated: canaries,
    controls,
    failures,
    good,
    unmeasured: view.unmeasured ?? 0,
    evidence: e,
    verdict: view.reading.tag,
    reasons: [...describeWaits(waits)],
    queued: [...view.queued],
    brakes: brakesData(row),
    braked: row.brakes.acts,
    attested: {
      need: row.attestNeed,
      organisations: organisationsOf(row),
      disputes: disputesData(row)
    },
    shadows: shadows && { ...shadows },
    votes: votes && { ...votes },
    endorsement: endorsement && { ...endorsement },
    next: row.state === 'halted' ? abortCommand(row) : null
  }
}

/** `--json` prints a rollout again when this changes. It leaves out the times that count down. */
export function rolloutDigest(context: CommandContext, row: ChannelStatus): string {
  const { state, summary, view, progress } = row
  const { nodes, running } = progress
  const counts = [nodes, running, view.stage, view.canaries, view.good, view.failures]
  const gate = [view.reading.tag, view.controls, view.unmeasured, view.e.toFixed(1)]
  return JSON.stringify([
    state,
    summary,
    counts,
    gate,
    progress.serving.text,
    approvalRows(context, row)
  ])
}

function brakesData({ brakes }: ChannelStatus) {
  return brakes.live.map(({ id, label, reason, note, untilMs }) => {
    return { id, label, reason, note, until: untilMs }
  })
}

function disputesData(row: ChannelStatus) {
  return disputesOf(row).map(({ id, label, organisation, treeDigest }) => {
    return { id, label, organisation, treeDigest }
  })
}

/** Organisations that attest every platform of the release. */
function organisationsOf({ attested }: ChannelStatus): readonly string[] {
  const [first, ...rest] = attested.map(({ organisations }) => organisations)
  return (first ?? []).filter((name) => rest.every((names) => names.includes(name)))
}

function disputesOf({ attested }: ChannelStatus) {
  return attested.flatMap(({ conflicts }) => conflicts)
}

export type HaltedRollout = Pick<ChannelStatus, 'release' | 'view' | 'approvals'>

export function abortCommand(row: HaltedRollout): string {
  return `ota-publish abort ${toShortZ32(row.release.id)} --reason "${haltReason(row)}"`
}

/** Describes a halt, for use as an abort reason. */
export function haltReason({ view, approvals }: HaltedRollout): string {
  return `halted: ${haltEvidence(view, approvals.shadows)}`
}

/** The approvals that a rollout has or lacks, and any brakes and disputes. */
export function approvalRows({ out }: CommandContext, row: ChannelStatus): readonly Row[] {
  const { shadows, votes, endorsement } = row.approvals
  const brakes = row.brakes.live.map(({ id, label, reason, note, untilMs }) => {
    const text = reason === 'other' ? note : `${reason}: ${note}`
    const pending = row.brakes.acts ? '' : ', too few keys to act'
    return `${out.id(id)} by ${label}  "${text}"  until ${formatTime(untilMs)}${pending}`
  })
  const disputes = disputesOf(row).map(
    ({ id, label, organisation, treeDigest }) =>
      `${out.id(id)} of ${organisation} (${label}): built ${out.id(treeDigest)}, release blocked`
  )
  const texts = {
    shadows:
      shadows && `${shadows.ok} passed, ${shadows.failed} failed, ${shadows.unable} could not run`,
    votes: votes?.text,
    endorsement: endorsement?.text,
    attested:
      row.attestNeed > 0 &&
      `${organisationsOf(row).length} of ${row.attestNeed} organisations attest`,
    brake: brakes,
    DISPUTE: disputes,
    queued: row.view.queued.map((id) => out.id(id))
  }
  return Object.entries(texts).flatMap(([label, text]) =>
    [text || []].flat().map((line): Row => [label, escapeText(line)])
  )
}

/** Freshness for `--json`. */
export function freshnessData({ freshness, claim }: BeaconStatus) {
  const age = freshness.state === 'none' ? null : freshness.ageMs
  const claimInfo =
    claim === null
      ? null
      : { code: claim.code, by: [...claim.by], majority: claim.majority, trust: claim.trustVersion }
  return { state: freshness.state, ageMs: age, claim: claimInfo }
}

/** Describes freshness, or trust expiry if there are no beacons. */
export function freshnessLine(
  { freshness, claim }: BeaconStatus,
  trust: Trust | null,
  nowMs: number
): string {
  const days = trust === null ? 0 : Math.floor((trust.expiresMs - nowMs) / DAY)
  const none = `freshness none: no beacon, trust expires in ${pluralize(days, 'day')}`
  if (freshness.state === 'none') return none
  const old = freshness.ageMs === null ? 'missing' : `${formatDuration(freshness.ageMs)} old`
  const age = freshness.state === 'fresh' ? '' : `: the newest beacon is ${old}`
  const withheld = claim?.code === 'TRUST_WITHHELD' ? `trust ${claim.trustVersion}` : 'statements'
  const claimInfo =
    claim === null
      ? ''
      : `; ${claim.by.map(escapeText).join(', ')} reports ${withheld} not seen here`
  return `freshness ${freshness.state}${age}${claimInfo}`
}
