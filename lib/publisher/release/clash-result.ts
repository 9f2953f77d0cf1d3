/**
 * Describes a clash, and how it ends a command. In a clash, releases share a number or a draw number (an
 * index of random values), and nodes install none of them. A release queued behind them waits too.
 */
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { admittedReleases, conflictingReleases } from '../../core/trust/state/release-order.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { toShortZ32 } from '../../core/trust/z32.ts'
import type { Clash } from './clash.ts'
import type { RolloutVerdict } from './rollout-result.ts'
import { releaseName } from './select.ts'

export function describeClash(release: KnownRelease, { kind, rivals }: Clash): string {
  const subject = `release ${releaseName(release)} is published, but nodes will not install it`
  const others = rivals.map(releaseName).join(' and ')
  if (kind === 'queue') return `${subject}: they wait for ${others}, whose number was used twice`
  const number = kind === 'draw' ? 'draw number' : 'number'
  return `${subject}: it has the same ${number} as ${others}`
}

/** One sentence for each channel whose newest releases share a number. */
export function describeOpenClashes(trustState: TrustState): readonly string[] {
  const channels = new Set(trustState.releases.map(({ body }) => body.channel))
  return [...channels].flatMap((channel) => {
    const [newest] = admittedReleases(trustState, channel)
    const rivals = newest === undefined ? [] : conflictingReleases(trustState, newest)
    if (newest === undefined || rivals.length === 0) return []
    const names = [newest, ...rivals].map(releaseName).join(' and ')
    return `${names} have the same number, so nodes install none of them; unless a job settles this, choose one and run: ota-publish release ID`
  })
}

export function replacedVerdict(
  release: KnownRelease,
  { rivals }: Clash,
  by: KnownRelease
): RolloutVerdict {
  const others = rivals.map(releaseName).join(' and ')
  const message = `release ${releaseName(release)} was replaced by ${releaseName(by)}, after it was published with the same number as ${others}`
  return { result: 'replaced', code: 'HALTED', message, summary: message, lacking: [] }
}

/** `failure` says why publishing it again has failed. */
export function blockedVerdict(
  release: KnownRelease,
  clash: Clash,
  failure: string | null
): RolloutVerdict {
  const cause = failure === null ? '' : `; publishing it again failed (${failure})`
  const summary = `${describeClash(release, clash)}${cause}`
  const remedy = clash.isStopped
    ? 'it is paused or braked, so publish a new release'
    : `unless another job settles this, repeat the whole job, or run: ota-publish release ${toShortZ32(release.id)}`
  const message = `${summary}; ${remedy}`
  return { result: 'stalled', code: 'STALLED', message, summary, lacking: [] }
}
