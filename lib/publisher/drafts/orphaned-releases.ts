/** Finds releases and eras that would lose their quorum under a new trust. */
import { equal, toHex, type Bytes } from '../../core/base/bytes.ts'
import { decodeEntry, normaliseEntries } from '../../core/records/authority/signature-entries.ts'
import type { Member } from '../../core/records/authority/roles.ts'
import { encodeStatement, type Entry } from '../../core/records/authority/statement.ts'
import type { Trust } from '../../core/records/authority/trust.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import type { KnownEra, KnownRelease } from '../../core/trust/state/known-statement.ts'
import { admittedReleases } from '../../core/trust/state/release-order.ts'
import {
  countSigners,
  hasQuorum,
  roleMembers,
  hasKey,
  type QuorumCount
} from '../../core/trust/state/quorum.ts'
import { toZ32, toShortZ32 } from '../../core/trust/z32.ts'
import { isNewestEra } from '../../core/trust/queries/state-digest.ts'
import { refusals } from '../../core/trust/queries/release-permission.ts'
import { DelegatingError } from '../../core/base/errors.ts'

/** An extra signature on a known release, to count under the next trust. */
export interface ReleaseAnswer {
  readonly release: KnownRelease
  /** Already verified by the caller. */
  readonly entry: Entry
}

/** Releases to drop and extra signatures to publish with a new trust. */
export interface TrustCarryover {
  /** Releases that may lose their quorum. */
  readonly dropped: readonly Bytes[]
  readonly answers: readonly ReleaseAnswer[]
}

export interface Orphan {
  readonly release: KnownRelease
  readonly count: QuorumCount
}

/** Lists in-use releases invalidated by a raised epoch. They must be proposed again. */
export function endedByEpoch(trustState: TrustState, next: Trust): readonly KnownRelease[] {
  const { epoch } = next
  return releasesInUse(trustState).filter(({ body }) => body.epoch < epoch)
}

/**
 * Lists eras whose latest statement loses its quorum. Existing nodes keep an era that has begun,
 * but the statement does not propagate until it is signed again.
 */
export function lapsingEras(trustState: TrustState, next: Trust): readonly KnownEra[] {
  const newest = trustState.eras.filter((era) => isNewestEra(trustState, era))
  return newest.filter(({ signers }) => !hasQuorum(countSigners(next, 'release', { signers })))
}

/**
 * Throws `ORPHANS_RELEASE` if an in-use release would lose its quorum despite the extra signatures
 * and is not dropped. The error lists the required signers.
 */
export function checkNoOrphans(
  trustState: TrustState,
  next: Trust,
  carryover: TrustCarryover
): void {
  const orphaned = findOrphans(trustState, next, carryover)
  if (orphaned.length === 0) return
  const names = orphaned
    .map(({ release }) => `${toShortZ32(release.id)} (${release.body.channel})`)
    .join(', ')
  const instructions = orphaned.map((orphan) => `have ${signingHint(next, orphan)}`).join('; ')
  const drops = orphaned.map(({ release }) => `--drop ${toShortZ32(release.id)}`).join(' ')
  const message = `trust ${next.version} leaves ${names} without quorum`
  throw new DelegatingError('ORPHANS_RELEASE', message, {
    hint: `${instructions}; add their answers to this commit, or abandon the release with ${drops}`,
    forOthers: ['sign'],
    facts: {
      releases: orphaned.length,
      ids: orphaned.map(({ release }) => toZ32(release.id)).join(' ')
    }
  })
}

/** Re-encodes releases with their extra signatures, omitting keys that `next` does not list. */
export function mergeReleaseSignatures(
  next: Trust,
  answers: readonly ReleaseAnswer[]
): readonly Bytes[] {
  const releases = new Map(answers.map(({ release }) => [toHex(release.id), release]))
  return [...releases.values()].flatMap(({ id, statement }) => {
    const added = answers
      .filter(({ release, entry }) => equal(release.id, id) && isListed(next, entry))
      .map(({ entry }) => entry)
    if (added.length === 0) return []
    const entries = normaliseEntries([...statement.entries, ...added])
    return [encodeStatement({ ...statement, entries })]
  })
}

/** Counts signatures from keys without the release role in `next`. */
export function countUnlistedAnswers(next: Trust, answers: readonly ReleaseAnswer[]): number {
  return answers.filter(({ entry }) => !isListed(next, entry)).length
}

/** Lists the in-use releases that lack a quorum under `next`. */
export function findOrphans(
  trustState: TrustState,
  next: Trust,
  { dropped, answers }: TrustCarryover
): readonly Orphan[] {
  return releasesInUse(trustState)
    .filter(({ body }) => body.epoch >= next.epoch)
    .filter(({ id }) => !dropped.some((other) => equal(other, id)))
    .map((release) => {
      const own = answers.filter((answer) => equal(answer.release.id, release.id))
      const keys = own.flatMap(({ entry }) => decodeEntry(entry) ?? []).map(({ key }) => key)
      const signers = [...release.signers, ...keys]
      return { release, count: countSigners(next, 'release', { signers }) }
    })
    .filter(({ count }) => !hasQuorum(count))
}

function releasesInUse(trustState: TrustState): readonly KnownRelease[] {
  const channels = new Set(trustState.releases.map(({ body }) => body.channel))
  return [...channels].flatMap((channel) => inUse(trustState, channel))
}

/** Returns the newest non-aborted release, its predecessor and any newer releases. */
function inUse(trustState: TrustState, channel: string): readonly KnownRelease[] {
  const admitted = admittedReleases(trustState, channel)
  const last = admitted.findIndex(({ id }) => refusals(trustState, id).aborted.length === 0)
  return last < 0 ? admitted : admitted.slice(0, last + 2)
}

/** Formats `c or d run: ota-publish sign cque4cxk.req`. Their homes may not have the release. */
function signingHint(next: Trust, { release, count }: Orphan): string {
  const missing = roleMembers(next, 'release').filter((member) => !count.signers.includes(member))
  const names = missing.map(({ label }: Member) => label).toSorted()
  const needed = count.need - count.have
  const all = needed >= names.length
  const signers =
    all || needed === 1 ? names.join(all ? ' and ' : ' or ') : `${needed} of ${names.join(', ')}`
  return `${signers} run: ota-publish sign ${toShortZ32(release.id)}.req`
}

function isListed(next: Trust, entry: Entry): boolean {
  const key = decodeEntry(entry)?.key
  return key !== undefined && hasKey(next, 'release', key)
}
