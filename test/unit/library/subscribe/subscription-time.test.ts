import test from 'brittle'
import { DAY, MINUTE } from '../../../../lib/core/base/units.ts'
import { emptyMemory } from '../../../../lib/core/rollout/state/memory.ts'
import { newRun } from '../../../../lib/core/rollout/progress/context.ts'
import { SimClock } from '../../../../lib/publisher/sim/tick-scheduler.ts'
import type { SubscriptionState } from '../../../../lib/library/subscribe/state-file.ts'
import { subscriptionTime } from '../../../../lib/library/subscribe/subscription-node.ts'
import { testNowMs } from '../../../support/core/statements.ts'

/** A subscription that stored a trial, a rollout and an abort at `testNowMs`. */
function open(startMs: number) {
  const clock = new SimClock(startMs)
  const system = { errorMs: 0 }
  const memory = {
    value: {
      rollout: { ...emptyMemory, runs: { a: newRun(0, testNowMs) }, aborted: { a: testNowMs } },
      trial: { startedMs: testNowMs }
    } as unknown as SubscriptionState,
    set: (change: Partial<SubscriptionState>) => void Object.assign(memory.value, change)
  }
  const nowMs = subscriptionTime(
    {
      wallMs: () => clock.wallMs() + system.errorMs,
      steadyMs: () => clock.steadyMs(),
      after: (ms, fn) => clock.after(ms, fn)
    },
    memory
  )
  /** The ages of the stored times a minute later. */
  const ages = (): readonly number[] => {
    clock.after(MINUTE, () => {})
    clock.step(Infinity)
    const ms = nowMs()
    const { rollout, trial } = memory.value
    return [trial!.startedMs, rollout.runs['a']!.startMs, rollout.aborted['a']!].map(
      (at) => ms - at
    )
  }
  return { system, ages }
}

test('a jump of the clock changes no duration of a subscription', (t) => {
  const { system, ages } = open(testNowMs)
  for (const [index, errorMs] of [30 * DAY, -30 * DAY, 0].entries()) {
    system.errorMs = errorMs
    t.alike(ages(), Array<number>(3).fill((index + 1) * MINUTE))
  }
})

test('timers restart if the clock was set back while the program was not running', (t) => {
  t.alike(open(testNowMs - DAY).ages(), [MINUTE, MINUTE, MINUTE])
})
