/** Tests scenario coverage and its summary line. */
import test from 'brittle'
import { listedScenarios, namedTests, ranges, scenarioLine } from '../support/scenarios.ts'

test('every scenario has a row, and a test with its number in the title', (t) => {
  t.is(ranges(listedScenarios()), 'S1-S115')
  const covered = new Set(namedTests().flatMap(({ scenarios }) => scenarios))
  t.is(ranges([...covered]), 'S1-S115')
})

test('a scenario is verified only if one of its tests passed and none failed', (t) => {
  const line = scenarioLine(
    [1, 2, 3, 4, 5, 6],
    [
      { name: 'S1 S2 S9 a', status: 'passed' },
      { name: 'S2 b', status: 'failed' },
      { name: 'S1 S3 c', status: 'skipped' }
    ]
  )
  t.is(line, 'scenarios: 1 of 6 verified; failed: S2; skipped: S3; not run: S4-S6')
})

test('consecutive numbers are printed as ranges', (t) => {
  t.is(ranges([1, 2, 3, 7, 9, 10]), 'S1-S3 S7 S9-S10')
  t.is(ranges([]), '')
})
