import type { Authority } from '../../core/authority/authority.ts'
import { equal, type Bytes, toHex } from '../../core/base/bytes.ts'
import { isOtaError } from '../../core/base/errors.ts'
import { escapeText } from '../../core/base/format-text.ts'
import { sleep } from '../../core/base/sleep.ts'
import { SECOND } from '../../core/base/units.ts'
import { admittedReleases } from '../../core/trust/state/release-order.ts'
import type { PublisherContext } from '../context.ts'
import type { OperationOptions } from '../operation.ts'
import { packedFolder } from '../pack.ts'
import type { PublisherPeer } from './publisher-peer.ts'
import { servedReleases } from './release-cores.ts'

const CHECK_MS = 2 * SECOND

interface SeedingHome {
  readonly publisher: PublisherContext
  readonly peer: PublisherPeer
  readonly authority: Authority
  /** The releases to seed; empty selects the default. */
  readonly wanted: readonly Bytes[]
}

/**
 * Runs `seed` while downloading the trees that the store lacks. By default these are the ones
 * packed in this home and those of each channel's newest release.
 */
export async function whileFetchingMissingTrees(
  context: OperationOptions,
  home: SeedingHome,
  seed: () => Promise<void>
): Promise<void> {
  const stop = new AbortController()
  const { signal } = stop
  const complete = new Set<string>()
  const fetchLoop = async (): Promise<void> => {
    while (!signal.aborted) {
      await fetchMissingTrees({ ...context, signal }, home, complete)
      await sleep(home.publisher.clock, CHECK_MS, signal)
    }
  }
  await Promise.all([fetchLoop(), seed().finally(() => stop.abort())])
}

async function fetchMissingTrees(
  { out, signal }: OperationOptions,
  { publisher, peer: { store }, authority: { trustState }, wanted }: SeedingHome,
  complete: Set<string>
): Promise<void> {
  for (const release of servedReleases(trustState)) {
    const { channel, label, artifacts } = release.body
    if (wanted.length > 0 && !wanted.some((id) => equal(id, release.id))) continue
    const isRequired = wanted.length > 0 || admittedReleases(trustState, channel)[0] === release
    for (const { tree, treeDigest } of artifacts) {
      if (complete.has(toHex(tree.key))) continue
      if (!isRequired && (await packedFolder(publisher, treeDigest)) === null) continue
      try {
        if (await store.hasWhole(tree)) complete.add(toHex(tree.key))
        else if (store.holders(tree) > 0) {
          await store.fetchCore(tree, { signal })
          out.detail(`downloaded the tree of ${escapeText(label)}`)
        }
      } catch (error) {
        if (signal.aborted) return
        if (!isOtaError(error)) throw error
        out.detail(`cannot download the tree of ${escapeText(label)}: ${error.message}`)
      }
    }
  }
}
