import { dirname } from 'node:path'
import { OtaError } from '../core/base/errors.ts'
import type { TreeSource } from '../host/deploy/repair/tree-repair.ts'
import type { ReleaseStore } from '../net/feed/release-store.ts'
import type { Artifact } from '../core/records/authority/release.ts'
import { isReleaseName } from '../core/records/current-pointer.ts'
import type { DaemonContext } from './context.ts'
import { noop } from '../core/base/noop.ts'

/**
 * Fetches a tree from the store, peers or mirrors, reusing every intact local chunk. The release is
 * installed already, so no rollout condition applies.
 */
export class RepairSource {
  readonly fetch: TreeSource
  /** Call it once the store, the network and the mirrors are open. */
  open: () => void = noop

  constructor(
    { disk, home }: DaemonContext,
    store: ReleaseStore,
    artifactOf: (release: string) => Artifact | null
  ) {
    const opened = new Promise<void>((resolve) => {
      this.open = resolve
    })
    this.fetch = async (release, into, signal) => {
      await opened
      const artifact = artifactOf(release)
      if (artifact === null) throw new OtaError('INCOMPLETE', 'the release statement is missing')
      const names = (await disk.list(`${home}/versions`)).filter(isReleaseName)
      const reuse = names.map((name) => `${home}/versions/${name}`)
      await disk.makeFolder(dirname(into))
      await store.fetchTree(artifact, { into, reuse, signal })
    }
  }
}
