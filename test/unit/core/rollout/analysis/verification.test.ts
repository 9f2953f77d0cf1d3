import test from 'brittle'
import { MINUTE } from '../../../../../lib/core/base/units.ts'
import { analysisView } from '../../../../../lib/core/rollout/analysis/view.ts'
import { newRelease } from '../../../../support/core/analysis.ts'
import { playVerify, runVerifyHistory } from '../../../../support/histories/verify-history.ts'
import { seedFor } from '../../../../support/publisher/simulation.ts'
import { describeVerification } from '../../../../../lib/core/rollout/analysis/checks/verify.ts'

const idle = { outageMs: 0, requestsPerWindow: 0, runMs: 0, canRollBack: true }

test('no drawn history breaks a rule of the verify command', (t) => {
  const seeds = Array.from({ length: 80 }, (_, index) => seedFor(1) + index)
  t.alike(
    seeds.flatMap((seed) => playVerify(seed) ?? []),
    []
  )
})

test('a release that the old version outdoes fails in its second attempt', (t) => {
  const { analysis } = runVerifyHistory({ ...idle, release: 'broken', old: 'own command' })
  t.is(
    analysisView(newRelease, analysis).text,
    'failed in 2 attempts: verify.run exited with code 1'
  )
})

test('a test that no version has passed ends the release, and says what is unknown', (t) => {
  const { analysis, endMs } = runVerifyHistory({ ...idle, release: 'broken', old: 'no route' })
  t.ok(endMs >= 30 * MINUTE && endMs <= 40 * MINUTE, `after ${endMs / MINUTE} min`)
  t.is(
    analysisView(newRelease, analysis).finding,
    'verify.run exited with code 1: an outage, or a test that the old version cannot pass'
  )
  const longest = { ...analysis.verification!, failure: 'did not finish within 3600 s' }
  t.ok(describeVerification({ verification: longest }).length <= 96, "it fits a node's status")
})

test('an outage that does not end never fails the release', (t) => {
  const history = { ...idle, release: 'good', old: 'own command', outageMs: Infinity } as const
  t.is(runVerifyHistory(history).analysis.state, 'inconclusive')
})
