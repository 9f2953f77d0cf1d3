import test from 'brittle'
import { MINUTE, SECOND } from '../../../../../lib/core/base/units.ts'
import { AnalysedNode, route, type Behaviour } from '../../../../support/core/analysis.ts'
import { activityAt, queues, type QueueProfile } from '../../../../support/core/queues.ts'

const { sidekiq, bullmq } = queues
const app = (workers: NonNullable<Behaviour['workers']>): Behaviour => ({
  routes: { 'GET /': route(100) },
  usage: {},
  workers
})
const jobs = (rate: number, queue: QueueProfile = sidekiq, instances = 1): Behaviour =>
  app((ms) => ({ mailer: activityAt(queue, rate, ms, instances) }))

/** The old version shows each behaviour for four minutes. */
function upgraded(...old: Behaviour[]): AnalysedNode {
  const node = new AnalysedNode({ isPaced: true })
  for (const behaviour of old) node.serve(behaviour, 4 * MINUTE)
  return node.upgrade()
}

const question = 'process mailer fell idle, from 240 to 0 lines a minute'
const isAsking = ({ view }: AnalysedNode): boolean => view.hold?.includes('fell idle') === true

test('an idle worker blocks the rollout, and fails the release if nobody answers', (t) => {
  const node = upgraded(jobs(2)).serve(jobs(0))
  t.alike([node.view.state, node.view.hold, node.nowMs], ['passed', question, 2 * MINUTE])
  t.alike([node.serve(jobs(0)).view.state, node.nowMs], ['regressed', 17 * MINUTE])
  t.is(node.rollBack().serve(jobs(2)).view.state, 'retrying')
  const { state, finding, findingKind } = node
    .upgrade()
    .serve(jobs(0))
    .rollBack()
    .serve(jobs(2)).view
  t.alike([state, finding], ['failed', `regression in worker activity (${question})`])
  t.is(findingKind, 'output', 'widen accepts it')
})

test('polls, heartbeats, a slow start and a busy neighbour do not hide an idle worker', (t) => {
  const logsPolls = { idle: { ...sidekiq.idle, lines: 2.2 }, job: { ...sidekiq.job, lines: 4 } }
  const onTimer = { ...sidekiq, job: { ...sidekiq.job, cpuMs: 15, waits: 0 } }
  for (const [name, queue] of Object.entries({ ...queues, logsPolls, onTimer }))
    t.ok(isAsking(upgraded(jobs(2, queue)).serve(jobs(0, queue))), name)
  t.ok(
    isAsking(
      upgraded(jobs(2))
        .serve(jobs(99), 50 * SECOND)
        .serve(jobs(0))
    )
  )
  t.ok(isAsking(upgraded(jobs(0), jobs(2)).serve(jobs(0))), 'the jobs began recently')
  const pair = (rate: number) =>
    app((ms) => ({ mailer: activityAt(sidekiq, rate, ms), video: activityAt(sidekiq, 50, ms) }))
  t.ok(isAsking(upgraded(pair(2)).serve(pair(0))))
})

test('with an empty queue the release goes on at once, even if the old version starts slowly', (t) => {
  const node = upgraded(jobs(2))
    .serve(jobs(0))
    .serve(jobs(0))
    .rollBack()
    .serve(jobs(99), 20 * SECOND)
    .serve(jobs(0))
  t.alike([node.view.state, node.nowMs], ['retrying', MINUTE])
  t.is(node.upgrade().serve(jobs(0)).view.state, 'passed')
})

