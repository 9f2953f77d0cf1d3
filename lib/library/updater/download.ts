/** Downloads and validates one version. */
import { randomUUID } from 'node:crypto'
import { toHex } from '../../core/base/bytes.ts'
import { errorMessage, isOtaError, OtaError } from '../../core/base/errors.ts'
import type { Artifact, CoreRef } from '../../core/records/authority/release.ts'
import { selectArtifact } from '../../core/rollout/decide/select-artifact.ts'
import type { ReleaseInfo } from '../subscribe/subscribe-types.ts'
import type { SubscriptionNode } from '../subscribe/subscription-node.ts'
import { admittedReleases } from '../../core/trust/state/release-order.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import type { SessionDeps } from './dependencies.ts'
import type { Failure } from './state.ts'

interface DownloadDeps extends SessionDeps {
  readonly node: SubscriptionNode
  readonly platform: string
}

/** Returns a failure if the app or the release's own command rejects it. Throws as `fetch`. */
export async function downloadVersion(
  { store, options, emit, node, platform }: DownloadDeps,
  { id, label, channel }: ReleaseInfo,
  signal: AbortSignal
): Promise<Failure | null> {
  const artifacts = new Map<string, Artifact>()
  for (const known of admittedReleases(node.components.authority.trustState, channel)) {
    const { artifact } = selectArtifact(known.body.artifacts, platform)
    if (artifact !== null) artifacts.set(toZ32(known.id), artifact)
  }
  const { current, staged } = await store.locked(() => store.read())
  const local = [current, staged].flatMap((version) => version?.id ?? [])
  const bases = local.flatMap((name) => {
    const treeDigest = artifacts.get(name)?.treeDigest
    return treeDigest === undefined ? [] : [{ folder: store.path('versions', name), treeDigest }]
  })
  const reuse = current === null && options.bundled !== undefined ? [options.bundled] : []
  const others = [...artifacts].flatMap(([name, artifact]) => (name === id ? [] : [artifact]))
  const path = store.path('versions', id)
  const reject = (error: OtaError): Failure => {
    emit({ tag: 'error', error })
    return { id: randomUUID(), release: id, cause: 'health' }
  }
  try {
    await node.fetch(id, path, { signal, bases, reuse, others, overwrite: true })
  } catch (error) {
    if (isOtaError(error, 'HEALTH_FAILED')) return reject(error)
    throw error
  }

  const kept = [id, ...local].flatMap((name) => coresOf(artifacts.get(name)))
  const keptKeys = new Set(kept.map(({ key }) => toHex(key)))
  for (const core of others.flatMap(coresOf)) {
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

function coresOf(artifact: Artifact | undefined): readonly CoreRef[] {
  if (artifact === undefined) return []
  return artifact.patch === null ? [artifact.tree] : [artifact.tree, artifact.patch]
}
