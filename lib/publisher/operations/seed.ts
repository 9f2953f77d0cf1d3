/** Serves a home's releases to peers. */
import { equal, type Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { escapeText } from '../../core/base/format-text.ts'
import { inBackground } from '../../core/base/resource.ts'
import { sleep } from '../../core/base/sleep.ts'
import { SECOND } from '../../core/base/units.ts'
import { createMirrorUpdater, type MirrorUpdater } from '../network/mirror-updater.ts'
import { whileFetchingMissingTrees } from '../network/missing-cores.ts'
import type { PeerSession } from '../network/peer-session.ts'
import {
  buildPatches,
  buildSourceCore,
  countCoreCopies,
  isTreeAvailable,
  pruneOldCores,
  recoverKeys,
  servedReleases,
  tryBuildTree
} from '../network/release-cores.ts'
import type { Operation } from '../operation.ts'
import { warnOfExpiry } from '../trust-expiry.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'

const POLL_MS = SECOND

export interface SeedSettings {
  /** Empty selects the last ten releases of each channel. */
  readonly wanted: readonly Bytes[]
  /** A mirror folder to keep up to date. */
  readonly mirror: string | null
}

/**
 * Connects a session and seeds until it closes, except while another command of the home does.
 * Returns the number of tree cores served now.
 */
export async function startSeeding(
  operation: Operation,
  session: PeerSession,
  { wanted, mirror: folder }: SeedSettings = { wanted: [], mirror: null }
): Promise<number> {
  const { publisher, peer, authority } = session
  const home = { publisher, peer, authority, wanted }
  let cores: number | null = null
  let mirror: MirrorUpdater | null = null
  await session.connect({
    async prepare() {
      cores ??= await serveCores(operation, session, wanted)
      for (const { body } of servedReleases(authority.trustState)) {
        for (const artifact of body.artifacts) {
          if (await peer.store.hasWhole(artifact.tree)) countCoreCopies(peer, [artifact])
        }
      }
      mirror?.close()
      mirror = folder === null ? null : createMirrorUpdater(operation, home, folder)
      await mirror?.update()
    },
    async run(signal) {
      await whileFetchingMissingTrees(operation, home, async () => {
        for (let census = 0; !signal.aborted;) {
          if (census !== peer.census()) await peer.saveCensus()
          census = peer.census()
          warnOfExpiry(operation, publisher, authority.trustState)
          await peer.reloadEvidence().catch(inBackground)
          await mirror?.update()
          await sleep(publisher.clock, POLL_MS, signal)
        }
      })
    }
  })
  return cores ?? 0
}

async function serveCores(
  { out }: Operation,
  { publisher, peer, authority }: PeerSession,
  wanted: readonly Bytes[]
): Promise<number> {
  const { trustState } = authority
  let cores = 0
  for (const { body } of releasesFor(trustState, wanted)) {
    await recoverKeys(publisher, peer, body)
    if (!(await buildSourceCore(publisher, peer, body.source))) {
      out.note(`the source of ${escapeText(body.label)} is not on this machine`)
    }
    for (const artifact of body.artifacts) {
      if (wanted.length === 0 && !(await isTreeAvailable(publisher, peer, artifact))) continue
      if (!(await peer.store.hasWhole(artifact.tree)))
        out.progress('building cores', artifact.platform)
      if (!(await tryBuildTree(publisher, peer, artifact))) {
        out.note(`the tree of ${escapeText(body.label)} is not on this machine: asking peers`)
        continue
      }
      if (!(await buildPatches(publisher, peer, artifact))) {
        out.note(`the patches of ${escapeText(body.label)} are not on this machine`)
      }
      cores += 1
    }
  }
  await pruneOldCores(publisher, peer, trustState)
  return cores
}

function releasesFor(trustState: TrustState, wanted: readonly Bytes[]): readonly KnownRelease[] {
  const served = servedReleases(trustState)
  if (wanted.length === 0) return served
  const found = served.filter(({ id }) => wanted.some((wantedId) => equal(wantedId, id)))
  if (found.length === wanted.length) return found
  throw new OtaError('USAGE', 'only the last ten admitted releases of a channel can be seeded')
}
