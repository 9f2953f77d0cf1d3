/**
 * Where two rows of the table of blame can match the same facts, their order decides. Each such pair
 * is listed here, so that a new row cannot hide another one unnoticed.
 */
import test from 'brittle'
import { analysisRows } from '../../../../lib/core/blame/analysis-rows.ts'
import * as otherRows from '../../../../lib/core/blame/other-rows.ts'
import { processRows } from '../../../../lib/core/blame/process-rows.ts'
import { releaseCommandRows } from '../../../../lib/core/blame/release-command-rows.ts'
import { standstillRows, standstillTestRows } from '../../../../lib/core/blame/standstill-rows.ts'

interface Row {
  readonly name: string
  readonly when: Readonly<Record<string, unknown>>
  readonly explanation: string
}

const tables: readonly (readonly Row[])[] = [
  processRows,
  analysisRows,
  standstillRows,
  standstillTestRows,
  releaseCommandRows,
  ...Object.values(otherRows)
]

/** Each row, and the later rows over which it takes precedence. A table's last row is left out. */
const permitted: Readonly<Record<string, string>> = {
  'old-may-be-migrated': 'both-keep-failing start-after-outage',
  'release-command-in-outage': 'migration-lock',
  'both-fail': 'both-keep-failing',
  'outage-at-every-attempt': 'both-keep-failing start-after-outage',
  'both-keep-failing': 'start-after-outage',
  'second-start': 'second-start-after-outage only-new-fails',
  'second-start-after-outage': 'only-new-fails',
  'no-way-to-test': 'brief-crashes-without-rollback only-new-fails',
  'brief-crashes-without-rollback': 'only-new-fails',
  'conversion-connection-error': 'conversion-again conversion-keeps-failing conversion-failed',
  'conversion-group-down': 'conversion-again conversion-keeps-failing conversion-failed',
  'conversion-awaits-group': 'conversion-again conversion-keeps-failing conversion-failed',
  'conversion-again': 'conversion-failed',
  'conversion-keeps-failing': 'conversion-failed',
  'host-fault': `connection-error node-start outage-fix group-may-be-down group-is-down
    worker-connection-error brief-worker-crashes still-serving`,
  'connection-error': `node-start outage-fix group-may-be-down group-is-down
    worker-connection-error brief-worker-crashes still-serving`,
  'node-start': `outage-fix group-may-be-down group-is-down worker-connection-error
    brief-worker-crashes still-serving`,
  'outage-fix': `group-may-be-down group-is-down group-down-at-first-install
    worker-connection-error brief-worker-crashes recent-crash-loop still-serving`,
  'group-may-be-down': 'worker-connection-error still-serving',
  'group-is-down': 'worker-connection-error still-serving',
  'group-down-at-first-install': 'worker-connection-error',
  'worker-connection-error': 'brief-worker-crashes still-serving',
  'brief-worker-crashes': 'recent-crash-loop still-serving',
  'recent-crash-loop': 'still-serving',
  accepted: `change-before-release change-after-widening
    lost-with-rollback migration-or-outage finding-in-rollback
    variables-regressed variables-stopped-jobs
    regression-returned second-attempt empty-queue both-measure-worse verify-never-passed
    never-attributed attempt-after-outage symptom-ended follower-readings old-worker-running
    resource-use guess-in-hotfix guess output-without-rollback lasting-without-rollback regression`,
  'lost-with-rollback': `change-before-release change-after-widening
    variables-regressed migration-or-outage finding-in-rollback
    variables-stopped-jobs regression-returned second-attempt empty-queue
    both-measure-worse never-attributed attempt-after-outage symptom-ended old-worker-running
    guess-in-hotfix guess output-without-rollback lasting-without-rollback regression`,
  'variables-regressed': `change-before-release change-after-widening
    finding-in-rollback second-attempt verify-never-passed never-attributed
    attempt-after-outage old-worker-running guess-in-hotfix output-without-rollback
    lasting-without-rollback regression`,
  'variables-stopped-jobs': `regression-returned second-attempt symptom-ended old-worker-running
    guess-in-hotfix guess`,
  'regression-returned': 'second-attempt old-worker-running resource-use guess-in-hotfix',
  'second-attempt': 'symptom-ended old-worker-running resource-use guess-in-hotfix guess',
  'empty-queue': `change-before-release change-after-widening
    migration-or-outage both-measure-worse never-attributed attempt-after-outage symptom-ended
    old-worker-running guess-in-hotfix guess`,
  'migration-or-outage': `both-measure-worse never-attributed attempt-after-outage
    old-worker-running resource-use guess-in-hotfix guess`,
  'both-measure-worse': `verify-never-passed never-attributed attempt-after-outage
    old-worker-running resource-use guess-in-hotfix guess`,
  'change-before-release': 'attempt-after-outage old-worker-running resource-use guess-in-hotfix',
  'change-after-widening': 'attempt-after-outage old-worker-running resource-use guess-in-hotfix',
  'verify-never-passed': 'never-attributed attempt-after-outage symptom-ended',
  'never-attributed': `attempt-after-outage symptom-ended old-worker-running resource-use
    guess-in-hotfix guess`,
  'attempt-after-outage': 'symptom-ended old-worker-running resource-use guess-in-hotfix guess',
  'symptom-ended': `finding-in-rollback
    old-worker-running resource-use guess-in-hotfix output-without-rollback
    regression`,
  'follower-readings': 'finding-in-rollback regression',
  'old-worker-running': `finding-in-rollback
    guess-in-hotfix guess output-without-rollback lasting-without-rollback
    regression`,
  'finding-in-rollback': `resource-use guess-in-hotfix guess output-without-rollback
    lasting-without-rollback regression`,
  'resource-use': `guess-in-hotfix guess output-without-rollback lasting-without-rollback
    regression`,
  'guess-in-hotfix': 'guess output-without-rollback lasting-without-rollback regression',
  guess: 'output-without-rollback regression',
  'output-without-rollback': 'lasting-without-rollback',
  'test-beside': 'test-by-rollback',
  'first-install-collision': 'database-is-ahead',
  'traffic-while-excused': 'traffic-in-outage traffic-after-boot',
  'traffic-in-outage': 'traffic-after-boot',
  'outage-fix-exit': 'exit-during-pause crash-loop-in-trial host-fault-at-last-start',
  'start-after-planned-exit': 'starts-used-up',
  'start-of-outage-fix': 'starts-used-up'
}

const valuesOf = ({ when }: Row, fact: string): readonly unknown[] => [when[fact]].flat()

function overlap(a: Row, b: Row): boolean {
  return Object.keys(a.when).every(
    (fact) => !(fact in b.when) || valuesOf(a, fact).some((one) => valuesOf(b, fact).includes(one))
  )
}

/** Whether `a` matches whenever `b` does. */
function covers(a: Row, b: Row): boolean {
  return Object.keys(a.when).every(
    (fact) => fact in b.when && valuesOf(b, fact).every((one) => valuesOf(a, fact).includes(one))
  )
}

function pairs(rows: readonly Row[], relation: (a: Row, b: Row) => boolean): readonly string[] {
  return rows.flatMap((a, i) =>
    rows
      .slice(i + 1)
      .filter((b) => relation(a, b))
      .map((b) => `${a.name} before ${b.name}`)
  )
}

const overlapsOf = (rows: readonly Row[]): readonly string[] => pairs(rows.slice(0, -1), overlap)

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
  t.alike(overlapsOf([planted, ...otherRows.memberDownRows]), ['planted before member-shut-down'])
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
