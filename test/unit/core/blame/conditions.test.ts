/**
 * No condition of a row can be deleted unnoticed. Either it keeps the row apart from another, which
 * `overlaps.test.ts` checks, or a near miss below says which row answers when only that fact differs.
 */
import test from 'brittle'
import { findRow } from '../../../../lib/core/blame/blame.ts'
import { overlapsOf, tables, type Row } from '../../../support/core/blame-tables.ts'

type Facts = Row['when']

/** The facts that a row does not name. Any other is false. */
const ordinary: Facts = {
  signal: 'crash-loop',
  process: 'web',
  stage: 'rolling-out',
  symptom: 'present',
  course: 'present',
  hasWorked: 'nowhere',
  group: 'none',
  member: 'no',
  canRollBack: true,
  oldVersion: 'untested',
  end: 'exit',
  lastError: 'own'
}

const killed = [{ end: 'killed' }, 'release-command-failed'] as const
const usedUp = [{ hasRetriesLeft: false }, 'release-command-failed'] as const

/** For each row: a change of its facts, and the row that then answers. */
const nearMisses: Readonly<Record<string, readonly (readonly [Facts, string])[]>> = {
  'no-test-after-boot': [[{ followsBoot: false }, 'brief-crashes-without-rollback']],
  'first-install-failed': [[{ isFirstInstall: false }, 'brief-crashes-without-rollback']],
  'no-way-to-test': [
    [{ symptom: 'returned' }, 'fails-without-rollback'],
    [{ hasWorked: 'nowhere' }, 'brief-crashes-without-rollback']
  ],
  'brief-crashes-without-rollback': [
    [{ signal: 'probe' }, 'fails-without-rollback'],
    [{ symptom: 'lasting' }, 'fails-without-rollback'],
    [{ group: 'healthy' }, 'fails-without-rollback']
  ],
  'conversion-awaits-group': [[{ signal: 'exit' }, 'conversion-again']],
  'conversion-without-rollback': [[{ canRollBack: true }, 'conversion-failed']],
  'host-fault': [
    [{ stage: 'rolling-out' }, 'process-failed'],
    [{ hasHostFault: false }, 'process-failed']
  ],
  'connection-error': [
    [{ sharesCrash: true }, 'process-failed'],
    [{ stage: 'rolling-out' }, 'process-failed'],
    [{ loggedConnectionError: false }, 'process-failed']
  ],
  'node-start': [
    [{ stage: 'rolling-out' }, 'process-failed'],
    [{ followsNodeStart: false }, 'process-failed']
  ],
  'outage-fix': [[{ isOutageFix: false }, 'process-failed']],
  'group-down-at-first-install': [[{ signal: 'exit' }, 'process-failed']],
  'unready-member': [[{ needsTurn: false }, 'process-failed']],
  'worker-connection-error': [
    [{ process: 'web' }, 'process-failed'],
    [{ stage: 'trial' }, 'process-failed'],
    [{ hasWorked: 'elsewhere' }, 'brief-worker-crashes']
  ],
  'brief-worker-crashes': [
    [{ process: 'web' }, 'process-failed'],
    [{ stage: 'trial' }, 'process-failed'],
    [{ hasWorked: 'nowhere' }, 'process-failed'],
    [{ isFirstInstall: true }, 'process-failed'],
    [{ symptom: 'lasting' }, 'process-failed']
  ],
  'serving-member': [[{ needsTurn: false }, 'process-failed']],
  'recent-crash-loop': [
    ...[
      { signal: 'probe' },
      { isRecent: false },
      { group: 'healthy' },
      { hasHostFault: true },
      { canRollBack: false }
    ].map((change): [Facts, string] => [{ ...change, isServing: true }, 'still-serving']),
    [{ isInTrial: true }, 'process-failed']
  ],
  'still-serving': [[{ isServing: false }, 'process-failed']],

  accepted: [[{ signal: 'error-lines', isWaived: false }, 'regression']],
  'lost-with-rollback': [[{ isRollback: false }, 'guess']],
  'old-version-no-better': [[{ signal: 'requests', isOldVersionNoBetter: false }, 'regression']],
  'follower-readings': [[{ isUnconfirmedOnFollower: false }, 'regression']],
  'old-worker-running': [[{ hasOldWorker: false }, 'regression']],
  'finding-in-rollback': [[{ signal: 'requests', isRollback: false }, 'regression']],
  'guess-in-hotfix': [[{ symptom: 'lasting', isHotfix: false }, 'regression']],
  'new-paths-returned': [[{ isGross: true }, 'regression']],
  'new-routes-returned': [[{ hasReturnedOnNewRoutes: false }, 'regression']],
  'errors-in-hotfix': [
    [{ isHotfix: false }, 'regression'],
    [{ mayBeUsual: false }, 'regression']
  ],
  'usual-errors': [
    [{ hasUsualErrors: false }, 'both-fail'],
    [{ course: 'ended' }, 'attempt-after-outage']
  ],
  'no-block-of-hotfix': [[{ isHotfix: false }, 'only-blocks']],
  'old-version-works-elsewhere': [[{ isOpenNetwork: true }, 'tester']],
  'outage-elsewhere': [
    [{ isOpenNetwork: true }, 'tester'],
    [{ wants: 'attempt' }, 'own-second-attempt']
  ],
  'awaits-tester': [[{ isOverdue: true }, 'tester']],
  'chooses-tester': [[{ hasAnnounced: true }, 'tester']],
  'second-attempt-failed-elsewhere': [[{ isOpenNetwork: true }, 'awaits-second-attempt']],
  'awaits-second-attempt': [[{ others: 'retrying', isOverdue: true }, 'own-second-attempt']],
  'chooses-second-attempt': [[{ hasAnnounced: true }, 'own-second-attempt']],
  'standstill-since-upgrades': [
    [{ isLasting: false }, 'standstill-unexplained'],
    [{ oldVersion: 'stands-still' }, 'standstill-unexplained']
  ],
  'rise-awaited': [{ began: 'before-upgrades' }, { rollout: 'widened' }, { isExempt: true }].map(
    (change) => [change, 'rise-not-awaited']
  ),

  'accepted-after-rollback': [[{ isWaived: false }, 'old-version-under-test']],
  'variables-refused': [[{ signal: 'process' }, 'second-attempt']],
  'variables-failed-twice': [[{ isFirstAttempt: true }, 'old-version-under-test']],
  'attempt-after-boot': [[{ followsBoot: false }, 'second-attempt']],
  'only-new-fails': [
    [{ hasWorkedNowhere: false }, 'second-attempt'],
    [{ isFirstAttempt: false }, 'second-attempt']
  ],
  'outage-may-have-returned': [
    [{ resemblesOutage: false }, 'regression-returned'],
    [{ isLastAttempt: true }, 'regression-returned']
  ],
  'cut-off-returned': [[{ signal: 'process' }, 'regression-returned']],
  'cut-off-again': [[{ wasCutOffOnBoth: false }, 'peers-lost']],
  'cut-off-with-mirror': [[{ hasMirror: false }, 'peers-lost']],
  'cut-off-member': [[{ member: 'canary' }, 'peers-lost']],
  'cut-off-but-serving': [[{ isServing: false }, 'peers-lost']],
  'cut-off-without-rollback': [[{ canRollBack: true }, 'peers-lost']],
  'cut-off-in-rollback': [[{ isRollback: false }, 'peers-lost']],
  'cut-off': [[{ isLasting: false }, 'peers-lost']],
  'machine-down-with-both': [[{ signal: 'process' }, 'both-fail']],
  'migration-or-outage': [
    [{ mayHaveBrokenOld: false }, 'both-fail'],
    [{ hasHadTurn: false }, 'both-fail']
  ],
  'incident-before-release': [
    [{ predatesRelease: false }, 'both-fail'],
    [{ isFirstAttempt: false }, 'both-fail']
  ],
  'readings-worse-on-most': [[{ areMostWorse: false }, 'attempt-after-outage']],
  'reading-stays-worse': [
    [{ isLasting: false }, 'reading-suspends-pass'],
    [{ isUntestable: true }, 'reading-suspends-pass']
  ],
  'readings-changed': [[{ signal: 'metric', isDeclared: false }, 'attempt-after-outage']],
  'change-before-release': [[{ predatesRelease: false }, 'attempt-after-outage']],
  'change-after-widening': [
    [{ signal: 'verify' }, 'attempt-after-outage'],
    [{ isWidened: false }, 'attempt-after-outage']
  ],
  'outage-at-every-attempt': [
    [{ isLastAttempt: false }, 'attempt-after-outage'],
    [{ hasWorkedNowhere: false }, 'never-attributed']
  ],
  'verify-never-passed': [[{ course: 'lasting', isLastAttempt: false }, 'attempt-after-outage']],

  'first-install-collision': [[{ end: 'stopped' }, 'release-command-failed'], usedUp],
  'database-is-ahead': [[{ mayBeBehind: false }, 'release-command-failed']],
  'release-command-in-outage': [killed],
  'migration-lock': [killed],
  'command-awaits-recovery': [killed, [{ oldVersion: 'works' }, 'release-command-failed']],
  'command-in-long-outage': [
    killed,
    [{ lastError: 'own' }, 'release-command-failed'],
    [{ oldVersion: 'works' }, 'release-command-failed']
  ],
  'command-awaits-probe': [killed, usedUp, [{ sinceRun: 'short' }, 'release-command-failed']],
  'old-failed-since-command': [killed, usedUp, [{ sinceRun: 'long' }, 'release-command-failed']],
  'old-failed-before-command': [killed, usedUp],
  'old-fails-throughout': [killed, usedUp],
  'old-recovered-after-command': [killed, usedUp],

  'old-connection-error': [
    [{ mayWaitForService: false }, 'old-cannot-start'],
    [{ loggedConnectionError: false }, 'old-cannot-start'],
    [{ wasServing: true }, 'old-cannot-start']
  ],
  'late-after-completion': [
    [{ isCompleted: false }, 'late-failure-counts'],
    [{ canRollBack: false }, 'late-failure-counts']
  ],
  'restart-after-crashes': [[{ isCrashLoop: false }, 'new-trial-after-hang']],
  'repeat-test': [[{ canOverlap: false }, 'test-only-once']],
  'test-beside': [[{ canOverlap: false }, 'test-by-rollback']],
  'member-shut-down': [
    [{ wasShutDown: false }, 'member-harmed'],
    [{ wasHarmed: true }, 'member-harmed']
  ],
  'probe-needs-group': [[{ group: 'healthy' }, 'probe-counts']],
  'observe-before-final-failure': [
    [{ wouldBeBlamed: true, hasServed: false }, 'probe-is-enough'],
    [{ wouldBeBlamed: true, hasFailedBefore: false }, 'probe-is-enough']
  ],
  'answers-until-replaced': [
    [{ overlaps: false }, 'cannot-serve'],
    [{ isRejected: true }, 'cannot-serve'],
    [{ isKilled: true }, 'cannot-serve']
  ],
  'outage-fix-stays': [[{ isOutageFix: false }, 'rollback-allowed']],
  'traffic-while-excused': [
    [{ isCompleted: false }, 'traffic-counts'],
    [{ isExcused: false }, 'traffic-counts']
  ],
  'traffic-in-outage': [[{ sharesOutage: false }, 'traffic-counts']],
  'traffic-after-boot': [
    [{ isCompleted: false }, 'traffic-counts'],
    [{ followsBoot: false }, 'traffic-counts']
  ],
  'outage-fix-exit': [[{ isOutageFix: false }, 'single-exit']],
  'host-fault-at-last-start': [
    [{ hasHostFault: false }, 'single-exit'],
    [{ hasUsedStarts: false }, 'single-exit']
  ],
  'named-destination': [[{ isNamed: false }, 'unexpected-destination']],
  'start-of-outage-fix': [[{ isOutageFix: false }, 'counted-start']],
  'starts-used-up': [[{ hasUsedStarts: false }, 'counted-start']],
  'broken-before-variables': [[{ wasBroken: false }, 'variables-failed']]
}

