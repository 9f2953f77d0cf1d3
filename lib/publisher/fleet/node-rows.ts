/** Joins status reports, memberships and the census into one row per node. */
import { toHex, type Bytes } from '../../core/base/bytes.ts'
import { HOUR } from '../../core/base/units.ts'
import type { CensusMember } from '../../core/evidence/census/census-set.ts'
import { networkRules } from '../../core/evidence/modes.ts'
import { maxClockSkewMs } from '../../core/evidence/offer-results.ts'
import type { PoolView } from '../../core/evidence/pool-view.ts'
import { graceMs } from '../../core/problems/facts.ts'
import { describeDisk, describeErrors } from '../../core/problems/fault-text.ts'
import { nameNodes } from '../../core/problems/name-nodes.ts'
import { mayBeOver } from '../../core/problems/observation.ts'
import { describeProcessFault } from '../../core/problems/process-problems.ts'
import { checkNames, describeChecks, processesMax } from '../../core/records/process-checks.ts'
import type { KnownStatus } from '../../net/gossip/status/status-table.ts'
import { describeReason } from '../../core/records/describe-reason.ts'
import type { VersionRates } from '../../core/records/status-report.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { toShortZ32, toZ32 } from '../../core/trust/z32.ts'
import { shownName } from '../members/known-nodes.ts'
import type { Comparison, NodeRow, Rates, RolloutSummary } from './types.ts'

export interface NodeRowInput {
  readonly statuses: readonly KnownStatus[]
  /** Nodes without a status are listed from their census record. */
  readonly census: readonly CensusMember[]
  readonly releases: readonly KnownRelease[]
  readonly pool: Pick<PoolView, 'memberOf' | 'isOpen'> &
    Partial<Pick<PoolView, 'presence' | 'isContested'>>
  /** Whether releases are unencrypted, so that a node needs no invite to follow them. */
  readonly isPublic?: boolean
  readonly nowMs: number
  /** Nodes with an older report are offline. Null if there is no peer to ask. */
  readonly ageMaxMs: number | null
  /** What this home remembers of nodes, by z32 key. */
  readonly known?: ReadonlyMap<string, { readonly name: string; readonly isRevoked: boolean }>
}

type Releases = ReadonlyMap<string, KnownRelease>

const collator = new Intl.Collator('en', { numeric: true })
const prefixOf = (id: Bytes): string => toHex(id.subarray(0, 8))

/** Sorted by name. */
export function buildNodeRows(input: NodeRowInput): readonly NodeRow[] {
  const releases = new Map(input.releases.map((known) => [prefixOf(known.id), known]))
  const censusAges = new Map(input.census.map(({ hex, signedMs }) => [hex, input.nowMs - signedMs]))
  // A node with a much newer census has stopped sending its status, but is not offline.
  const statuses = input.statuses.filter(
    ({ key, ageMs }) => ageMs < HOUR + Math.max(0, censusAges.get(toHex(key)) ?? Infinity)
  )
  const reported = new Set(statuses.map(({ key }) => toHex(key)))
  const others = input.census.filter(({ hex }) => !reported.has(hex))
  const names = new Map(
    statuses.map(({ key, report }) => [toShortZ32(key), shownName(report.name)])
  )
  return [
    ...statuses.map((status) => statusRow(input, releases, status, names)),
    ...others.map((member) => censusRow(input, releases, member))
  ].toSorted((a, b) => collator.compare(a.name, b.name) || collator.compare(a.key, b.key))
}

