import test from 'brittle'
import { MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { observeTraffic } from '../../../../lib/core/rollout/analysis/driver.ts'
import { sampleBetween } from '../../../../lib/core/rollout/analysis/sample.ts'
import { analysisSettings } from '../../../../lib/core/rollout/plan/analysis-settings.ts'
import { compilePlan } from '../../../../lib/core/rollout/plan/presets.ts'
import {
  beginTrialAnalysis,
  trialOutcome,
  trialSettings,
  variablesContext
} from '../../../../lib/core/variables/trial-analysis.ts'
import { AnalysedNode, route, type Behaviour } from '../../../support/core/analysis.ts'
import { noUsage } from '../../../../lib/core/rollout/analysis/usage.ts'

const settings = trialSettings(analysisSettings(compilePlan('auto', { nodes: 3 })))
const web = (...counts: Parameters<typeof route>): Behaviour => ({
  routes: { 'GET /': route(...counts) },
  usage: {}
})
const worker = (errorLines = 0): Behaviour => ({ usage: { errorLines } })

/** `old` is per ten seconds, and `next` per five. Returns the outcome and its time in seconds. */
function judge(old: Behaviour, next: (ageMs: number) => Behaviour, installed = 'old') {
  const { canary } = new AnalysedNode().serve(old, 10 * MINUTE)
  const analysis = beginTrialAnalysis(canary, [installed, 'old'], settings)
  let [attempt, ageMs] = [{ release: 'old', previous: '', id: 1, analysis }, 0]
  const durationMs = settings.windowMs
  for (; trialOutcome(attempt.analysis, settings) === 'pending'; ageMs += durationMs) {
    const { routes = {}, usage } = next(ageMs)
    const sample = sampleBetween(null, { http: null, metrics: {}, routes }, durationMs)
    const used = new Map([['old', { ...noUsage, durationMs, ...usage }]])
    const window = { durationMs, samples: new Map([['old', sample]]), usage: used }
    attempt = observeTraffic(attempt, { ...window, context: variablesContext }, settings)
  }
  return [trialOutcome(attempt.analysis, settings), ageMs / SECOND] as const
}

test('good values pass after a minute, or after 30 seconds without traffic', (t) => {
  t.alike(
    [judge(web(100), () => web(50)), judge(web(4), () => web(2)), judge(worker(), () => worker())],
    [
      ['passed', 60],
      ['passed', 60],
      ['passed', 30]
    ]
  )
})

test('values fail by every signal of a release', (t) => {
  const bad = {
    errors: web(0, 40, { failures: 50 }),
    'some errors': web(45, 40, { failures: 5 }),
    '404s': web(0, 40, { refusals: 50 }),
    latency: web(50, 120),
    'error output': { ...web(50), usage: { errorLines: 20 } }
  }
  for (const [name, next] of Object.entries(bad))
    t.is(judge(web(100), () => next)[0], 'failed', name)
  t.alike(
    judge(worker(), () => worker(5)),
    ['failed', 100]
  )
  t.is(judge(web(4), () => web(0, 40, { failures: 2 }))[0], 'failed', 'with little traffic')
  t.is(judge(web(100), () => bad.errors, 'just installed')[0], 'failed', 'by the previous release')
})

test('a cold start and warnings at the start refuse nothing', (t) => {
  t.is(judge(web(100), (ageMs) => web(50, ageMs < 3 * MINUTE ? 200 : 40))[0], 'passed')
  t.is(judge(worker(), (ageMs) => worker(ageMs < MINUTE ? 50 : 0))[0], 'passed')
})

test('lines that only mention failures refuse values after a further period', (t) => {
  const words = { usage: { errorLines: 5, wordLines: 5 } }
  t.alike(
    judge(worker(), () => words),
    ['failed', 100 + settings.periodMs / SECOND]
  )
  t.is(judge(worker(), (ageMs) => (ageMs < 5 * MINUTE ? words : worker()))[0], 'passed')
})
