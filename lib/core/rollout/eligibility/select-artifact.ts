import type { Code } from '../../base/error-codes.ts'
import type { Artifact } from '../../records/authority/release.ts'
import { artifactsFor } from '../../records/authority/platforms.ts'

export interface ArtifactSelection {
  /** Null if the release has nothing this node can install. */
  readonly artifact: Artifact | null
  readonly text: string
  readonly code: Code | null
}

/**
 * Selects a release's artifact for a platform. If there is none, the text lists the available
 * platforms. If one component is missing for the platform, none is used.
 */
export function selectArtifact(
  artifacts: readonly Artifact[],
  platform: string
): ArtifactSelection {
  if (artifacts.length === 0) {
    // There is no signed tree to verify a build against.
    const reason = `${platform}, offered: source only, without a signed tree`
    return { artifact: null, text: reason, code: 'NOT_ELIGIBLE' }
  }
  const matching = artifactsFor(artifacts, platform)
  const offered = [...new Set(artifacts.map((candidate) => candidate.platform))].join(', ')
  const text = `${platform}, offered: ${offered}`
  if (matching.length === 0) return { artifact: null, text, code: 'NOT_ELIGIBLE' }
  const components = [...new Set(artifacts.map(({ component }) => component))]
  const missing = components.filter((name) => !matching.some(({ component }) => component === name))
  if (missing.length > 0) {
    const reason =
      `${platform} lacks ${formatComponents(missing)} of ${formatComponents(components)}: ` +
      'the release cannot be installed'
    return { artifact: null, text: reason, code: 'INCOMPLETE' }
  }
  const artifact = matching.find(({ component }) => component === '') ?? null
  if (artifact !== null && components.length === 1) return { artifact, text, code: null }
  const several =
    `the release has ${formatComponents(components)}, ` +
    'but this version supports only one unnamed component'
  return { artifact: null, text: several, code: 'NOT_ELIGIBLE' }
}

function formatComponents(components: readonly string[]): string {
  const names = components.map((name) => (name === '' ? '(unnamed)' : name))
  return `${components.length === 1 ? 'component' : 'components'} ${names.join(', ')}`
}
