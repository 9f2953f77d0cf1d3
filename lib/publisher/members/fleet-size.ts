/**
 * Estimates offline how many nodes a release's plan must be made for, from the last census (count of the
 * fleet) and the nodes that this publisher remembers. Also finds which of them can report, and whether they
 * are mostly programs with the library, which are often offline and so need an intermittent plan.
 */

import { fromText, toText, type Bytes } from '../../core/base/bytes.ts'
import { pluralize } from '../../core/base/format-text.ts'
import { formatDuration } from '../../core/base/quantities.ts'
import { HOUR } from '../../core/base/units.ts'
import { planRules } from '../../core/evidence/modes.ts'
import { admittedReleases } from '../../core/trust/state/release-order.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { fromZ32 } from '../../core/trust/z32.ts'
import type { PublisherContext } from '../context.ts'
import {
  judgeSilence,
  rememberedMembers,
  silenceTimes,
  type SilentMembers
} from './channel-size.ts'
import { isRevoked } from './find-node.ts'
import { readKnownNodes, retentionMs, type KnownNode } from './known-nodes.ts'

/** An older census produces a warning. */
const FRESH_MS = 3 * HOUR

/** The fleet size to plan for; 0 if there is no fleet yet. */
export interface FleetSize {
  readonly nodes: number
  /** A warning if the size is not from a recent census. */
  readonly warning: string | null
  /** The age of a recent census. */
  readonly ageMs?: number
}

/** The nodes of a channel, as counted with peers. */
export interface ChannelCount extends SilentMembers {
  readonly nodes: number
  /** The keys of those that are known by name, in z-base-32. */
  readonly keys: readonly string[]
  /** Set if they are programs that update themselves. `nodes` then includes those seen lately. */
  readonly isIntermittent?: boolean
}

/**
 * Returns the channel's part of the last census, or else the size in its newest release's plan.
 * Underestimating is unsafe: a one-node plan has no canaries. A null channel means the whole fleet.
 */
export async function estimateFleetSize(
  publisher: PublisherContext,
  trustState: TrustState,
  channel: string | null
): Promise<FleetSize> {
  const { disk, clock, paths } = publisher
  const releases = trustState.releases.filter(
    ({ body }) => body.channel === (channel ?? body.channel)
  )
  const bytes = await disk.read(`${paths.home}/census`)
  const match = /^(\d+) (\d+)\n$/.exec(bytes === null ? '' : toText(bytes))
  const ageMs = clock.wallMs() - Number(match?.[2] ?? 0)
  const remedy = 'pass --nodes, or count them: ota-publish watch --once'
  const nodes =
    match && (await channelShare(publisher, Number(match[1]), Number(match[2]), channel))
  // The census lacks the nodes that no peer has heard for some hours.
  const alone =
    channel === null
      ? 0
      : (await silentMembers(publisher, trustState, channel)).counted.filter(
          ({ isAlone }) => isAlone
        ).length
  if (alone > Math.max(1, nodes ?? 0)) return { nodes: alone, warning: null }
  if (nodes !== null && nodes > 0) {
    if (ageMs <= FRESH_MS) return { nodes, warning: null, ageMs }
    const seen = `${pluralize(nodes, 'node')}, counted ${formatDuration(ageMs)} ago`
    return { nodes, warning: `the plan is for ${seen}; if the fleet has changed, ${remedy}` }
  }
  const [newest] = releases.toSorted((a, b) => b.body.head.issuedMs - a.body.head.issuedMs)
  if (newest === undefined) return { nodes: 0, warning: null }
  const planned = newest.body.policy.plan.nodes
  const size = `${pluralize(planned, 'node')}, like the last one`
  return {
    nodes: planned,
    warning: `the fleet has not been counted, and the plan is for ${size}: ${remedy}`
  }
}

/** As `countInstallations`, from what this home remembers. */
export async function rememberedInstallations(
  publisher: PublisherContext,
  trustState: TrustState,
  channel: string
): Promise<number | null> {
  const query = { channel, nowMs: publisher.clock.wallMs() }
  return countInstallations(await readKnownNodes(publisher), trustState, query)
}

/** The nodes that can report on a release of the channel, as far as this home knows. */
export async function findReporters(
  publisher: PublisherContext,
  trustState: TrustState,
  channel: string,
  count: ChannelCount | null = null
): Promise<readonly Bytes[]> {
  // An open network has no verdicts.
  if (trustState.trust?.body.membership === 'open') return []
  if (count !== null) return count.keys.map(fromZ32)
  const { counted, missing } = await silentMembers(publisher, trustState, channel)
  return [...counted, ...missing].map(({ key }) => fromZ32(key))
}

async function silentMembers(
  publisher: PublisherContext,
  trustState: TrustState,
  channel: string
): Promise<SilentMembers> {
  const known = rememberedMembers(await readKnownNodes(publisher), trustState, channel)
  return judgeSilence([], known, silenceTimes(trustState, channel, publisher.clock.wallMs()))
}

/** The census covers all channels. The nodes that were seen at its time tell how it divides. */
async function channelShare(
  publisher: PublisherContext,
  total: number,
  countedMs: number,
  channel: string | null
): Promise<number> {
  const seen = (await readKnownNodes(publisher)).filter(
    ({ slots, seenMs }) => slots.length > 0 && seenMs >= countedMs - FRESH_MS
  )
  const own = seen.filter((node) => channel === null || (node.channel ?? channel) === channel)
  return seen.length === 0 ? total : Math.ceil((total * own.length) / seen.length)
}

/** Saves the count for `propose`, which runs offline. */
export async function writeCensus(
  { disk, clock, paths }: PublisherContext,
  nodes: number
): Promise<void> {
  await disk.writeDurable(`${paths.home}/census`, fromText(`${nodes} ${clock.wallMs()}\n`))
}

/**
 * The number of a channel's members that were seen lately, if they need an intermittent plan: most use
 * the library. It does not matter whether they are online, since their users decide when they restart.
 */
export function countInstallations(
  known: readonly KnownNode[],
  trustState: TrustState,
  { channel, nowMs }: { readonly channel: string; readonly nowMs: number }
): number | null {
  const isOpen = trustState.trust?.body.membership === 'open'
  const isMember = (node: KnownNode): boolean =>
    isOpen || (node.slots.length > 0 && !isRevoked(node, trustState))
  const onChannel = known.filter((node) => node.channel === channel)
  const seen = onChannel.filter(({ seenMs }) => nowMs - seenMs < retentionMs)
  const members = seen.filter(isMember)
  if (members.length > 0) return areMostPrograms(members) ? members.length : null
  if (onChannel.some((node) => isMember(node) && node.program === undefined)) return null
  // The author's own installation may be the only tester, and may not have run lately.
  const last = admittedReleases(trustState, channel)[0]?.body.policy
  if (last !== undefined && planRules(last).isIntermittent) return last.plan.nodes
  return areMostPrograms(seen) ? 1 : null
}

function areMostPrograms(nodes: readonly KnownNode[]): boolean {
  return 2 * nodes.filter(({ program }) => program !== undefined).length > nodes.length
}
