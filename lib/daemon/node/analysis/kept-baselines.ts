/**
 * Copies the running version's measurements as soon as a later release begins on any node, since that release
 * may break it, as by a migration. The copy is the baseline of the canary analysis. That of the last proven
 * version (one that passed here or completed its rollout) is kept until a later one is proven.
 */
import {
  hasKeptBaseline,
  keepBaseline,
  withProof
} from '../../../core/rollout/analysis/kept-baseline.ts'
import type { CutoverExecutor } from '../cutover-executor.ts'
import type { NodeDeps, NodeOptions, NodePorts } from '../dependencies.ts'
import type { AnalysisStore } from './analysis-store.ts'
import { findBegunRelease, missedStartMs } from './begun-release.ts'

interface Deps {
  readonly ports: Pick<NodePorts, 'clock'>
  readonly services: Pick<NodeDeps, 'authority' | 'pool'>
  readonly options: Pick<NodeOptions, 'pair'>
  readonly executor: Pick<CutoverExecutor, 'state' | 'persisted'>
  readonly isCompleted: (release: string) => boolean
}

/** `readCounters` adds the requests since the last window to the history. */
export async function followBaselines(
  store: AnalysisStore,
  { executor, services, options, ports, isCompleted }: Deps,
  readCounters: () => Promise<void>
): Promise<void> {
  const { authority, pool } = services
  const { state, persisted } = executor
  const running = state.pointer?.release
  if (running === undefined) return
  const { kept } = store.canary
  const left = state.pointer?.prev?.release
  // A handover can be over before this is called.
  const wasMissed = kept?.release !== running && kept?.previous !== running
  if (left !== undefined && wasMissed && !isCompleted(running)) {
    await readCounters()
    store.canary = keepBaseline(store.canary, { release: running, previous: left })
  }
  store.canary = withProof(store.canary, running, isCompleted)
  const sources = { trustState: authority.trustState, pool, persisted, nodeKey: options.pair.key }
  const begun = findBegunRelease(running, sources)
  if (begun === null) return
  const versions = { release: begun.release, previous: running }
  if (hasKeptBaseline(store.canary, versions)) return
  // The news of another canary may be late, so only the node's own start includes the last window.
  if (begun.isHere) await readCounters()
  const beganMs = missedStartMs(begun.release, sources, ports.clock.wallMs())
  store.canary = withProof(keepBaseline(store.canary, versions, beganMs), running, isCompleted)
  await store.save()
}
