/** Platform-specific views of a release. */
import { OtaError } from '../../core/base/errors.ts'
import type { Artifact } from '../../core/records/authority/release.ts'
import { selectArtifact } from '../../core/rollout/eligibility/select-artifact.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import type { ReleaseInfo } from './subscribe-types.ts'

/** Converts a release to its public form. */
export function toReleaseInfo({ id, body }: KnownRelease, platform: string): ReleaseInfo {
  const { channel, epoch, seq, label, notes, kind } = body
  const { artifact } = selectArtifact(body.artifacts, platform)
  return { id: toZ32(id), channel, epoch, seq, label, notes, kind, bytes: artifact?.bytes ?? null }
}

/**
 * The release's artifact for a platform. Throws `NOT_ELIGIBLE` if there is none, or
 * `INCOMPLETE` if a component is missing for it.
 */
export function requireArtifact({ id, body }: KnownRelease, platform: string): Artifact {
  const { artifact, code, text } = selectArtifact(body.artifacts, platform)
  if (artifact !== null) return artifact
  const available = body.artifacts.map((candidate) => candidate.platform).join(', ') || 'none'
  const facts = { wanted: platform, has: available }
  if (code === 'INCOMPLETE') throw new OtaError(code, `release ${toZ32(id)}: ${text}`, { facts })
  const message = `release ${toZ32(id)} is not for ${platform}, has ${available}`
  throw new OtaError('NOT_ELIGIBLE', message, { facts })
}
