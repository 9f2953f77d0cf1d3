// A change of variables on a server without traffic, whose release has a `verify` command.
import test from 'brittle'
import { noop } from '../../../../lib/core/base/noop.ts'
import { SECOND } from '../../../../lib/core/base/units.ts'
import { emptyCanary } from '../../../../lib/core/rollout/analysis/driver.ts'
import { analysisSettings } from '../../../../lib/core/rollout/plan/analysis-settings.ts'
import { compilePlan } from '../../../../lib/core/rollout/plan/presets.ts'
import { TrialAnalyser } from '../../../../lib/daemon/node/analysis/trial-analyser.ts'
import { VerifyRunner } from '../../../../lib/daemon/node/analysis/verify-runner.ts'
import type { NodePorts } from '../../../../lib/daemon/node/dependencies.ts'

const traffic = { read: async () => ({ apps: [], split: null }), split: async () => false }
const settings = analysisSettings(compilePlan('auto', { nodes: 1 }))

/** The trial's outcome, and the seconds until it. The command takes `runS` seconds. */
async function runTrial(failure: string | null, runS: number) {
  let seconds = 0
  let finish: () => void = noop
  const nowMs = () => seconds * SECOND
  const clock = { steadyMs: nowMs, wallMs: nowMs }
  const ports = { clock, log: () => undefined } as unknown as NodePorts
  const run = () =>
    new Promise<{ failure: string | null; hasOwnCommand: boolean }>((resolve) => {
      finish = () => resolve({ failure, hasOwnCommand: true })
    })
  const analyser = new TrialAnalyser(ports, traffic, new VerifyRunner({ run }, () => undefined))
  const subject = { id: 1, release: 'r', previous: undefined, settings, verifies: true }
  for (; seconds < 600; seconds++) {
    const outcome = await analyser.follow(subject, emptyCanary)
    if (outcome !== 'pending') return { outcome, seconds }
    if (seconds === runS) finish()
  }
  return { outcome: 'pending', seconds }
}

test('values that fail the command fail their trial at once', async (t) => {
  const { outcome, seconds } = await runTrial('exited with code 1', 2)
  t.alike([outcome, seconds < 10], ['failed', true])
})

test('values pass only after the command, and after their usual time', async (t) => {
  const [quick, slow] = [await runTrial(null, 2), await runTrial(null, 100)]
  t.alike([quick.outcome, slow.outcome], ['passed', 'passed'])
  t.ok(quick.seconds >= 30 && quick.seconds <= 70, `after ${quick.seconds} s`)
  t.ok(slow.seconds > 100 && slow.seconds <= 110, `after ${slow.seconds} s`)
})
