import { equal, type Bytes } from '../../../core/base/bytes.ts'
import { isOtaError } from '../../../core/base/errors.ts'
import type { Log } from '../../../core/base/ports.ts'
import { SECOND } from '../../../core/base/units.ts'
import { decodePatchIndex, type PatchIndexItem } from '../../../core/artifact/patch/core-index.ts'
import { maxChainLength, type ChainStep } from '../../../core/artifact/download-routes.ts'
import type { Artifact, CoreRef } from '../../../core/records/authority/release.ts'
import type { CoreDownload } from './core-download.ts'

/** After this time the download proceeds without the index, which chunks do not need. */
const timeoutMs = 10 * SECOND

/** An invalid or unavailable index does not fail the download. */
const ignoredCodes = [
  'PATCH_FAILED',
  'BAD_TREE',
  'LENGTH_EXCEEDED',
  'NO_PEERS',
  'TIMEOUT',
  'NO_KEY'
] as const

export interface LoaderDeps {
  readonly log: Log
  /** Opens a core for this download. Repeated calls return the same object. */
  readonly open: (ref: CoreRef) => Promise<CoreDownload>
  /** Whether the first `blocks` blocks of a core are stored. */
  readonly isStored: (ref: CoreRef, blocks: number) => Promise<boolean>
}

interface LoaderOptions {
  readonly bases: readonly { readonly treeDigest: Bytes }[]
  readonly others: readonly Artifact[]
  readonly signal: AbortSignal | undefined
}

/** Downloads the index blocks of patch cores, which list the available routes. */
export class PatchIndexLoader {
  readonly #deps: LoaderDeps
  readonly #options: LoaderOptions

  constructor(deps: LoaderDeps, options: LoaderOptions) {
    this.#deps = deps
    this.#options = options
  }

  /** Returns an empty list if there is no usable index, and null if no peer sent it. */
  async load({ patch }: Artifact): Promise<readonly PatchIndexItem[] | null> {
    if (patch === null) return []
    try {
      const download = await this.#deps.open(patch)
      return decodePatchIndex(await download.block(0, timeoutMs), patch.blocks)
    } catch (error) {
      this.#options.signal?.throwIfAborted()
      if (!isOtaError(error) || !ignoredCodes.some((code) => isOtaError(error, code))) throw error
      this.#deps.log('index-failed', { code: error.code, message: error.message })
      return error.code === 'NO_PEERS' || error.code === 'TIMEOUT' ? null : []
    }
  }

  /** Like `load`, but returns an empty list instead of asking peers. */
  async loadStored(artifact: Artifact): Promise<readonly PatchIndexItem[]> {
    if (artifact.patch === null || !(await this.#deps.isStored(artifact.patch, 1))) return []
    return (await this.load(artifact)) ?? []
  }

  /** Loads the releases that could form a patch chain. Loads none if a direct patch applies. */
  async loadChainSteps(
    items: readonly PatchIndexItem[],
    source: 'stored' | 'any' = 'any'
  ): Promise<readonly ChainStep[]> {
    const load = async (artifact: Artifact): Promise<readonly PatchIndexItem[]> =>
      source === 'stored' ? await this.loadStored(artifact) : ((await this.load(artifact)) ?? [])
    const steps: ChainStep[] = []
    let frontier = items
    for (let length = 1; length < maxChainLength; length += 1) {
      const from = frontier.flatMap((item) => (item.kind === 'patch' ? [item.from] : []))
      if (this.#options.bases.some((base) => includesTree(from, base))) break
      const seen = steps.map(({ artifact }) => artifact.treeDigest)
      const next = this.#options.others.filter(
        (other) => includesTree(from, other) && !includesTree(seen, other)
      )
      const loaded = await Promise.all(
        next.map(async (artifact) => ({ artifact, items: await load(artifact) }))
      )
      steps.push(...loaded)
      frontier = loaded.flatMap((step) => step.items)
    }
    return steps
  }
}

function includesTree(digests: readonly Bytes[], { treeDigest }: { treeDigest: Bytes }): boolean {
  return digests.some((digest) => equal(digest, treeDigest))
}
