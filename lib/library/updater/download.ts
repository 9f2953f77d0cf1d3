/** Downloads a release into the updater's folder. */
import { randomUUID } from 'node:crypto'
import { toHex } from '../../core/base/bytes.ts'
import { attempt, errorMessage, isOtaError, OtaError } from '../../core/base/errors.ts'
import { coresOf } from '../../core/records/authority/platforms.ts'
import type { Artifact } from '../../core/records/authority/release.ts'
import { selectArtifact } from '../../core/rollout/eligibility/select-artifact.ts'
import { admittedReleases } from '../../core/trust/state/release-order.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import { failureMessage } from '../subscribe/failure-notes.ts'
import type { ReleaseInfo } from '../subscribe/subscribe-types.ts'
import type { SubscriptionNode } from '../subscribe/subscription-node.ts'
import type { SessionDeps } from './io.ts'
import type { Failure } from './state.ts'

interface Download {
  readonly node: SubscriptionNode
  readonly platform: string
  readonly release: ReleaseInfo
  readonly signal: AbortSignal
}

/** Only fetches the files, since a validation would run the release's code. Throws as `fetch`. */
export async function prefetchVersion(deps: SessionDeps, download: Download): Promise<void> {
  const { node, release } = download
  const { request } = await prepare(deps, download)
  const path = deps.store.path('versions', release.id)
  await node.fetch(release.id, path, { ...request, isPrefetch: true })
}

/** Returns a failure if the app or the release's own command rejects it. Throws as `fetch`. */
export async function downloadVersion(
  deps: SessionDeps,
  download: Download
): Promise<Failure | null> {
  const { store, options, emit } = deps
  const { node, release } = download
  const { id, label } = release
  const { request, kept } = await prepare(deps, download)
  const path = store.path('versions', id)
  const reject = (cause: OtaError): Failure => {
    emit({ tag: 'error', error: cause })
    return { id: randomUUID(), release: id, cause: 'health', message: failureMessage(cause) }
  }
  const error = await attempt(() => node.fetch(id, path, request), 'HEALTH_FAILED')
  if (isOtaError(error)) return reject(error)

  const keptKeys = new Set(kept.flatMap(coresOf).map(({ key }) => toHex(key)))
  for (const core of request.others.flatMap(coresOf)) {
    if (!keptKeys.has(toHex(core.key))) await node.components.store.drop(core)
  }

  try {
    if ((await options.validate?.({ id, label, path })) !== false) return null
    throw new Error('validate returned false')
  } catch (cause) {
    const text = `release "${label}" failed validation: ${errorMessage(cause)}`
    return reject(new OtaError('HEALTH_FAILED', text, { cause }))
  }
}

/** What the download can reuse, and the artifacts whose blocks are kept after it. */
async function prepare(
  { store, options }: SessionDeps,
  { node, platform, release: { id, channel }, signal }: Download
) {
  const artifacts = new Map<string, Artifact>()
  for (const known of admittedReleases(node.components.authority.trustState, channel)) {
    const { artifact } = selectArtifact(known.body.artifacts, platform)
    if (artifact !== null) artifacts.set(toZ32(known.id), artifact)
  }
  const { current, staged, previous } = await store.locked(() => store.read())
  const local = [current, staged, previous].flatMap((version) => version?.id ?? [])
  const bases = local.flatMap((name) => {
    const treeDigest = artifacts.get(name)?.treeDigest
    return treeDigest === undefined ? [] : [{ folder: store.path('versions', name), treeDigest }]
  })
  const reuse = current === null && options.bundled !== undefined ? [options.bundled] : []
  const others = [...artifacts].flatMap(([name, artifact]) => (name === id ? [] : [artifact]))
  const kept = [id, current?.id, staged?.id].flatMap((name) => artifacts.get(name ?? '') ?? [])
  await store.rescue(store.path('versions', id))
  return { request: { signal, bases, reuse, others, overwrite: true }, kept }
}
