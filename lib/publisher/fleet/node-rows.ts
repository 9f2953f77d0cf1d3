/**
 * Builds the rows of `ota-publish nodes`, one for each node. A row comes from the node's status report, or
 * else from what this publisher remembers of it, or else from the census (the nodes' hourly records). Also
 * sums up rows: how many nodes serve, and their error rates and latencies.
 */
import { toHex, type Bytes } from '../../core/base/bytes.ts'
import { pluralize } from '../../core/base/format-text.ts'
import { HOUR } from '../../core/base/units.ts'
import type { CensusMember } from '../../core/evidence/census/census-set.ts'
import { networkRules } from '../../core/evidence/modes.ts'
import { maxClockSkewMs } from '../../core/evidence/gossip-interface.ts'
import type { PoolView } from '../../core/evidence/pool-view.ts'
import { graceMs, mayBeOver } from '../../core/problems/facts.ts'
import { describeDisk, describeErrors, nameNodes } from '../../core/problems/wording.ts'
import { describeProcessFault } from '../../core/problems/node.ts'
import { runsRegression } from '../../core/problems/release.ts'
import { checkNames, describeChecks, processesMax } from '../../core/records/process-checks.ts'
import type { KnownStatus } from '../../net/gossip/status/status-table.ts'
import { describeReason } from '../../core/records/describe-reason.ts'
import type { VersionRates } from '../../core/records/status-report.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { fromZ32, toShortZ32, toZ32 } from '../../core/trust/z32.ts'
import { retentionMs, shownName, type KnownNode } from '../members/known-nodes.ts'
import type { Absence, Comparison, NodeRow, Rates, RolloutSummary, Serving } from './types.ts'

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
  /** Set while nodes still have time to answer the first poll. No node is offline yet for its silence. */
  readonly isFirstPoll?: boolean
  /** What this home remembers of nodes, by z32 key. */
  readonly known?: ReadonlyMap<string, RememberedNode>
  /** Whether peers have had to drop statuses for lack of room, so that a missing one means nothing. */
  readonly isTableFull?: boolean
}

export type RememberedNode = KnownNode & { readonly isRevoked: boolean }

type Releases = ReadonlyMap<string, KnownRelease>

const collator = new Intl.Collator('en', { numeric: true })
const prefixOf = (id: Bytes): string => toHex(id.subarray(0, 8))