test('good releases that resemble an idle worker pass as early as any other', (t) => {
  const failing = app((ms) => ({ mailer: { ...activityAt(sidekiq, 2, ms), errors: ms / 500 } }))
  const moved = app((ms) => ({
    mailer: activityAt(sidekiq, 0, ms),
    other: activityAt(sidekiq, 2, ms)
  }))
  const releases: Readonly<Record<string, readonly Behaviour[]>> = {
    'the queue had pauses': [jobs(2), jobs(0), jobs(2), jobs(0)],
    'it emptied before the upgrade': [jobs(2), jobs(0), jobs(0)],
    'a third of the jobs': [jobs(6), jobs(2)],
    'fewer idle instances': [jobs(0, sidekiq, 16), jobs(0)],
    'more instances': [jobs(2, bullmq), jobs(2, bullmq, 16)],
    'cheaper jobs': [
      jobs(2),
      jobs(2, { ...sidekiq, job: { ...sidekiq.job, cpuMs: 0.3, waits: 0 } })
    ],
    'no debug output': [
      jobs(2, { ...sidekiq, job: { ...sidekiq.job, cpuMs: 50, lines: 200 } }),
      jobs(2)
    ],
    'the fix of a loop of errors': [failing, jobs(0)],
    'another process takes the jobs': [jobs(2), moved],
    'the worker is removed': [jobs(2), app(() => ({}))]
  }
  for (const [name, steps] of Object.entries(releases)) {
    const node = upgraded(...steps.slice(0, -1)).serve(steps.at(-1)!)
    t.alike([node.view.state, node.nowMs], ['passed', 2 * MINUTE], name)
    t.is(node.view.hold, null, name)
  }
  t.is(
    upgraded(jobs(2))
      .serve(jobs(2))
      .serve(jobs(0), 20 * MINUTE).view.hold,
    null,
    'it empties later'
  )
})

test('the question ends when the jobs come back, or when the signers accept', (t) => {
  for (const end of ['jobs', 'accept'] as const) {
    const node = upgraded(jobs(2))
      .serve(jobs(0))
      .serve(jobs(0), 10 * MINUTE)
    if (end === 'accept') node.context = { accepted: ['idle'] }
    const next = jobs(end === 'jobs' ? 2 : 0)
    const { state, hold, attempt } = node.serve(next).serve(next).view
    t.alike([state, hold, attempt], ['passed', null, 1], end)
  }
})

test('a hotfix, and a node that cannot roll back, go on asking', (t) => {
  for (const context of [{ isHotfix: true }, { canRollBack: false }]) {
    const node = Object.assign(upgraded(jobs(2)), { context })
    const { state, hold } = node.serve(jobs(0)).serve(jobs(0)).view
    t.alike([state, hold], ['passed', question])
  }
})

test("a worker that waits for the old worker's lock is judged once that worker has ended", (t) => {
  const failing = { ...jobs(2), usage: { errorLines: 20, processErrorLines: 20 } }
  const waits = {
    'is idle': jobs(0),
    'prints errors': { ...jobs(0), usage: failing.usage },
    'has not started': app(() => ({}))
  }
  for (const [name, behaviour] of Object.entries(waits)) {
    const begin = () => upgraded(jobs(2)).serve({ ...behaviour, hasOldWorkers: true }, 10 * MINUTE)
    t.alike([begin().nowMs, begin().isCheckingWorkers], [10 * MINUTE, true], name)
    const after = [jobs(2), jobs(0), failing].map((next) => {
      const node = begin().serve(next)
      // The node can block the rollout before the rollback.
      return (node.view.hold === null ? node : node.serve(next)).view.state
    })
    t.alike(after, ['passed', 'regressed', 'regressed'], name)
  }
  const beside = upgraded(jobs(2)).serve({ ...jobs(2), hasOldWorkers: true })
  t.alike([beside.view.state, beside.nowMs], ['passed', 2 * MINUTE], 'a busy worker does not wait')
})

test('the first window tells whether a success must wait for the workers', (t) => {
  const failing = { ...jobs(2), usage: { errorLines: 20, processErrorLines: 20 } }
  const doubts = (next: Behaviour) => upgraded(jobs(2)).serve(next, 10 * SECOND).isCheckingWorkers
  t.alike([jobs(2), jobs(0), failing].map(doubts), [false, true, true])
  t.alike([upgraded(jobs(2)).isCheckingWorkers, upgraded(jobs(0)).isCheckingWorkers], [true, false])
})
