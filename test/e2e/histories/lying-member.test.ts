/** One member signs any verdict at any time. `--seed N` plays other histories, and `TEST_HISTORIES` sets their number. */
import test from 'brittle'
import { drawLyingHistory, playLying } from '../../support/histories/lying-member.ts'

const count = Number(process.env['TEST_HISTORIES'] ?? 1)
const first = Number(process.env['TEST_SEED'] ?? 1)

test('a lying member stays within its limits', { timeout: (count + 2) * 120_000 }, async (t) => {
  const lies = new Map<string, number>()
  for (let seed = first; seed < first + count; seed++) {
    const { violation, reached, trace } = await playLying(drawLyingHistory(seed))
    t.is(violation?.message, undefined, `seed ${seed}`)
    if (violation !== null && count === 1) t.comment(trace.join('\n'))
    for (const [state, times] of reached)
      if (state.includes('lie:')) lies.set(state, (lies.get(state) ?? 0) + times)
  }
  t.ok(lies.has('powerless lie: halted'), JSON.stringify([...lies]))
})
