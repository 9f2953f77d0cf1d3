/**
 * Orders a channel's releases by epoch (a network-wide counter), then by sequence number, and finds
 * conflicts. A release is admitted if it is valid and has enough signatures. It is in service if it is the
 * newest whose rollout has completed; each release names the one that its signers knew to be in service.
 */

import { equal } from '../../base/bytes.ts'
import { inServiceOf } from '../../records/authority/release-extensions.ts'
import type { Release } from '../../records/authority/release.ts'
import type { TrustState } from './trust-state.ts'
import type { KnownRelease } from './known-statement.ts'
import { lowerBound } from '../../base/collections.ts'
import { retirementOf, type Control } from '../../records/authority/control.ts'

type Numbered = Pick<Release, 'epoch' | 'seq'>

/**
 * Compares releases by (epoch, seq). If two different releases compare equal, their signers have
 * used one number twice, which is called equivocation.
 */
export function compareOrder(a: Numbered, b: Numbered): number {
  return a.epoch - b.epoch || a.seq - b.seq
}

/**
 * Positive if a release of the node's channel comes after the installed one. Each channel has numbers
 * of its own, so every release comes after one that the node has brought from another channel.
 */
export function compareToInstalled(
  release: Numbered & Pick<Release, 'channel'>,
  installed: Numbered & Pick<Release, 'channel'>
): number {
  return release.channel === installed.channel ? compareOrder(release, installed) : 1
}

/** The releases of a channel that are admitted now, newest first. */
export function admittedReleases(trustState: TrustState, channel: string): readonly KnownRelease[] {
  return trustState.releases.filter(({ body }) => body.channel === channel)
}

/**
 * Other admitted releases with the same channel and number. There is no tie-break: none of them is
 * installed, nodes already running one keep it, and any higher number ends the conflict.
 */
export function conflictingReleases(
  trustState: TrustState,
  release: KnownRelease
): readonly KnownRelease[] {
  const { releases } = trustState
  const found: KnownRelease[] = []
  const first = lowerBound(releases, (other) => byNumber(other, release) < 0)
  for (let i = first; i < releases.length; i++) {
    const other = releases[i]
    if (other === undefined || byNumber(other, release) !== 0) break
    if (!equal(other.id, release.id)) found.push(other)
  }
  return found
}

/** Whether two releases share the highest number of some channel. */
export function hasOpenConflict(trustState: TrustState): boolean {
  return trustState.releases.some(
    (release, index, all) =>
      all[index - 1]?.body.channel !== release.body.channel &&
      conflictingReleases(trustState, release).length > 0
  )
}

type WithBody = Pick<KnownRelease, 'body'>

/** Sorts by channel name, then newest first. */
export function byNumber(a: WithBody, b: WithBody): number {
  if (a.body.channel !== b.body.channel) return a.body.channel < b.body.channel ? -1 : 1
  return compareOrder(b.body, a.body)
}

/**
 * Whether the control retires the release's channel up to this release. Like any refusal, a
 * retirement does not affect releases of a later trust. A release with a higher number opens the
 * channel again.
 */
export function retires(control: Control, release: Release): boolean {
  const last = retirementOf(control)
  if (last?.channel !== release.channel) return false
  return compareOrder(release, last) <= 0 && release.head.trustVersion <= control.head.trustVersion
}

/**
 * The `candidates` that may be in service according to `later` releases; both lists are newest first. Returns
 * the newest that any later release names, and the one that the newest names. They differ if a release was
 * halted after it had been named, or if a publisher had outdated information.
 */
export function namedInService(
  candidates: readonly KnownRelease[],
  later: readonly KnownRelease[]
): readonly KnownRelease[] {
  return [later, later.slice(0, 1)].flatMap((releases) => {
    const named = releases.flatMap(({ body }) => inServiceOf(body).completed)
    return candidates.find(({ id }) => named.some((other) => equal(other, id))) ?? []
  })
}
