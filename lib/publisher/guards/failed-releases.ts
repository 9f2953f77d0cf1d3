/** Tells from the nodes' reports which releases have failed, and records them in the home. */
import { equal, fromText } from '../../core/base/bytes.ts'
import * as json from '../../core/records/json-format.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { admittedReleases } from '../../core/trust/state/release-order.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import type { PublisherContext } from '../context.ts'
import { countedNodes } from '../fleet/rollout-state.ts'
import type { ChannelStatus, RolloutObserver } from '../fleet/rollout-observer.ts'
import { failureFormat, failuresFolder, readFailure, resumeOf } from '../home/failure-records.ts'

/** How many of a channel's newest releases are checked. Nodes no longer report on older ones. */
const recentReleases = 3
const failingStates: ReadonlySet<string> = new Set(['unhealthy', 'down'])
const tryingStates: ReadonlySet<string> = new Set(['upgrading', 'trial', 'rolling-back'])

/** `works` if a node runs the release, `failed` if it failed on every node that tried it. */
export function resultOnNodes(
  { id }: Pick<KnownRelease, 'id'>,
  status: Pick<ChannelStatus, 'nodeRows'> & {
    readonly release: Pick<KnownRelease, 'id'>
    readonly view: Pick<ChannelStatus['view'], 'canaries' | 'failures'>
  }
): 'works' | 'failed' | null {
  const name = toZ32(id)
  const nodes = countedNodes(status.nodeRows)
  const newest = toZ32(status.release.id)
  // The members of a cluster can fail because of the newer release on another member.
  const mayBeVictim = name !== newest && nodes.some(({ release }) => release === newest)
  const results = new Set(
    nodes.map(({ release, target, state, reason }) => {
      if (target === name && state === 'failed') return 'failed'
      if (tryingStates.has(state)) return (target ?? release) === name ? 'trying' : null
      if (release !== name) return null
      if (!failingStates.has(state)) return 'works'
      return mayBeVictim || reason?.kind === 'excused' ? null : 'failed'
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
      const path = `${failuresFolder(publisher)}/${toZ32(release.id)}.json`
      const outcome = observer.outcomeOf(release)
      const result = outcome === 'halted' ? outcome : resultOnNodes(release, status)
      const stored = (await readFailure(publisher, trustState, release))?.result
      if (result === 'halted' || (result === 'failed' && stored === undefined)) {
        if (stored === result) continue
        const failure = { result, resume: resumeOf(trustState, release), seenMs: clock.wallMs() }
        await disk.makeFolder(failuresFolder(publisher), 0o700)
        await disk.writeDurable(path, fromText(json.stringify(failureFormat, failure)))
      } else if (
        result === 'works' &&
        (stored === 'failed' || (stored && outcome === 'completed'))
      ) {
        await disk.remove(path)
      }
    }
  }
}