function statusRow(
  input: NodeRowInput,
  releases: Releases,
  status: KnownStatus,
  names: ReadonlyMap<string, string>
): NodeRow {
  const { key, ageMs, report } = status
  const { running, target, rollout } = report
  const reason = report.reason && { ...report.reason, text: nameNodes(report.reason.text, names) }
  const labelOf = (id: Bytes): string => releases.get(prefixOf(id))?.body.label || toShortZ32(id)
  const membership = input.pool.memberOf(key)
  const ownLabels = Object.fromEntries(report.labels.map(({ name, value }) => [name, value]))
  const isCurrent = input.ageMaxMs !== null && ageMs <= input.ageMaxMs
  const rates = report.rates && {
    release: toZ32(report.rates.release),
    old: toRates(report.rates.old),
    new: toRates(report.rates.new)
  }
  const subject = report.state === 'failed' && target !== null ? `${labelOf(target)}: ` : ''
  const faults = isCurrent ? faultsOf(input, status) : undefined
  const departure = isCurrent ? null : departureOf(input, status)
  const isRevoked = membership === null && input.known?.get(toZ32(key))?.isRevoked === true
  const detailsWith = (invite: string): readonly string[] => [
    departure === 'stopped' ? 'shut down' : '',
    isCurrent ? '' : `last reported: ${report.state}`,
    faults?.errors ? describeErrors(faults.errors, mayBeOver(report)) : '',
    faults?.disk ? describeDisk(faults.disk) : '',
    ...(faults?.processes ?? []).map((one) => `process "${one.name}" ${describeProcessFault(one)}`),
    reason === null ? '' : subject + describeReason(reason),
    invite,
    rates === null || report.state === 'running' ? '' : describeRates(rates)
  ]
  // Older nodes that are revoked report a release that they cannot decrypt as incompatible.
  const detailWith = (invite: string): string =>
    (isRevoked ? ['revoked', invite] : detailsWith(invite)).filter((text) => text !== '').join('; ')
  return {
    key: toZ32(key),
    name: shownName(report.name) || toShortZ32(key),
    labels: { ...ownLabels, ...membership?.labels },
    kind: report.kind,
    member: membership !== null,
    ...(membership === null && standingOf(input, status, isRevoked)),
    ...disclosuresOf(input, report),
    channel: report.channel,
    release: running && toZ32(running),
    version: running && labelOf(running),
    target: target && toZ32(target),
    state: isCurrent ? report.state : input.ageMaxMs === null ? 'unknown' : 'offline',
    ...(!isCurrent && { lastState: report.state }),
    ...(departure !== null && { departure }),
    ageMs,
    reason,
    rates,
    rollout: rollout && { release: toZ32(rollout.release), phase: rollout.phase },
    ...(faults && { faults }),
    ...(isCurrent && presentOf(report)),
    ...(report.checks && { checks: report.checks }),
    detail: detailWith(report.hasInvite === true ? 'still has its invite file' : ''),
    ...(report.hasInvite === true && { detailWithoutInvite: detailWith('') })
  }
}

/** What only a current report says. */
function presentOf(report: KnownStatus['report']): Partial<NodeRow> {
  const { runningProcesses: processes, pace, pause, group, observation, variables } = report
  return {
    ...(processes && { processes }),
    ...(pace && { pace }),
    ...(pause && { pause }),
    ...(group && { group }),
    ...(observation && { observation }),
    ...(variables && { variables: { ...variables, changes: variables.changes.map(toHex) } })
  }
}

/** Older daemons in a private network share their failures without saying so. No library does. */
function disclosuresOf(
  { isPublic }: NodeRowInput,
  { kind, sharesFailures, recordsErrors }: KnownStatus['report']
): Pick<NodeRow, 'withholdsFailures' | 'recordsErrors'> {
  const withholds = sharesFailures !== true && (isPublic === true || kind === 'library')
  return {
    ...(withholds && { withholdsFailures: true }),
    ...(recordsErrors !== undefined && { recordsErrors })
  }
}

/** Why a node is no member. One whose slot is contested has an invite, and needs attention. */
function standingOf(
  { pool, isPublic = false }: NodeRowInput,
  { key, report }: KnownStatus,
  isRevoked: boolean
): Pick<NodeRow, 'revoked' | 'follower'> {
  if (isRevoked || report.reason?.code === 'revoked') return { revoked: true }
  return isPublic && pool.isContested?.(key) !== true ? { follower: true } : {}
}

function faultsOf({ nowMs }: NodeRowInput, { report, ageMs }: KnownStatus): NodeRow['faults'] {
  const aheadMs = report.clockMs === undefined ? 0 : Math.round(report.clockMs + ageMs - nowMs)
  if (Math.abs(aheadMs) <= maxClockSkewMs) return report.faults
  return { ...report.faults, clock: { aheadMs } }
}

/** Null for a library, for a stranger or revoked node, and for an older one that gives no notice. */
function departureOf(
  { pool, nowMs }: NodeRowInput,
  { key, report }: KnownStatus
): NonNullable<NodeRow['departure']> | null {
  if (report.kind !== 'daemon') return null
  if (report.hasStopped === true) return 'stopped'
  const presence = pool.presence?.get(toHex(key))
  // A daemon leaves the rollouts also when it fails, so only older ones are taken at that word.
  if (presence?.state === 'left' && report.hasStopped === undefined) return 'stopped'
  // A node's last status spreads more slowly than its presence record.
  if (presence?.state === 'left' && nowMs - presence.heardMs < graceMs) return null
  const givesNotice = report.hasStopped === false || presence !== undefined
  const { knowsMembers } = networkRules(pool)
  const isInvited = pool.memberOf(key) !== null || pool.isContested?.(key) === true
  return givesNotice && (!knowsMembers || isInvited) ? 'lost' : null
}

