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
    'isBlamedOn(channel, action.release)',
    'true'
  ]),
  'late-alarm': mutant('a problem stays critical after the app works again', [
    `${problems}/facts.js`,
    'faults?.diagnosis?.worksAgain === true',
    'false'
  ]),
  'outage-forgotten': mutant('an outage is no longer named during the next attempt', [
    `${problems}/list.js`,
    '?? findPastOutage(nodes)',
    ''
  ]),
  'rollback-hides-outage': mutant("an outage is not recognised across the signers' rollback", [
    `${problems}/observation.js`,
    'wasFailing ? left : null',
    'null'
  ]),
  'slow-called-fine': mutant('a slow route is called no regression', [
    'core/rollout/analysis/view.js',
    'isClearlyWorse(overall(one, analysis))',
    'false'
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
    `${problems}/observation.js`,
    'isRisen ? routes : []',
    '[]'
  ]),
  'silent-canary-works': mutant('a canary that has not seen an outage yet is said to work', [
    `${problems}/remedies.js`,
    'canaries.every((one) => hasWorkedMeanwhile(one, other))',
    'true'
  ]),
  'works-unsaid': mutant('a release is not offered although only the old version fails', [
    `${problems}/remedies.js`,
    "worked.result === 'works'",
    'false'
  ]),
  'history-replayed': mutant(
    'unconfirmed failures, as from before a boot, are taken for the present',
    ['daemon/node/analysis/traffic-sampler.js', 'this.errors = asPast(this.errors);', 'return;'],
    [`${problems}/observation.js`, 'if (isOpen && !isConfirmed)', 'if (false)']
  ),
  'ended-burst-alarms': mutant('failures that have ended within a long reading raise an alarm', [
    `${problems}/observation.js`,
    'toMs - fromMs <= shortPollMs',
    'true'
  ]),
  'stuck-after-outage': mutant('a node is called stuck although its app works again', [
    `${problems}/facts.js`,
    'node.faults?.diagnosis?.isUnblamed === true',
    'false'
  ]),
  'secret-blames-version': mutant('a wrong variable is answered with another version', [
    `${problems}/remedies.js`,
    'undoVariables(subject) ?? ',
    ''
  ]),
  'harmless-change-undone': mutant('variables are undone for a trouble that began before them', [
    `${problems}/variables.js`,
    'const troubleMs = troubleAgeMs(node);',
    'const troubleMs = 0;'
  ]),
  'trial-unnamed': mutant('status does not name the variables on trial', [
    `${problems}/variables.js`,
    'const list = listFirst(names, namedVariablesMax)',
    "const list = 'a variable'"
  ])
}
