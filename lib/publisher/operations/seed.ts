/** Serves a home's releases to peers. */
import { equal, toHex, type Bytes } from '../../core/base/bytes.ts'
import { OtaError, isOtaError, attempt } from '../../core/base/errors.ts'
import { escapeText } from '../../core/base/format-text.ts'
import { inBackground, type Closable } from '../../core/base/resource.ts'
import { sleep } from '../../core/base/sleep.ts'
import { SECOND } from '../../core/base/units.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { admittedReleases } from '../../core/trust/state/release-order.ts'
import { exportMirror } from '../../net/offline/export-mirror.ts'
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
import type { Operation, OperationOptions } from '../context.ts'
import { warnOfExpiry } from '../home/trust-renewal.ts'
import { packedFolder } from '../pack/pack.ts'
import { createExportDeps } from '../network/export-deps.ts'

const CHECK_MS = 2 * SECOND
const POLL_MS = SECOND
const REMEMBER_MS = 300 * SECOND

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
        const remember = createNodeRecorder(session)
        for (let census = 0; !signal.aborted;) {
          if (census !== peer.census()) await peer.saveCensus()
          census = peer.census()
          await remember().catch(inBackground)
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

/** Programs that come and go may only ever meet the seeder, and the next plan is sized for them. */
function createNodeRecorder({ publisher, peer }: PeerSession): () => Promise<void> {
  let last = { nodes: 0, atMs: -Infinity }
  return async () => {
    const now = { nodes: peer.gossip?.status.table.size ?? 0, atMs: publisher.clock.steadyMs() }
    if (now.nodes === last.nodes && now.atMs < last.atMs + REMEMBER_MS) return
    last = now
    await peer.rememberNodes()
  }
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
      out.detail(`the source of ${escapeText(body.label)} is not on this machine`)
    }
    for (const artifact of body.artifacts) {
      if (wanted.length === 0 && !(await isTreeAvailable(publisher, peer, artifact))) continue
      if (!(await peer.store.hasWhole(artifact.tree)))
        out.progress('preparing the download', artifact.platform)
      if (!(await tryBuildTree(publisher, peer, artifact))) {
        out.note(`the tree of ${escapeText(body.label)} is not on this machine: asking peers`)
        continue
      }
      if (!(await buildPatches(publisher, peer, artifact))) {
        // Nodes take them from each other, or download the changed chunks instead.
        out.detail(`the patches of ${escapeText(body.label)} are not on this machine`)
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

interface SeedingHome extends Pick<PeerSession, 'publisher' | 'peer' | 'authority'> {
  /** The releases to seed; empty selects the default. */
  readonly wanted: readonly Bytes[]
}

/**
 * Runs `seed` while downloading the trees that the store lacks. By default these are the ones
 * packed in this home and those of each channel's newest release.
 */
async function whileFetchingMissingTrees(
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

interface MirrorUpdater extends Closable {
  /** Exports pending changes. A failure is reported once and retried on the next call. */
  update(): Promise<void>
}

/** Keeps a mirror current, so that mirror-only nodes also receive brakes. */
function createMirrorUpdater(
  { signal, out }: OperationOptions,
  { publisher, peer, authority }: Pick<PeerSession, 'publisher' | 'peer' | 'authority'>,
  folder: string
): MirrorUpdater {
  let isStale = true
  let lastError = ''
  const markStale = (): void => void (isStale = true)
  peer.gossip?.onChange(markStale)
  return {
    close: authority.onChange(markStale),
    async update() {
      if (!isStale) return
      isStale = false
      const releases = servedReleases(authority.trustState)
      const storage = createExportDeps(publisher, peer, authority)
      const result = await attempt(() =>
        exportMirror(storage, { folder, releases, kept: releases, signal })
      )
      const error = isOtaError(result) ? result.message : ''
      if (error !== '') markStale()
      if (error !== '' && error !== lastError) out.warn(`the mirror is not up to date: ${error}`)
      lastError = error
    }
  }
}
