/** Measures how well this node is in sync with its peers: rounds, coverage and clock skew. */
import { lowerMedian, median } from '../../core/base/collections.ts'
import { equal, type Bytes } from '../../core/base/bytes.ts'
import { PPM } from '../../core/base/units.ts'
import { setKey } from '../../core/records/frames/set-ref.ts'
import type { Peer } from './peer.ts'
import type { SetView } from '../../core/evidence/gossip-interface.ts'
import type { SyncRound } from './evidence/anti-entropy.ts'

/** Number of peers that must report missing items before they count as missing. */
const minWitnesses = 3
const settledRounds = 2
const settledPeers = 2
const skewPeersMin = 5
const stageType = 32

/** Whether enough anti-entropy rounds began after `sinceSteadyMs` and have had time to deliver. */
export function hasSettled(
  peers: readonly Pick<Peer, 'counted' | 'acceptsEvidence'>[],
  rounds: readonly SyncRound[],
  { sinceSteadyMs, nowMs, isOpen }: { sinceSteadyMs: number; nowMs: number; isOpen: boolean }
): boolean {
  // An open network has no certificates, so a node that every peer dialled would count none.
  const countsInbound = isOpen && !peers.some((peer) => peer.counted)
  const counted = peers.filter((peer) =>
    countsInbound ? peer.acceptsEvidence : peer.counted
  ).length
  const completed = rounds.filter(
    (round) =>
      (round.counted || countsInbound) && round.startedMs >= sinceSteadyMs && round.doneMs <= nowMs
  )
  const partners = new Set(completed.map(({ peer }) => peer))
  return completed.length >= settledRounds && partners.size >= Math.min(settledPeers, counted)
}

/** The lowest fraction held locally of any stage set of a rollout, in ppm. Full if none exist. */
export function evidenceCoverage(
  sets: readonly SetView[],
  { release, resume }: { readonly release: Bytes; readonly resume: number },
  unanswered: (set: string) => readonly number[]
): number {
  const subject = release.subarray(0, 8)
  const shares = sets
    .filter(({ ref }) => ref.type === stageType && ref.a === resume && equal(ref.subject, subject))
    .map(({ ref, count }) => {
      // Short ids cannot be compared across connections, so use the third-highest count.
      const missing = unanswered(setKey(ref)).toSorted((x, y) => y - x)[minWitnesses - 1] ?? 0
      return count + missing === 0 ? PPM : Math.floor((count * PPM) / (count + missing))
    })
  return Math.min(PPM, ...shares)
}

/** Median clock offset of the outbound peers, or null with fewer than five. */
export function medianSkewMs(peers: readonly Peer[]): number | null {
  const skews = peers
    .filter(({ outbound, hello }) => outbound && hello !== null)
    .map(({ skewMs }) => skewMs)
  if (skews.length < skewPeersMin) return null
  const [low = 0, high = 0] = [lowerMedian(skews), median(skews)]
  return Math.round((low + high) / 2)
}
