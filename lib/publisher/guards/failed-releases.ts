/** Remembers the releases that this home saw fail, since peers forget them or may be offline. */
import { equal, fromText, toText } from '../../core/base/bytes.ts'
import * as json from '../../core/records/json-format.ts'
import { channelReleases } from '../../core/rollout/decide/release-facts.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { admittedReleases } from '../../core/trust/state/release-order.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import type { PublisherContext } from '../context.ts'
import { countedNodes } from '../fleet/rollout-state.ts'
import type { ChannelStatus, RolloutObserver } from '../network/rollout-observer.ts'
import { orNull } from '../../core/base/errors.ts'
import { heldReleases } from '../../core/trust/state/derive-state.ts'

const format = json.struct({
  /** `failed`: on every node that tried it. */
  result: json.oneOf('halted', 'failed'),
  /** The rollout's resume number. A later `resume` voids the record. */
  resume: json.count,
  seenMs: json.count
})
export type ReleaseFailure = json.Infer<typeof format>

/** How many of a channel's newest releases are checked. Nodes no longer report on older ones. */
const recentReleases = 3
const failingStates: ReadonlySet<string> = new Set(['unhealthy', 'down'])
const tryingStates: ReadonlySet<string> = new Set(['upgrading', 'trial', 'rolling-back'])

const folderOf = ({ paths }: PublisherContext): string => `${paths.home}/failures`

/** `works` if a node runs the release, `failed` if it failed on every node that tried it. */
export function resultOnNodes(
  { id }: Pick<KnownRelease, 'id'>,
  status: Pick<ChannelStatus, 'nodeRows'> & {
    readonly release: Pick<KnownRelease, 'id'>
    readonly view: Pick<ChannelStatus['view'], 'canaries' | 'failures'>
  }
): 'works' | 'failed' | null {
  const name = toZ32(id)
  const results = new Set(
    countedNodes(status.nodeRows).map(({ release, target, state }) => {
      if (target === name && state === 'failed') return 'failed'
      if (tryingStates.has(state)) return (target ?? release) === name ? 'trying' : null
      if (release !== name) return null
      return failingStates.has(state) ? 'failed' : 'works'
    })
  )
  if (results.has('works')) return 'works'
  const { canaries, failures } = status.view
  if (equal(status.release.id, id) && failures > 0 && failures >= canaries) return 'failed'
  return results.has('failed') && !results.has('trying') ? 'failed' : null
}

/** Stores the failures that `rows` show, and removes those that they disprove. */
export async function recordFailures(
  publisher: PublisherContext,
  trustState: TrustState,
  observer: Pick<RolloutObserver, 'outcomeOf'>,
  rows: readonly ChannelStatus[]
): Promise<void> {
  const { disk, clock } = publisher
  for (const status of rows) {
    for (const release of admittedReleases(trustState, status.channel).slice(0, recentReleases)) {
      const path = `${folderOf(publisher)}/${toZ32(release.id)}.json`
      const outcome = observer.outcomeOf(release)
      const result = outcome === 'halted' ? outcome : resultOnNodes(release, status)
      const stored = (await readFailure(publisher, trustState, release))?.result
      if (result === 'halted' || (result === 'failed' && stored === undefined)) {
        if (stored === result) continue
        const failure = { result, resume: resumeOf(trustState, release), seenMs: clock.wallMs() }
        await disk.makeFolder(folderOf(publisher), 0o700)
        await disk.writeDurable(path, fromText(json.stringify(format, failure)))
      } else if (
        result === 'works' &&
        (stored === 'failed' || (stored && outcome === 'completed'))
      ) {
        await disk.remove(path)
      }
    }
  }
}

/** Removes the records of releases that the home no longer holds. */
export async function forgetOldFailures(
  publisher: PublisherContext,
  trustState: TrustState
): Promise<void> {
  const held = new Set(heldReleases(trustState).map(({ id }) => `${toZ32(id)}.json`))
  for (const name of await publisher.disk.list(folderOf(publisher))) {
    if (name.endsWith('.json') && !held.has(name))
      await publisher.disk.remove(`${folderOf(publisher)}/${name}`)
  }
}

export async function readFailure(
  publisher: PublisherContext,
  trustState: TrustState,
  release: KnownRelease
): Promise<ReleaseFailure | null> {
  const name = `${toZ32(release.id)}.json`
  const bytes = await publisher.disk.read(`${folderOf(publisher)}/${name}`)
  if (bytes === null) return null
  const resume = resumeOf(trustState, release)
  const failure = orNull(() => json.parse(format, toText(bytes), name))
  // A damaged record still shows that the release failed.
  if (failure === null) return { result: 'failed', resume, seenMs: release.body.head.issuedMs }
  return failure.resume < resume ? null : failure
}

function resumeOf(trustState: TrustState, { id, body }: KnownRelease): number {
  const facts = channelReleases(trustState, body.channel).find((other) => equal(other.id, id))
  return facts?.rollout.resume ?? 0
}
