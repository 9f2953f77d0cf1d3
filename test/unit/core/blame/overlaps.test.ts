/**
 * Where two rows of the table of blame can match the same facts, their order decides. Each such pair
 * is listed here, so that a new row cannot hide another one unnoticed.
 */
import test from 'brittle'
import { memberDownRows } from '../../../../lib/core/blame/other-rows.ts'
import { covers, overlapsOf, pairs, tables } from '../../../support/core/blame-tables.ts'

/** Each row, and the later rows over which it takes precedence. A table's last row is left out. */
const permitted: Readonly<Record<string, string>> = {
  'both-fail': 'verify-never-passed never-attributed attempt-after-outage',
  'outage-at-every-attempt': 'never-attributed',
  'attempt-after-boot': `only-new-fails regression-returned second-attempt cut-off-returned
    variables-failed-twice outage-may-have-returned`,
  'no-test-after-boot': `first-install-failed no-way-to-test brief-crashes-without-rollback
    fails-without-rollback`,
  'first-install-failed': 'no-way-to-test brief-crashes-without-rollback fails-without-rollback',
  'no-way-to-test': 'brief-crashes-without-rollback fails-without-rollback',
  'brief-crashes-without-rollback': 'fails-without-rollback',
  'conversion-connection-error': `conversion-again conversion-keeps-failing
    conversion-without-rollback conversion-failed`,
  'conversion-group-down': `conversion-again conversion-keeps-failing conversion-without-rollback
    conversion-failed`,
  'conversion-awaits-group': `conversion-again conversion-keeps-failing
    conversion-without-rollback conversion-failed`,
  'conversion-again': 'conversion-failed',
  'conversion-keeps-failing': 'conversion-failed',
  'conversion-without-rollback': 'conversion-failed',
  'host-fault': `connection-error node-start outage-fix group-may-be-down group-is-down
    unready-member worker-connection-error brief-worker-crashes serving-member still-serving`,
  'connection-error': `node-start outage-fix group-may-be-down group-is-down unready-member
    worker-connection-error brief-worker-crashes serving-member still-serving`,
  'node-start': `outage-fix group-may-be-down group-is-down unready-member worker-connection-error
    brief-worker-crashes serving-member recent-crash-loop still-serving`,
  'outage-fix': `group-may-be-down group-is-down group-down-at-first-install unready-member
    worker-connection-error brief-worker-crashes serving-member recent-crash-loop still-serving`,
  'group-may-be-down': 'worker-connection-error serving-member still-serving',
  'group-is-down': 'unready-member worker-connection-error serving-member still-serving',
  'group-down-at-first-install': 'unready-member serving-member',
  'unready-member': 'worker-connection-error serving-member still-serving',
  'worker-connection-error': 'brief-worker-crashes serving-member still-serving',
  'brief-worker-crashes': 'serving-member recent-crash-loop still-serving',
  'serving-member': 'recent-crash-loop still-serving',
  'recent-crash-loop': 'still-serving',
  accepted: `lost-with-rollback symptom-ended follower-readings old-worker-running
    finding-in-rollback resource-use guess-in-hotfix guess gross-without-rollback new-paths-without-rollback
    output-without-rollback
    lasting-without-rollback regression old-version-no-better new-paths-returned both-measure-worse new-routes-returned
    errors-in-hotfix
    no-block-of-hotfix only-blocks`,
  'lost-with-rollback': `symptom-ended old-worker-running finding-in-rollback guess-in-hotfix
    guess new-paths-without-rollback output-without-rollback
    lasting-without-rollback regression old-version-no-better
    new-paths-returned both-measure-worse
    no-block-of-hotfix only-blocks`,
  'old-bug': 'migration-or-outage attempt-after-outage both-fail',
  'incident-before-release': 'migration-or-outage never-attributed attempt-after-outage both-fail',
  'empty-queue': `migration-or-outage readings-changed change-before-release change-after-widening
    never-attributed attempt-after-outage both-fail outage-at-every-attempt`,
  'migration-or-outage': `never-attributed attempt-after-outage both-fail readings-changed
    change-before-release change-after-widening outage-at-every-attempt readings-worse-on-most`,
  'readings-worse-on-most': `readings-changed change-before-release change-after-widening
    never-attributed attempt-after-outage`,
  'readings-changed': 'change-before-release change-after-widening attempt-after-outage',
  'change-before-release': 'attempt-after-outage change-after-widening',
  'change-after-widening': 'attempt-after-outage',
  'verify-never-passed': 'never-attributed',
  'symptom-ended': `old-worker-running finding-in-rollback resource-use guess-in-hotfix
    gross-without-rollback new-paths-without-rollback
    output-without-rollback regression old-version-no-better
    new-routes-returned
    errors-in-hotfix`,
  'follower-readings': 'finding-in-rollback regression old-version-no-better',
  'old-worker-running': `finding-in-rollback guess-in-hotfix guess output-without-rollback
    lasting-without-rollback regression old-version-no-better`,
  'finding-in-rollback': `resource-use guess-in-hotfix guess gross-without-rollback new-paths-without-rollback
    output-without-rollback
    lasting-without-rollback regression old-version-no-better new-paths-returned new-routes-returned
    errors-in-hotfix`,
  'old-version-no-better': `new-paths-returned gross-without-rollback new-paths-without-rollback
    output-without-rollback resource-use
    guess-in-hotfix guess lasting-without-rollback regression
    new-routes-returned
    errors-in-hotfix`,
  'new-paths-returned': 'regression',
  'resource-use': `guess-in-hotfix guess output-without-rollback lasting-without-rollback
    regression`,
  'guess-in-hotfix': 'guess output-without-rollback lasting-without-rollback regression',
  guess: 'output-without-rollback regression',
  'gross-without-rollback': 'lasting-without-rollback',
  'new-paths-without-rollback': 'lasting-without-rollback',
  'output-without-rollback': 'lasting-without-rollback',
  'first-install-collision': 'database-is-ahead',
  'release-command-in-outage': 'migration-lock',
  'test-beside': 'test-by-rollback',
  'observe-workers': 'observe-in-doubt',
  'observe-after-success': 'observe-in-doubt',
  'observe-before-final-failure': 'observe-in-doubt',
  'traffic-while-excused': 'traffic-in-outage traffic-after-boot',
  'traffic-in-outage': 'traffic-after-boot',
  'outage-fix-exit': 'exit-during-pause crash-loop-in-trial host-fault-at-last-start',
  'start-after-planned-exit': 'starts-used-up',
  'start-after-boot': 'starts-used-up',
  'start-of-outage-fix': 'starts-used-up',
  'both-measure-worse': 'symptom-ended old-worker-running resource-use guess-in-hotfix guess',
  'accepted-after-rollback': `variables-refused attempt-after-boot regression-returned only-new-fails
    second-attempt machine-down-with-both standstill-ended-late standstill-outlasted-rollout
    standstill-on-both empty-queue old-bug incident-before-release migration-or-outage both-fail
    readings-changed change-before-release change-after-widening outage-at-every-attempt
    verify-never-passed never-attributed attempt-after-outage cut-off-returned
    variables-failed-twice variables-not-retried cut-off-on-both readings-worse-on-most
    outage-may-have-returned
    usual-errors`,
  'variables-refused': `attempt-after-boot regression-returned only-new-fails second-attempt
    variables-failed-twice`,
  'only-new-fails': 'second-attempt',
  'machine-down-with-both': `migration-or-outage both-fail readings-changed change-before-release
    outage-at-every-attempt never-attributed attempt-after-outage`,
  'standstill-ended-late': `migration-or-outage outage-at-every-attempt never-attributed
    attempt-after-outage`,
  'standstill-outlasted-rollout': `migration-or-outage readings-changed change-before-release
    never-attributed attempt-after-outage`,
  'standstill-on-both': `migration-or-outage readings-changed change-before-release
    never-attributed attempt-after-outage`,
  'new-routes-returned': `gross-without-rollback lasting-without-rollback regression
    errors-in-hotfix`,
  'errors-in-hotfix': `regression`,
  'usual-errors': `incident-before-release migration-or-outage both-fail readings-changed
    change-before-release change-after-widening attempt-after-outage`,
  'no-block-of-hotfix': `only-blocks both-measure-worse symptom-ended finding-in-rollback
    old-version-no-better lasting-without-rollback regression`,
  'only-blocks': `both-measure-worse symptom-ended finding-in-rollback
    old-version-no-better lasting-without-rollback regression`,
  'old-version-works-elsewhere': 'tester',
  'outage-elsewhere': 'tester',
  'awaits-tester': 'tester',
  'chooses-tester': 'tester',
  'second-attempt-failed-elsewhere': 'awaits-second-attempt',
  'outage-may-have-returned': 'regression-returned',
  'cut-off-returned': 'regression-returned',
  'regression-returned': 'variables-failed-twice',
  'second-attempt': 'variables-failed-twice',
  'variables-failed-twice': `variables-not-retried migration-or-outage both-fail readings-changed
    change-before-release outage-at-every-attempt never-attributed attempt-after-outage`,
  'variables-not-retried': `migration-or-outage readings-changed change-before-release
    never-attributed attempt-after-outage`,
  'cut-off-on-both': `migration-or-outage both-fail readings-changed change-before-release
    outage-at-every-attempt never-attributed attempt-after-outage`,
  'cut-off-again': `cut-off-with-mirror cut-off-member cut-off-but-serving
    cut-off-without-rollback cut-off-in-rollback cut-off`,
  'cut-off-with-mirror': `cut-off-but-serving cut-off-without-rollback
    cut-off-in-rollback cut-off`,
  'cut-off-member': 'cut-off-without-rollback cut-off-in-rollback cut-off',
  'cut-off-but-serving': 'cut-off-without-rollback cut-off-in-rollback cut-off',
  'cut-off-without-rollback': 'cut-off-in-rollback cut-off',
  'cut-off-in-rollback': 'cut-off'
}

