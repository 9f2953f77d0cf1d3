/**
 * Decides when this node publishes its census entry, and builds it. The census is an hourly count in which
 * members announce themselves and their running release. A large fleet is sampled by ticket, a pseudo-random
 * number for each node. A second census counts the nodes that support an upcoming era, a change that they
 * activate together.
 */
import { alloc, equal, toHex, type Bytes } from '../../base/bytes.ts'
import { HOUR, MINUTE, SECOND } from '../../base/units.ts'
import { censusCutoff, censusSalt, censusTicket } from '../../evidence/draws.ts'
import { log2q } from '../../evidence/fixed-point.ts'
import {
  censusInterval,
  censusMax,
  hourly,
  tenMinutes,
  censusTtlMs
} from '../../evidence/census/census-set.ts'
import type { EvidenceDraft } from '../../records/evidence/types.ts'
import { wireVersions } from '../../records/frames/connection.ts'
import { draw64 } from '../../trust/draw.ts'
import { checkAttestations } from '../approval/authority-checks.ts'
import { authorityCheckInput } from '../progress/context.ts'
import type { ReleaseFacts } from '../state/release-facts.ts'
import { isTooNew, minAgeMs } from '../eligibility/operator-conditions.ts'
import { canMigrateSchema, missingApproval } from '../eligibility/version-step.ts'
import type { DecideInput, NextWakeup } from '../state/input.ts'
import type { CensusMemory, EraSignalMemory } from '../state/memory.ts'
import { isFutureInterval, absenceStateAt } from './absence.ts'

/** A census encodes the platform as its index here plus 1, or 0 for any other. */
export const censusPlatforms = [
  'linux-x64',
  'linux-arm64',
  'darwin-x64',
  'darwin-arm64',
  'win32-x64',
  'win32-arm64'
]

/** Short, because a publisher may be waiting for the result. */
const eraDelayMsMax = 10 * SECOND

/** The maximum delay before publishing. A shorter `settle` in the plan lowers it. */
const delayMsMax = MINUTE

/**
 * Builds this node's census entry hourly and whenever the anchor changes. The anchor is the release
 * with an open rollout, or else the network id.
 */
export function takeCensus(
  input: DecideInput,
  open: ReleaseFacts | null,
  options: { readonly wakeup: NextWakeup; readonly newest: ReleaseFacts | null }
): { readonly memory: CensusMemory | null; readonly evidence: readonly EvidenceDraft[] } {
  const { nowMs, memory, self, trustState } = input
  if (!self.member) return { memory: memory.census, evidence: [] }
  const { wakeup, newest } = options
  const anchor = open?.id ?? trustState.network
  const name = open?.hex ?? toHex(anchor)
  const interval = censusInterval(nowMs)
  wakeup.reached((interval + 1) * HOUR)
  const stored = memory.census
  const isSame = stored !== null && stored.anchor === name && stored.interval === interval
  const settleMs = newest?.rollout.policy.gate.settleMs ?? delayMsMax
  // An anchor can recur within the hour when a rollout ends. Report each only once.
  const reported = stored !== null && stored.interval === interval ? stored.reportedAnchors : []
  const windowMs = Math.min(delayMsMax, settleMs)
  const delayMs = fleetSize(input, newest) === 0 ? delayByTicket : uniformDelay
  const due: CensusMemory = isSame
    ? stored
    : {
        anchor: name,
        interval,
        dueMs: nowMs + delayMs(input, anchor, interval, windowMs),
        isPublished: reported.includes(name),
        reportedAnchors: reported,
        ...absenceStateAt(input, interval)
      }
  // Wait until this node's membership is known; the entry would not count without it.
  const isReady =
    (self.shortLived === true || wakeup.reached(due.dueMs) || isMissedByQueue(input, open)) &&
    input.pool.memberOf(self.nodeKey) !== null
  if (due.isPublished || !isReady) return { memory: due, evidence: [] }
  // Small fleets are counted in full, including nodes that have just returned.
  const isQuiet = isFutureInterval(due.quietUntil, interval) && fleetSize(input, newest) > censusMax
  if (isQuiet) return { memory: due, evidence: [] }
  const sampled = isSampled(input, anchor, { interval, newest })
  const updated = {
    ...due,
    isPublished: true,
    reportedAnchors: [...due.reportedAnchors, due.anchor]
  }
  // Between rollouts it warns the next one, which may begin before this node reports again.
  // Under stages the flag stays, or the first node to clear it would make the others' stages empty.
  const isWaiting =
    (open === null || open.rollout.rules.hasStages
      ? minAgeMs(input) > 0
      : isTooNew({ input, facts: open, wakeup })) ||
    (open !== null && (missingApproval(input, open) !== null || awaitsAttestations(input, open)))
  const evidence = sampled ? [draftCensus(input, anchor, { interval, seq: 0, isWaiting })] : []
  return { memory: updated, evidence }
}

/** A queue consists of the census, and an immediate one can end before the usual delay does. */
function isMissedByQueue({ pool, nowMs, self }: DecideInput, open: ReleaseFacts | null): boolean {
  if (!open?.rollout.rules.isImmediate || open.rollout.rules.hasStages) return false
  return !pool.members(nowMs).some(({ key }) => equal(key, self.nodeKey))
}

/** Whether only this node's `policy.attest` keeps it from a queue, which would wait for it in turn. */
function awaitsAttestations(input: DecideInput, open: ReleaseFacts): boolean {
  if ((input.self.attest ?? 0) === 0 || open.rollout.rules.hasStages) return false
  const own = authorityCheckInput(input)
  return !checkAttestations(own, open).ok && checkAttestations({ ...own, attest: 0 }, open).ok
}

