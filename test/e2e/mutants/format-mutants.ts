/** Faults in the handling of one-way changes of data, for the histories of formats. */
import type { Mutant } from './mutant.ts'

export const formatMutants: Readonly<Record<string, Mutant>> = {
  'back-after-conversion': {
    description: 'a node rolls back although its data has been converted',
    edits: [['daemon/node/installed-formats.js', '!!pointer?.prev &&', 'false &&']],
    search: 'formats'
  },
  'no-intermediate': {
    description: 'a node that cannot install the release in service installs none',
    edits: [
      [
        'core/rollout/eligibility/intermediate-release.js',
        'const possible = sound.filter(',
        'const possible = [].filter('
      ]
    ],
    search: 'formats'
  },
  'path-not-seeded': {
    description: 'seeders delete the releases that lead to the one in service',
    edits: [['core/rollout/outcome/in-service.js', '...pathReleases(trustState, channel)', '']],
    search: 'formats'
  }
}
