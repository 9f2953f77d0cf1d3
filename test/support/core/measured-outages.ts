/** A good release and one outage, which the canary analysis sees in requests, output or activity. */
import { MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { asksAboutRegression, hasPassed } from '../../../lib/core/rollout/analysis/analysis.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'
import { AnalysedNode, route, type Behaviour } from './analysis.ts'
import { activityAt, queues } from './queues.ts'

/** What an app does while `n` of its 100 requests or jobs in ten seconds meet the outage. */
type Symptom = (n: number) => Behaviour

const requests = (...counts: Parameters<typeof route>): Behaviour => ({
  routes: { 'GET /': route(...counts) }
})
const idle: Symptom = (n) => ({
  workers: (ms) => ({ worker: activityAt(queues.sidekiq, (100 - n) / 10, ms) })
})
const healthy: Behaviour = { ...requests(100), ...idle(0), usage: { openStreams: 20 } }

/** Within a group, the old version may show another symptom than the new version. */
const symptomGroups: readonly Readonly<Record<string, Symptom>>[] = [
  {
    '5xx': (n) => requests(100 - n, 40, { failures: n }),
    hangs: (n) => requests(100 - n, 40, { unanswered: n }),
    'some 5xx, with stack traces': (n) => ({
      ...requests(100 - (n >> 2), 40, { failures: n >> 2 }),
      usage: { errorLines: n >> 2, stackTraces: n >> 2 }
    })
  },
  { latency: (n) => requests(100, 40 + 4 * n) },
  { 'exceptions under status 200': (n) => ({ usage: { errorLines: n, stackTraces: n } }) },
  { 'dropped connections': (n) => ({ usage: { droppedStreams: n } }) },
  {
    'ERROR lines': (n) => ({ ...idle(n), usage: { errorLines: n, processErrorLines: n } }),
    warnings: (n) => ({
      ...idle(n),
      usage: { errorLines: n, processErrorLines: n, wordLines: n, processWordLines: n }
    }),
    silence: idle
  }
]

const [shortestMs, longestMs] = [5 * SECOND, 30 * MINUTE]

/** The broken rule, if any: in the end the node serves the release, and nothing blocks the rollout. */
export function playMeasuredOutage(seed: number): string | null {
  const random = new SeededRandom(seed)
  const pick = <T>(values: readonly T[]): T => values[Math.floor(random.next() * values.length)]!
  const group = pick(symptomGroups.flatMap((one) => Object.keys(one).map(() => one)))
  const [old, next] = [pick(Object.keys(group)), pick(Object.keys(group))]
  const fromMs = Math.round(pick([3, 3, 15, 75]) * MINUTE * random.next())
  const forMs = Math.round(shortestMs * (longestMs / shortestMs) ** Math.sqrt(random.next()))
  const precedent = { isFirstStage: pick([true, false]) }
  const node = new AnalysedNode({ isPaced: true })
    .serve(healthy, 6 * MINUTE, false)
    .upgrade(precedent)
  let [isNew, switchedMs] = [true, 0]
  // A second attempt lasts a tenth longer than the first.
  const endMs = fromMs + forMs + Math.max(70 * MINUTE, 1.1 * (fromMs + forMs) + 5 * MINUTE)
  for (let nowMs = 0; nowMs < endMs; nowMs = switchedMs + node.nowMs) {
    const { state } = node.analysis
    const isOver = nowMs > fromMs + forMs + 2 * MINUTE
    if (isOver && hasPassed(node.analysis) && node.view.hold === null) return null
    // As in the daemon, a node that asks the signers keeps the release.
    const isLeaving = state === 'regressed' && !asksAboutRegression(node.analysis)
    if (isLeaving || state === 'retrying') {
      ;[isNew, switchedMs] = [state === 'retrying', nowMs]
      if (isNew) node.upgrade(precedent)
      else node.rollBack()
    }
    const downMs = Math.min(nowMs + node.windowMs, fromMs + forMs) - Math.max(nowMs, fromMs)
    const symptom =
      downMs > 0 && group[isNew ? next : old]!(Math.ceil((100 * downMs) / node.windowMs))
    node.serve({ ...healthy, ...symptom }, 1, false)
  }
  return `seed ${seed}, ${JSON.stringify({ old, next, fromMs, forMs })}: ${node.view.text}`
}
