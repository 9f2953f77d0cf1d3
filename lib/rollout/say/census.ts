import { alloc, equal, toHex, type Bytes } from '../../base/bytes.ts'
import { HOUR, MINUTE, SECOND } from '../../base/units.ts'
import { censusLine, censusSalt, censusTicket } from '../../crowd/draws.ts'
import { log2q } from '../../crowd/kernel.ts'
import { censusInterval, censusMax, hourly, tenMinutes, ttlMsOf } from '../../crowd/sets/census.ts'
import type { EvidenceDraft } from '../../records/evidence/evidence.ts'
import { wireVersions } from '../../records/frames/standing.ts'
import { draw64 } from '../../trust/draw.ts'
import type { ReleaseFacts } from '../decide/facts.ts'
import { reachesSchema } from '../decide/waypoints.ts'
import type { Alarm } from '../stages/scene.ts'
import type { DecideInput } from '../decide/input.ts'
import type { CensusMemory, EraWordMemory } from '../decide/memory.ts'
import { isAhead, quietIn } from './absence.ts'

/** By their number in a census, from 1 on; 0: another one. */
export const censusPlatforms = [
  'linux-x64',
  'linux-arm64',
  'darwin-x64',
  'darwin-arm64',
  'win32-x64',
  'win32-arm64'
]

/** Who asks how many support an era waits for the answer, so it comes soon. */
const eraDelayMsMax = 10 * SECOND

/** Longest drawn delay before a census is said; a plan that settles sooner shortens it. */
const delayMsMax = MINUTE

/**
 * The census of this node: hourly, and again when the anchor changes. The anchor is the newest
 * release whose rollout is open, else the first trust.
 */
export function takeCensus(
  input: DecideInput,
  open: ReleaseFacts | null,
  options: { readonly alarm: Alarm; readonly newest: ReleaseFacts | null }
): { readonly memory: CensusMemory | null; readonly say: readonly EvidenceDraft[] } {
  const { nowMs, memory, self, believed } = input
  if (!self.member) return { memory: memory.census, say: [] }
  const { alarm, newest } = options
  const anchor = open?.id ?? believed.network
  const name = open?.hex ?? toHex(anchor)
  const interval = censusInterval(nowMs)
  alarm.reached((interval + 1) * HOUR)
  const held = memory.census
  const isSame = held !== null && held.anchor === name && held.interval === interval
  const settleMs = newest?.rollout.policy.gate.settleMs ?? delayMsMax
  // an anchor may come back within the hour, when a rollout ends: one word per census
  const told = held !== null && held.interval === interval ? held.told : []
  const windowMs = Math.min(delayMsMax, settleMs)
  const delayMs = sizeOf(input, newest) === 0 ? delayByTicket : delayOf
  const due: CensusMemory = isSame
    ? held
    : {
        anchor: name,
        interval,
        dueMs: nowMs + delayMs(input, anchor, { interval, windowMs }),
        said: told.includes(name),
        told,
        ...quietIn(input, interval)
      }
  // without a seat nobody would count it, so it waits until the own membership is known
  const isReady = alarm.reached(due.dueMs) && input.pool.seatOf(self.nodeKey) !== null
  if (due.said || !isReady) return { memory: due, say: [] }
  // a small fleet is counted whole, and who has just come back is one of it
  const isQuiet = isAhead(due.quietUntil, interval) && sizeOf(input, newest) > censusMax
  if (isQuiet) return { memory: due, say: [] }
  const drawn = isDrawn(input, anchor, { interval, newest })
  const memoryNow = { ...due, said: true, told: [...due.told, due.anchor] }
  return { memory: memoryNow, say: drawn ? [draftOf(input, anchor, { interval, seq: 0 })] : [] }
}

/**
 * While an era is ahead a node also says each ten minutes what its release supports, and at once
 * when another release runs. Its anchor is that release: all nodes of one release support the same,
 * and who has moved on may speak again.
 */
