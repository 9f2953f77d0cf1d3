/** Formats rollout and beacon status for `watch`. */
import { DAY } from '../../../core/base/units.ts'
import type { Trust } from '../../../core/records/authority/trust.ts'
import { toShortZ32 } from '../../../core/trust/z32.ts'
import type { CommandContext } from '../../shared/program.ts'
import { pluralize, escapeText } from '../../../core/base/format-text.ts'
import { formatTime } from '../../../host/system/date-time.ts'
import { formatDuration, formatShare } from '../../../core/base/quantities.ts'
import type { ChannelStatus, BeaconStatus } from '../../../publisher/fleet/rollout-observer.ts'
import { stateSentence } from '../../../publisher/dashboard/page/wording.ts'
import { haltEvidence } from '../../../publisher/fleet/rollout-state.ts'
import { successText } from '../../shared/success-text.ts'
import { planSummary } from './plan.ts'
import { describeWaits } from '../../../core/rollout/state/wait.ts'

/** A rollout for `--json`. */
export function rolloutData(row: ChannelStatus) {
  const { channel, release, view, nodes, running } = row
  const { body, id } = release
  const { shadows, votes, endorsement } = row.approvals
  const { phase, stage, stages, widthPpm, canaries, controls, failures, good, e, waits } = view
  return {
    channel,
    release: id,
    label: body.label,
    nodes,
    running,
    state: row.state,
    summary: row.summary,
    outlook: row.progress.outlook,
    delay: row.progress.delay,
    leftMs: row.progress.leftMs,
    awaited: row.progress.awaited,
    processes: row.progress.processes,
    followers: row.progress.followers,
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
    next: row.halted && !row.aborted ? abortCommand(row) : null
  }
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

/** Formats a rollout as one line, plus lines for its verdict, votes, brakes and disputes. */
export function rolloutLines(context: CommandContext, row: ChannelStatus): readonly string[] {
  const { out } = context
  const { channel, release, view, nodes, running, state } = row
  const title = `${channel}  ${out.id(release.id)}  "${escapeText(release.body.label)}"`
  const details = [
    `  ${escapeText(stateSentence(row.progress))}`,
    ...approvalLines(row.approvals),
    ...blockerLines(context, row)
  ]
  if (state === 'unknown') return [`${title}  unknown`, ...details]
  const isPlanned = row.progress.delay === 'planned'
  const parts = [
    title,
    pluralize(nodes, 'node'),
    `${running} running it`,
    isPlanned ? 'planned' : state
  ]
  if (view.phase === 'none') parts.push(planSummary(release.body.policy))
  else {
    const width = formatShare(view.widthPpm)
    parts.push(
      view.small
        ? `${successText(view)} of ${view.canaries}`
        : `stage ${view.stage} of ${view.stages} (${width})`
    )
    if (!view.small) parts.push(`${view.canaries} canary ${view.controls} baseline`)
    const retrying = Math.min(view.failures, row.facts.rollout?.retrying.size ?? 0)
    const rejections = Math.min(view.failures - retrying, view.rejections ?? 0)
    parts.push(pluralize(view.failures - retrying - rejections, 'failure'))
    if (rejections > 0) parts.push(pluralize(rejections, 'rejection'))
    if (retrying > 0) parts.push(`${retrying} to try again`)
    if (!view.small) parts.push(`evidence ${view.e.toFixed(1)}`)
    if (view.reading.tag !== 'none') parts.push(`verdict ${view.reading.tag}`)
  }
  if (view.queued.length > 0) parts.push(`waiting ${view.queued.map((id) => out.id(id)).join(' ')}`)
  if (row.attestNeed > 0) {
    parts.push(`${organisationsOf(row).length} of ${row.attestNeed} organisations attest`)
  }
  return [parts.join('  '), ...details]
}

/** Shows any shadow results, votes and endorsement. */
function approvalLines({ shadows, votes, endorsement }: ChannelStatus['approvals']): string[] {
  const lines: string[] = []
  if (shadows !== null) {
    const { ok, failed, unable } = shadows
    lines.push(`first shadows: ${ok} passed, ${failed} failed, ${unable} could not run`)
  }
  if (votes !== null) lines.push(`votes: ${votes.text}`)
  if (endorsement !== null) lines.push(`endorsement: ${endorsement.text}`)
  return lines.map((line) => `  ${escapeText(line)}`)
}

function blockerLines({ out }: CommandContext, row: ChannelStatus): readonly string[] {
  const brakes = row.brakes.live.map(({ id, label, reason, note, untilMs }) => {
    const text = escapeText(reason === 'other' ? note : `${reason}: ${note}`)
    const until = formatTime(untilMs)
    const pending = row.brakes.acts ? '' : ', too few keys to act'
    return `  brake ${out.id(id)} by ${escapeText(label)}  "${text}"  until ${until}${pending}`
  })
  const disputes = disputesOf(row).map(({ id, label, organisation, treeDigest }) => {
    const builder = `${escapeText(organisation)} (${escapeText(label)})`
    return `  DISPUTE ${out.id(id)} of ${builder}: built ${out.id(treeDigest)}, release blocked`
  })
  return [...brakes, ...disputes]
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