/**
 * While an era is upcoming, a node also reports its era support every ten minutes. The anchor is
 * the running release, which determines that support, so the node can report again right after an
 * upgrade.
 */
export function takeEraCensus(
  input: DecideInput,
  { wakeup, newest }: { readonly wakeup: NextWakeup; readonly newest: ReleaseFacts | null }
): { readonly memory: EraSignalMemory | null; readonly evidence: readonly EvidenceDraft[] } {
  const { nowMs, memory, self, trustState, pool } = input
  const stored = memory.eraSignal ?? null
  if (!self.member || self.eras?.ahead !== true) return { memory: null, evidence: [] }
  if (pool.memberOf(self.nodeKey) === null) return { memory: stored, evidence: [] }
  const anchor = eraAnchor(input)
  const interval = censusInterval(nowMs, tenMinutes)
  wakeup.reached((interval + 1) * tenMinutes.everyMs)
  const name = toHex(anchor)
  const reported = stored !== null && stored.interval === interval ? stored.reportedAnchors : []
  const isSame = stored !== null && stored.anchor === name && stored.interval === interval

  const dueMs = isSame ? stored.dueMs : nowMs + uniformDelay(input, anchor, interval, eraDelayMsMax)
  const isReported = reported.includes(name)
  if (isReported || !wakeup.reached(dueMs)) {
    return {
      memory: isSame ? stored : { anchor: name, interval, dueMs, reportedAnchors: reported },
      evidence: []
    }
  }
  const sampled = isSampled(input, trustState.network, { interval, newest })
  const after = { anchor: name, interval, dueMs, reportedAnchors: [...reported, name] }
  const entry = { interval, seq: 1, isWaiting: minAgeMs(input) > 0 } as const
  return { memory: after, evidence: sampled ? [draftCensus(input, anchor, entry)] : [] }
}

/** The running release if it is still admitted, otherwise the network id. */
function eraAnchor({ node, pool, trustState }: DecideInput): Bytes {
  const rollout = node.running === null ? null : pool.rollout(toHex(node.running))
  return rollout?.id ?? trustState.network
}

function uniformDelay(
  { self }: DecideInput,
  anchor: Bytes,
  interval: number,
  windowMs: number
): number {
  const u = draw64('census-delay', [anchor, interval, self.nodeKey])
  return Number((BigInt(Math.floor(windowMs)) * u) >> 64n)
}

/** The number of doublings that covers a fleet of up to a million nodes. */
const levels = 20n

/**
 * The delay used when the fleet size is unknown. The smallest tickets publish first, and the
 * eligible share doubles every twentieth of the window. A small fleet finishes within the window;
 * in a large one the census fills up early and pools accept no more.
 */
function delayByTicket(
  { trustState, self }: DecideInput,
  anchor: Bytes,
  interval: number,
  windowMs: number
): number {
  const ticket = censusTicket(censusSalt(trustState.network, anchor, interval), self.nodeKey)
  const below = (128n << 32n) - log2q(ticket + 1n, 1n)
  const left = (levels << 32n) - below
  return left <= 0n ? 0 : Number((BigInt(Math.floor(windowMs)) * left) / (levels << 32n))
}

/** The larger of the last census count and the newest plan's size; 0 if unknown. */
function fleetSize({ pool, nowMs }: DecideInput, newest: ReleaseFacts | null): number {
  return Math.max(pool.census(nowMs).nodes, newest?.rollout.stagePlan.nodes ?? 0)
}

/** Up to 1,250 nodes, all are sampled. Above that, only those with the smallest tickets. */
function isSampled(
  input: DecideInput,
  anchor: Bytes,
  { interval, newest }: { readonly interval: number; readonly newest: ReleaseFacts | null }
): boolean {
  const { trustState, self } = input
  const ticket = censusTicket(censusSalt(trustState.network, anchor, interval), self.nodeKey)
  return ticket < censusCutoff(censusMax, fleetSize(input, newest))
}

interface CensusEntry {
  readonly interval: number
  readonly seq: 0 | 1
  /**
   * The node waits for `policy.minAge`, an approval or attestations. Others treat it as held by its operator.
   */
  readonly isWaiting: boolean
}

function draftCensus(
  { self, node, pool }: DecideInput,
  anchor: Bytes,
  { interval, seq, isWaiting }: CensusEntry
): EvidenceDraft {
  const { running } = node
  const release = pool.rollout(toHex(anchor))?.known.body
  const flags =
    (self.hold ? 1 : 0) +
    (self.pinned === null ? 0 : 2) +
    (node.quarantine.length > 0 ? 4 : 0) +
    (node.quarantine.some(({ cannotBuild }) => cannotBuild === true) ? 8 : 0) +
    (self.level === 'auto' && !isWaiting ? 0 : 16)
  return {
    subject: anchor.slice(0, 16),
    stage: 0,
    interval,
    seq,
    ttlS: censusTtlMs(seq === 0 ? hourly : tenMinutes) / 1_000,
    body: {
      tag: 'census',
      census: {
        running: running === null ? alloc(8) : running.slice(0, 8),
        protoLow: wireVersions.low,
        protoHigh: wireVersions.high,
        eraBits: self.eras?.bits ?? 0,
        migratable: release === undefined || canMigrateSchema(release, node.schema),
        platform: censusPlatforms.indexOf(self.platform) + 1,
        flags
      }
    }
  }
}