export function takeEraWord(
  input: DecideInput,
  { alarm, newest }: { readonly alarm: Alarm; readonly newest: ReleaseFacts | null }
): { readonly memory: EraWordMemory | null; readonly say: readonly EvidenceDraft[] } {
  const { nowMs, memory, self, believed, pool } = input
  const held = memory.eraWord ?? null
  if (!self.member || self.eras?.ahead !== true) return { memory: null, say: [] }
  const seat = pool.seatOf(self.nodeKey)
  if (seat === null) return { memory: held, say: [] }
  const anchor = eraAnchor(input, seat.issuedMs)
  const interval = censusInterval(nowMs, tenMinutes)
  alarm.reached((interval + 1) * tenMinutes.everyMs)
  const name = toHex(anchor)
  const told = held !== null && held.interval === interval ? held.told : []
  const isSame = held !== null && held.anchor === name && held.interval === interval
  const windowMs = eraDelayMsMax
  const dueMs = isSame ? held.dueMs : nowMs + delayOf(input, anchor, { interval, windowMs })
  const isSaid = told.includes(name)
  if (isSaid || !alarm.reached(dueMs)) {
    return { memory: isSame ? held : { anchor: name, interval, dueMs, told }, say: [] }
  }
  const drawn = isDrawn(input, believed.network, { interval, newest })
  const after = { anchor: name, interval, dueMs, told: [...told, name] }
  return { memory: after, say: drawn ? [draftOf(input, anchor, { interval, seq: 1 })] : [] }
}

/** The release that runs, where evidence about it is taken from this node; else the network. */
function eraAnchor({ node, pool, believed }: DecideInput, issuedMs: number): Bytes {
  const rollout = node.running === null ? null : pool.rollout(toHex(node.running))
  const isTaken = rollout !== null && issuedMs < rollout.votersBeforeMs
  return isTaken ? rollout.id : believed.network
}

interface Slot {
  readonly interval: number
  readonly windowMs: number
}

function delayOf({ self }: DecideInput, anchor: Bytes, { interval, windowMs }: Slot): number {
  const u = draw64('census-delay', [anchor, interval, self.nodeKey])
  return Number((BigInt(Math.floor(windowMs)) * u) >> 64n)
}

/** Doublings of a fleet that nobody has counted yet: up to a million nodes. */
const levels = 20n

/**
 * Where no size is known, to draw lots by: the smallest tickets speak first, and each twentieth of
 * the time lets twice as many speak as the one before. A small fleet is through in the same time;
 * in a large one the census is full by then, and its pools take no more.
 */
function delayByTicket(
  { believed, self }: DecideInput,
  anchor: Bytes,
  { interval, windowMs }: Slot
): number {
  const ticket = censusTicket(censusSalt(believed.network, anchor, interval), self.nodeKey)
  const below = (128n << 32n) - log2q(ticket + 1n, 1n)
  const left = (levels << 32n) - below
  return left <= 0n ? 0 : Number((BigInt(Math.floor(windowMs)) * left) / (levels << 32n))
}

/** Nodes as they were counted last or signed with the newest plan; 0: neither. */
function sizeOf({ pool, nowMs }: DecideInput, newest: ReleaseFacts | null): number {
  return Math.max(pool.census(nowMs).nodes, newest?.rollout.bands.nodes ?? 0)
}

/** Everybody up to 1,250 nodes; above, who draws one of the smallest tickets. */
function isDrawn(
  input: DecideInput,
  anchor: Bytes,
  { interval, newest }: { readonly interval: number; readonly newest: ReleaseFacts | null }
): boolean {
  const { pool, believed, self } = input
  const seat = pool.seatOf(self.nodeKey)
  if (seat === null) return false
  const isFirst = equal(anchor, believed.network)
  const rollout = isFirst ? null : pool.rollout(toHex(anchor))
  if (rollout !== null && seat.issuedMs >= rollout.votersBeforeMs) return false
  const ticket = censusTicket(censusSalt(believed.network, anchor, interval), self.nodeKey)
  return ticket < censusLine(censusMax, sizeOf(input, newest))
}

function draftOf(
  { self, node, pool }: DecideInput,
  anchor: Bytes,
  { interval, seq }: { readonly interval: number; readonly seq: 0 | 1 }
): EvidenceDraft {
  const { running } = node
  const policy = pool.rollout(toHex(anchor))?.policy
  const flags =
    (self.hold ? 1 : 0) +
    (self.pinned === null ? 0 : 2) +
    (node.quarantine.length > 0 ? 4 : 0) +
    (node.quarantine.some(({ cannotBuild }) => cannotBuild === true) ? 8 : 0) +
    (self.level === 'auto' ? 0 : 16)
  return {
    subject: anchor.slice(0, 16),
    stage: 0,
    interval,
    seq,
    ttlS: ttlMsOf(seq === 0 ? hourly : tenMinutes) / 1_000,
    body: {
      tag: 'census',
      census: {
        running: running === null ? alloc(8) : running.slice(0, 8),
        protoLow: wireVersions.low,
        protoHigh: wireVersions.high,
        eraBits: self.eras?.bits ?? 0,
        migratable: policy === undefined || reachesSchema(policy, node.schema ?? null),
        platform: censusPlatforms.indexOf(self.platform) + 1,
        flags
      }
    }
  }
}