/** The near misses of a row for which `rows` give another answer than the listed one. */
function wrongAnswers(rows: readonly Row[], { name, when }: Row): readonly string[] {
  const unnamed = rows.flatMap((row) => Object.keys(row.when)).map((fact) => [fact, false])
  const named = Object.entries(when).map(([fact, values]) => [fact, [values].flat()[0]])
  const facts = { ...Object.fromEntries(unnamed), ...ordinary, ...Object.fromEntries(named) }
  return (nearMisses[name] ?? []).flatMap(([change, expected]) => {
    const answer = findRow<Facts, Row>(rows, { ...facts, ...change }).name
    return answer === expected ? [] : [`${name} with ${JSON.stringify(change)}: ${answer}`]
  })
}

test('each near miss gets its answer', (t) => {
  t.alike(
    tables.flatMap((rows) => rows.flatMap((row) => wrongAnswers(rows, row))),
    []
  )
  const names = new Set(tables.flat().map(({ name }) => name))
  t.alike(
    Object.keys(nearMisses).filter((name) => !names.has(name)),
    []
  )
})

function unpinnedFacts(rows: readonly Row[], row: Row): readonly string[] {
  const overlaps = overlapsOf(rows).length
  return Object.keys(row.when).filter((fact) => {
    const when = Object.fromEntries(Object.entries(row.when).filter(([other]) => other !== fact))
    const planted = rows.with(rows.indexOf(row), { ...row, when })
    return wrongAnswers(planted, row).length === 0 && overlapsOf(planted).length === overlaps
  })
}

test('deleting any condition changes the answer to a near miss, or adds an overlap', (t) => {
  const unpinned = tables.flatMap((rows) =>
    rows.flatMap((row) => unpinnedFacts(rows, row).map((fact) => `${row.name}: ${fact}`))
  )
  t.alike(unpinned, [])
})
