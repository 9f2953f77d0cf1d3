/** When the runs of a scheduled job block a rollout. */
import test from 'brittle'
import { HOUR, MINUTE } from '../../../../../lib/core/base/units.ts'
import { AnalysedNode, newRelease, route } from '../../../../support/core/analysis.ts'

const routes = { 'GET /': route(100) }

/** Whether the node blocks after each run. `x` is a run that fails, and `.` one that succeeds. */
function blocks(
  runs: string,
  { works = true, release = newRelease, gapMs = 2 * MINUTE, context = {} } = {}
): string {
  const node = new AnalysedNode({ isPaced: true }).serve({ routes }, 10 * MINUTE)
  node.workingJobs = works ? ['bill'] : []
  node.context = context
  node.upgrade()
  return runs.replaceAll(/./g, (result, index: number) => {
    const jobRuns = [{ name: 'bill', release, dueMs: index + 1, hasFailed: result === 'x' }]
    while (node.nowMs < (index + 1) * gapMs) node.serve({ routes, jobRuns }, MINUTE)
    return node.view.hold === null ? '.' : 'B'
  })
}

test('a job blocks exactly while its last two runs have failed', (t) => {
  for (let bits = 0; bits < 32; bits++) {
    const runs = bits.toString(2).padStart(5, '0').replaceAll('0', '.').replaceAll('1', 'x')
    t.is(blocks(runs), runs.replaceAll(/(?<=x)x/g, 'B').replaceAll('x', '.'), runs)
  }
  t.is(blocks('xx', { gapMs: 2 * HOUR }), '.B', 'also after the watch, while the rollout is open')
})

test('a job that failed before, a run of the old version and an urgent release block nothing', (t) => {
  t.is(blocks('xxx', { works: false }), '...')
  t.is(blocks('xxx', { release: 'old' }), '...')
  for (const context of [{ isHotfix: true }, { isRollback: true }, { isWidened: true }])
    t.is(blocks('xxx', { context }), '...', JSON.stringify(context))
})

test('no result waits for a run', (t) => {
  const node = new AnalysedNode({ isPaced: true }).serve({ routes }, 10 * MINUTE)
  node.workingJobs = ['bill']
  t.is(node.upgrade().serve({ routes }).view.state, 'passed')
  t.is(node.nowMs, 2 * MINUTE)
})
