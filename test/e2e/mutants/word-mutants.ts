/** Faults in what Upswell says, one or more for each rule of the histories of words. */
import type { Mutant } from './mutant.ts'

const problems = 'core/problems'

const mutant = (description: string, ...edits: Mutant['edits']): Mutant => ({
  description,
  edits,
  search: 'words'
})

export const wordMutants: Readonly<Record<string, Mutant>> = {
  'says-failed': mutant('a release is said to have failed because its rollback has', [
    `${problems}/facts.js`,
    '!faults?.diagnosis?.isUnblamed',
    'true'
  ]),
  'abort-first': mutant('abort is the first hint for a release that is not blamed', [
    `${problems}/remedies.js`,
    "first?.kind !== 'abort'",
    'true'
  ]),
  'late-alarm': mutant('a problem stays critical after the app works again', [
    `${problems}/facts.js`,
    'faults?.diagnosis?.worksAgain === true',
    'false'
  ]),
  'outage-forgotten': mutant('an outage is no longer named during the next attempt', [
    `${problems}/outage-problem.js`,
    '?? findPastOutage(nodes)',
    ''
  ]),
  'rollback-hides-outage': mutant("an outage is not recognised across the signers' rollback", [
    `${problems}/rise-details.js`,
    'wasFailing ? left : null',
    'null'
  ]),
  'slow-called-fine': mutant('a slow route is called no regression', [
    'core/rollout/analysis/doubt.js',
    '.find(isWorse)',
    '.find(() => false)'
  ]),
  'hint-refused': mutant('a hint names logs that the node does not share', [
    `${problems}/remedies.js`,
    "node.kind === 'library' || node.withholdsFailures === true",
    'false'
  ]),
  'starts-on-full-disk': mutant(
    'apply says that a release starts now, although the disk is full',
    ['daemon/node/operator/start-delay.js', 'if (disk)', 'if (false)'],
    ['daemon/node/operator/start-delay.js', 'if (shortfall)', 'if (false)']
  ),
  'route-unnamed': mutant('a rise in errors does not name its route', [
    `${problems}/rise-details.js`,
    'isRisen ? routes : []',
    '[]'
  ])
}