function censusRow(input: NodeRowInput, releases: Releases, member: CensusMember): NodeRow {
  // A census record is up to an hour old.
  const presence = input.pool.presence?.get(member.hex)
  const isNewer = presence !== undefined && presence.heardMs >= member.signedMs
  const running = releases.get(isNewer ? presence.running : member.running) ?? null
  const membership = input.pool.memberOf(member.key)
  return {
    key: toZ32(member.key),
    name: input.known?.get(toZ32(member.key))?.name || toShortZ32(member.key),
    labels: membership?.labels ?? {},
    kind: null,
    member: membership !== null,
    channel: (running ?? releases.get(member.about))?.body.channel ?? null,
    release: running && toZ32(running.id),
    version: running && (running.body.label || toShortZ32(running.id)),
    target: null,
    state: 'unknown',
    ageMs: Math.max(0, input.nowMs - member.signedMs),
    reason: null,
    rates: null,
    rollout: null,
    detail: 'no status received; listed from the hourly census'
  }
}

function toRates({ requests, errors, p50Us, p95Us }: VersionRates): Rates {
  return { requests, errors, p50Ms: p50Us && p50Us / 1_000, p95Ms: p95Us && p95Us / 1_000 }
}

const errorShare = ({ errors, requests }: Rates): string =>
  requests === 0 ? 'unknown' : `${((100 * errors) / requests).toFixed(1)} %`
const latency = ({ p95Ms }: Rates): string =>
  p95Ms === null ? 'unknown' : `${Number(p95Ms.toPrecision(3))} ms`

function describeRates(rates: Comparison): string {
  const errors = `errors ${errorShare(rates.old)} → ${errorShare(rates.new)}`
  return `${errors}, p95 ${latency(rates.old)} → ${latency(rates.new)}`
}

/** Pools the nodes' measurements of a release. Latencies are averaged, weighted by requests. */
export function combineRates(nodes: readonly NodeRow[], release: string): Comparison | null {
  const all = nodes.flatMap(({ rates }) => (rates?.release === release ? [rates] : []))
  if (all.length === 0) return null
  return { old: sumRates(all.map(({ old }) => old)), new: sumRates(all.map((rates) => rates.new)) }
}

/** A check counts if any node has made it. */
export function combineChecks(
  nodes: readonly NodeRow[],
  release: string
): NonNullable<RolloutSummary['processes']> {
  const all = nodes.flatMap((node) => (node.release === release ? (node.checks ?? []) : []))
  const names = [...new Set(all.map(({ name }) => name))].slice(0, processesMax)
  return names.map((name) => {
    const made = new Set(all.flatMap((one) => (one.name === name ? one.checks : [])))
    if (made.has('requests')) made.delete('measuring')
    const combined = { name, checks: checkNames.filter((check) => made.has(check)) }
    return { ...combined, text: describeChecks(combined) }
  })
}

/** Once no node runs the release, no comparison of its requests goes on. */
export function endChecks(
  processes: NonNullable<RolloutSummary['processes']>
): NonNullable<RolloutSummary['processes']> {
  return processes.map(({ name, checks }) => {
    const ended = { name, checks: checks.map((one) => (one === 'measuring' ? 'requests' : one)) }
    return { ...ended, text: describeChecks(ended) }
  })
}

function sumRates(all: readonly Rates[]): Rates {
  const sum = (value: (rates: Rates) => number) =>
    all.reduce((total, rates) => total + value(rates), 0)
  const mean = (field: 'p50Ms' | 'p95Ms'): number | null => {
    const weight = sum((rates) => (rates[field] === null ? 0 : rates.requests))
    return weight === 0 ? null : sum((rates) => (rates[field] ?? 0) * rates.requests) / weight
  }
  return {
    requests: sum(({ requests }) => requests),
    errors: sum(({ errors }) => errors),
    p50Ms: mean('p50Ms'),
    p95Ms: mean('p95Ms')
  }
}
