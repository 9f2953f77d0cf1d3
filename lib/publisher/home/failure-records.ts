/** Remembers the releases that this home saw fail, since peers forget them or may be offline. */
import { equal, toText } from '../../core/base/bytes.ts'
import * as json from '../../core/records/json-format.ts'
import { channelReleases } from '../../core/rollout/state/release-facts.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import type { PublisherContext } from '../context.ts'
import { orNull } from '../../core/base/errors.ts'
import { storedReleases } from '../../core/trust/state/derive-state.ts'

export const failureFormat = json.struct({
  /** `failed`: on every node that tried it. */
  result: json.oneOf('halted', 'failed'),
  /** The rollout's resume number. A later `resume` voids the record. */
  resume: json.count,
  seenMs: json.count
})

export type ReleaseFailure = json.Infer<typeof failureFormat>

export const failuresFolder = ({ paths }: PublisherContext): string => `${paths.home}/failures`

/** Removes the records of releases that the home no longer holds. */
export async function forgetOldFailures(
  publisher: PublisherContext,
  trustState: TrustState
): Promise<void> {
  const held = new Set(storedReleases(trustState).map(({ id }) => `${toZ32(id)}.json`))
  for (const name of await publisher.disk.list(failuresFolder(publisher))) {
    if (name.endsWith('.json') && !held.has(name))
      await publisher.disk.remove(`${failuresFolder(publisher)}/${name}`)
  }
}

export async function readFailure(
  publisher: PublisherContext,
  trustState: TrustState,
  release: KnownRelease
): Promise<ReleaseFailure | null> {
  const name = `${toZ32(release.id)}.json`
  const bytes = await publisher.disk.read(`${failuresFolder(publisher)}/${name}`)
  if (bytes === null) return null
  const resume = resumeOf(trustState, release)
  const failure = orNull(() => json.parse(failureFormat, toText(bytes), name))
  // A damaged record still shows that the release failed.
  if (failure === null) return { result: 'failed', resume, seenMs: release.body.head.issuedMs }
  return failure.resume < resume ? null : failure
}

export function resumeOf(trustState: TrustState, { id, body }: KnownRelease): number {
  const facts = channelReleases(trustState, body.channel).find((other) => equal(other.id, id))
  return facts?.rollout.resume ?? 0
}
