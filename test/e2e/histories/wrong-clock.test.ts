/** A server with a wrong clock cannot tell who is absent, so it must not decide alone. */
import test from 'brittle'
import { HOUR, MINUTE } from '../../../lib/core/base/units.ts'
import { drawHistory, type HardHistory } from '../../support/histories/hardships.ts'
import { play } from '../../support/histories/world.ts'

const timeout = 10 * MINUTE

/** Six servers. One has a wrong clock throughout a rollout. */
function history(offsetMs: number, pick: number): HardHistory {
  const steps: HardHistory['steps'] = [
    { tag: 'set-clock', forMs: 40 * MINUTE, pick, offsetMs, afterMs: 15 * MINUTE },
    { tag: 'release', quality: 'good', via: 'promote', startMs: 50_000, afterMs: MINUTE },
    // Faults end with the last step.
    { tag: 'lose-messages', forMs: 1_000, share: 0, afterMs: 45 * MINUTE }
  ]
  return { ...drawHistory(1869), servers: 6, steps }
}

/** The minute of each line of the trace that matches, by the server that it names. */
function minutes(trace: readonly string[], event: string): Map<string, number> {
  const pattern = new RegExp(`^ *([\\d.]+) min +(server-\\d+) ${event}`)
  const found = trace.flatMap((line) => {
    const match = pattern.exec(line)
    return match === null ? [] : [[match[2]!, Number(match[1])] as const]
  })
  return new Map(found)
}

for (const offsetMs of [20 * MINUTE, 3 * HOUR, 30 * HOUR, -20 * MINUTE, -3 * HOUR]) {
  const title = `a clock that is off by ${offsetMs / MINUTE} minutes decides nothing alone`
  test(title, { timeout }, async (t) => {
    for (const pick of [0.1, 0.7]) {
      const { trace, violation } = await play(history(offsetMs, pick))
      t.is(violation?.message, undefined)
      const wrong = /begins: set-clock (\S+)/.exec(trace.join('\n'))![1]!
      const starts = minutes(trace, 'starts 2')
      const completions = minutes(trace, 'rollout 2 completed')
      t.is(starts.size, 6, 'every server upgrades')
      const others = [...starts].filter(([name]) => name !== wrong).map(([, minute]) => minute)
      const [first = 0, second = 0] = [...starts.values()].toSorted((a, b) => a - b)
      t.ok(second - first > 2, 'one server goes first')
      t.ok(completions.get(wrong)! > Math.max(...others), `${wrong} waits for the others`)
    }
  })
}
