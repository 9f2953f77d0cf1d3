import { equal, type Bytes } from '../../core/base/bytes.ts'
import type { ReleaseStore } from '../feed/release-store.ts'
import type { ReleaseSources } from '../../core/rollout/state/input.ts'
import { selectArtifact } from '../../core/rollout/eligibility/eligibility.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { toZ32 } from '../../core/trust/z32.ts'

interface LocalContent {
  readonly store: Pick<ReleaseStore, 'hasWhole'>
  /** The z32 ids of the trees on disk, which remain when a node forgets what it ran. */
  readonly unpacked: readonly string[]
  readonly platform: string
}

/** Tracks which releases an empty node can obtain, so that it never waits for absent content. */
export class FirstInstallSources {
  #stored: readonly Bytes[] = []
  #failed: readonly Bytes[] = []
  #hadPeers = false
  #hasStartFailed = false

  /** The input for a decision. Failures from before the first peer connected are forgotten. */
  observe(peers: number): ReleaseSources {
    if (peers > 0 && !this.#hadPeers) this.#failed = []
    this.#hadPeers = peers > 0
    return { stored: this.#stored, failed: this.#failed, hasStartFailed: this.#hasStartFailed }
  }

  /** Records that no source delivered a release, or that it did not start. */
  recordFailure(release: Bytes, step: 'download' | 'start' = 'download'): void {
    this.#hasStartFailed ||= step === 'start'
    this.#failed = [...this.#failed.filter((id) => !equal(id, release)), release]
  }

  /** Finds the releases that need no download: imported ones, and those still unpacked. */
  async scan(
    releases: readonly KnownRelease[],
    { store, unpacked, platform }: LocalContent
  ): Promise<void> {
    const stored: Bytes[] = []
    for (const { id, body } of releases) {
      const { artifact } = selectArtifact(body.artifacts, platform)
      if (artifact === null) continue
      if (unpacked.includes(toZ32(id)) || (await store.hasWhole(artifact.tree))) stored.push(id)
    }
    this.#stored = stored
    this.#failed = this.#failed.filter((failed) => !stored.some((id) => equal(id, failed)))
  }
}