test('two rows overlap only where that is permitted', (t) => {
  const found = tables.flatMap(overlapsOf)
  const listed = Object.entries(permitted).flatMap(([name, later]) =>
    later.split(/\s+/).map((other) => `${name} before ${other}`)
  )
  t.alike(
    found.filter((pair) => !listed.includes(pair)),
    [],
    'new overlaps'
  )
  t.alike(
    listed.filter((pair) => !found.includes(pair)),
    [],
    'overlaps that no longer exist'
  )
})

test('a planted row that overlaps another is found', (t) => {
  const planted = { name: 'planted', when: { wasShutDown: true }, explanation: '' }
  t.alike(overlapsOf([planted, ...memberDownRows]), ['planted before member-shut-down'])
})

test('no row hides a later one, and each table ends with a row that always matches', (t) => {
  t.alike(
    tables.flatMap((rows) => pairs(rows, covers)),
    []
  )
  for (const rows of tables) t.alike(rows.at(-1)?.when, {})
})

test('each row has its own name, and a sentence that explains it', (t) => {
  const rows = tables.flat()
  t.is(new Set(rows.map(({ name }) => name)).size, rows.length)
  t.alike(
    rows.filter(({ explanation }) => !/^[A-Z][^.]+\.$/.test(explanation)),
    []
  )
})