/** Sorted by name. */
export function buildNodeRows(input: NodeRowInput): readonly NodeRow[] {
  const releases = new Map(input.releases.map((known) => [prefixOf(known.id), known]))
  const censusAges = new Map(input.census.map(({ hex, signedMs }) => [hex, input.nowMs - signedMs]))
  // A node with a much newer census has stopped sending its status, but is not offline.
  const sendsStatus = (key: Bytes, ageMs: number): boolean =>
    ageMs < HOUR + Math.max(0, censusAges.get(toHex(key)) ?? Infinity)
  const statuses = input.statuses.filter(({ key, ageMs }) => sendsStatus(key, ageMs))
  const reported = new Set(statuses.map(({ key }) => toZ32(key)))
  // Peers keep statuses only in memory, so after their restart only this home knows such a node.
  const missing = [...(input.known?.values() ?? [])]
    .filter((node) => !reported.has(node.key) && isExpected(input, node))
    .filter(({ key, seenMs }) => sendsStatus(fromZ32(key), input.nowMs - seenMs))
  for (const { key } of missing) reported.add(key)
  const others = input.census.filter(({ key }) => !reported.has(toZ32(key)))
  const names = new Map(
    statuses.map(({ key, report }) => [toShortZ32(key), shownName(report.name)])
  )
  return [
    ...statuses.map((status) => statusRow(input, releases, status, names)),
    ...missing.map((node) => rememberedRow(input, releases, node)),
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
  const hasAnswered = input.ageMaxMs !== null && ageMs <= input.ageMaxMs
  const isCurrent = report.hasStopped !== true && (hasAnswered || input.isFirstPoll === true)
  const rates = report.rates && {
    release: toZ32(report.rates.release),
    old: toRates(report.rates.old),
    new: toRates(report.rates.new)
  }
  const subject = report.state === 'failed' && target !== null ? `${labelOf(target)}: ` : ''
  const faults = isCurrent ? faultsOf(input, status) : undefined
  const departure = isCurrent ? null : departureOf(input, key, report)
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
    name: shownName(report.name) || rememberedName(input, key),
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
    ...(isCurrent && !hasAnswered && { unconfirmed: true }),
    ...(!isCurrent && { lastState: report.state }),
    ...(departure !== null && { departure }),
    ageMs,
    reason,
    rates,
    rollout: rollout && { release: toZ32(rollout.release), phase: rollout.phase },
    ...(faults && { faults }),
    ...(isCurrent && presentOf(report)),
    ...(report.checks && { checks: report.checks }),
    ...(report.figures && { figures: report.figures }),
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

/**
 * Whether a silent server was shut down in order. Null for a library, for a stranger or revoked node,
 * and for an older one that does not announce a shutdown.
 */
function departureOf(
  { pool, nowMs }: NodeRowInput,
  key: Bytes,
  report: Pick<KnownStatus['report'], 'kind' | 'hasStopped'>
): NonNullable<NodeRow['departure']> | null {
  if (report.kind !== 'daemon') return null
  if (report.hasStopped === true) return 'stopped'
  const presence = pool.presence?.get(toHex(key))
  // A daemon also announces `left` when it fails, so that counts only for older ones, which lack
  // `hasStopped`.
  if (presence?.state === 'left' && report.hasStopped === undefined) return 'stopped'
  // A node's last status spreads more slowly than its presence record.
  if (presence?.state === 'left' && nowMs - presence.heardMs < graceMs) return null
  const givesNotice = report.hasStopped === false || presence !== undefined
  const { knowsMembers } = networkRules(pool)
  const isInvited = pool.memberOf(key) !== null || pool.isContested?.(key) === true
  return givesNotice && (!knowsMembers || isInvited) ? 'lost' : null
}

/** Whether a remembered node is a server of the fleet, so that its silence is worth showing. */
function isExpected({ pool, nowMs, isTableFull }: NodeRowInput, node: RememberedNode): boolean {
  if (isTableFull === true || node.isRevoked || node.program !== undefined) return false
  if (node.channel === undefined || nowMs - node.seenMs >= retentionMs) return false
  // No peer may know the membership of a node that had no other member as a peer.
  const wasAlone = node.isAlone === true && node.slots.length > 0
  return wasAlone || pool.memberOf(fromZ32(node.key)) !== null || !networkRules(pool).knowsMembers
}

function rememberedRow(input: NodeRowInput, releases: Releases, node: RememberedNode): NodeRow {
  const { pool, nowMs, ageMaxMs, isFirstPoll } = input
  const key = fromZ32(node.key)
  // The node may have upgraded or shut down since this home last saw it.
  const presence = pool.presence?.get(toHex(key))
  const isNewer = presence !== undefined && presence.signedMs > node.seenMs
  const remembered = node.last?.release ? prefixOf(fromZ32(node.last.release)) : ''
  const running = releases.get(isNewer ? presence.running : remembered) ?? null
  const hasStopped = isNewer ? presence.state === 'left' : node.last?.hasStopped
  const report = { kind: 'daemon', ...(hasStopped !== undefined && { hasStopped }) } as const
  const departure = departureOf(input, key, report)
  const mayAnswer = isFirstPoll === true && departure !== 'stopped'
  return {
    ...rowWithoutStatus(input, key, running),
    ...(node.slots.length > 0 && { member: true }),
    channel: node.channel ?? null,
    state: ageMaxMs === null ? 'unknown' : 'offline',
    ...(mayAnswer ? { unconfirmed: true } : departure !== null && { departure }),
    ageMs: Math.max(0, nowMs - (isNewer ? presence.signedMs : node.seenMs)),
    detail: departure === 'stopped' ? 'shut down' : 'has not answered since it was last seen'
  }
}

function censusRow(input: NodeRowInput, releases: Releases, member: CensusMember): NodeRow {
  // A census record is up to an hour old.
  const presence = input.pool.presence?.get(member.hex)
  const isNewer = presence !== undefined && presence.heardMs >= member.signedMs
  const running = releases.get(isNewer ? presence.running : member.running) ?? null
  return {
    ...rowWithoutStatus(input, member.key, running),
    channel: (running ?? releases.get(member.about))?.body.channel ?? null,
    state: 'unknown',
    ageMs: Math.max(0, input.nowMs - member.signedMs),
    detail: 'no status received; listed from the hourly census'
  }
}

function rowWithoutStatus(
  input: NodeRowInput,
  key: Bytes,
  running: KnownRelease | null
): Omit<NodeRow, 'channel' | 'state' | 'ageMs' | 'detail'> {
  const membership = input.pool.memberOf(key)
  return {
    key: toZ32(key),
    name: rememberedName(input, key),
    labels: membership?.labels ?? {},
    kind: null,
    member: membership !== null,
    release: running && toZ32(running.id),
    version: running && (running.body.label || toShortZ32(running.id)),
    target: null,
    reason: null,
    rates: null,
    rollout: null
  }
}

function rememberedName({ known }: NodeRowInput, key: Bytes): string {
  return known?.get(toZ32(key))?.names[0]?.name || toShortZ32(key)
}

/** Why a node does not count as serving now; null if it has just reported a working app. */
export function absenceOf(node: NodeRow): Absence | null {
  const { state, lastState, departure, unconfirmed, release, faults } = node
  if (departure === 'stopped') return 'stopped'
  if (state === 'unknown' || unconfirmed === true) return 'unknown'
  if (state === 'offline' || lastState !== undefined) return 'offline'
  const hasApp = release !== null && faults?.app === undefined
  // A node that keeps a release despite a finding reports itself as unhealthy, but still serves.
  const failsProbe = state === 'unhealthy' && !runsRegression(node)
  return hasApp && state !== 'down' && !failsProbe ? null : 'down'
}

export function isServing(node: NodeRow): boolean {
  return absenceOf(node) === null
}

const absenceTexts: Readonly<Record<Absence, string>> = {
  down: 'without a working app',
  stopped: 'shut down',
  offline: 'not answering',
  unknown: 'unknown'
}

/**
 * Counts the nodes that serve now, on any release. Each row stands for `scale` nodes. A program with
 * the library counts only while it is online, since users close their programs.
 */
export function countServing(rows: readonly NodeRow[], scale = 1): Serving {
  const absences = rows
    .filter(({ revoked }) => revoked !== true)
    .filter(({ kind, lastState }) => kind !== 'library' || lastState === undefined)
    .map(absenceOf)
  const count = (absence: Absence | null): number =>
    Math.round(scale * absences.filter((other) => other === absence).length)
  const absent = {
    down: count('down'),
    stopped: count('stopped'),
    offline: count('offline'),
    unknown: count('unknown')
  }
  const serving = count(null)
  const nodes = Object.values(absent).reduce((sum, one) => sum + one, serving)
  const notes = (Object.keys(absent) as Absence[])
    .filter((absence) => absent[absence] > 0)
    .map((absence) => `${absent[absence]} ${absenceTexts[absence]}`)
  const share = `${scale > 1 ? 'about ' : ''}${serving} of ${pluralize(nodes, 'node')} serving`
  const text = notes.length === 0 ? share : `${share} (${notes.join(', ')})`
  const isOut = serving === 0 && absent.unknown < nodes
  const tone = nodes === 0 ? 'muted' : isOut ? 'bad' : serving < nodes ? 'warn' : 'good'
  return { nodes, serving, ...absent, tone, text }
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
