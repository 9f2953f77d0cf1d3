/** Histories in which a hook asks to wait. Every one also checks that no busy app stops. */
import test from 'brittle'
import { HOUR, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { drawBusyHistory } from '../../support/histories/busy-history.ts'
import type { HardStep } from '../../support/histories/hardships.ts'
import { play } from '../../support/histories/world.ts'

const release = { tag: 'release', quality: 'good', via: 'laptop', startMs: SECOND } as const
const busy = (pick: number, forMs: number, afterMs = 0) =>
  ({ tag: 'busy', pick, forMs, afterMs }) as const
const end = (afterMs: number): HardStep => ({ tag: 'heal', afterMs })

async function run(servers: number, steps: readonly HardStep[], maxUnavailable: 1 | null = null) {
  const cluster = { maxUnavailable, hasHooks: true }
  const fleet = { seed: 1, servers, cluster, hasSeeder: true, traffic: 10, isStaged: false }
  const { violation, trace, reached } = await play({ ...fleet, steps })
  const lines = trace.slice(
    0,
    trace.findIndex((line) => line.includes('faults stop'))
  )
  /** The minutes at which the matching lines were logged. */
  const times = (pattern: RegExp) => lines.filter((line) => pattern.test(line)).map(parseFloat)
  return { violation: violation?.message, reached, times }
}

test('a hook that agrees is asked once for each upgrade', async (t) => {
  const { violation, times } = await run(3, [{ ...release, afterMs: MINUTE }, end(20 * MINUTE)])
  t.alike(
    [violation, times(/asks its hook/).length, times(/stops its app/).length],
    [undefined, 3, 3]
  )
})

test('a single busy server is asked every minute, and upgrades once it is free', async (t) => {
  const steps = [busy(0, 8 * MINUTE), { ...release, afterMs: 0 }, end(20 * MINUTE)]
  const { violation, times, reached } = await run(1, steps)
  t.is(violation, undefined)
  const asked = times(/: busy$/)
  const gaps = asked.slice(1).map((at, index) => at - asked[index]!)
  t.ok(asked.length >= 5 && gaps.every((gap) => gap > 0.95 && gap < 1.1), gaps.join())
  t.ok(times(/stops its app/)[0]! - times(/ends: busy/)[0]! < 1.5)
  t.alike(times(/stalled/), [])
  t.absent(reached.has('problem waiting'))
})

test('a hook that stays busy becomes a problem, and the others finish without it', async (t) => {
  for (const maxUnavailable of [null, 1] as const) {
    for (const pick of [0, 0.5, 0.9]) {
      const steps = [busy(pick, HOUR), { ...release, afterMs: 0 }, end(30 * MINUTE)]
      const { violation, times, reached } = await run(3, steps, maxUnavailable)
      t.alike([violation, times(/stops its app/).length], [undefined, 2])
      t.is(times(/--wait.*2 completed/).length, 1)
      t.ok(reached.has('problem waiting'))
    }
  }
})

test('a rollout whose servers are all busy waits, and goes on once they are free', async (t) => {
  const { violation, times } = await run(3, [
    ...[0, 0.5, 0.9].map((pick) => busy(pick, 10 * MINUTE)),
    { ...release, afterMs: 0 },
    end(30 * MINUTE)
  ])
  t.alike([violation, times(/stops its app/).length], [undefined, 3])
  t.alike(times(/--wait.*stalled/), [])
  const [first = 0, second = 0] = times(/stops its app/)
  t.ok(second - first > 1, 'one of them still goes first')
})

test('if all servers are busy, any that becomes free goes within minutes', async (t) => {
  for (const [free, maxUnavailable] of [
    [0, 1],
    [0.5, null],
    [0.9, 1]
  ] as const) {
    const steps = [0, 0.5, 0.9].map((pick) => busy(pick, pick === free ? 10 * MINUTE : HOUR))
    const all = [...steps, { ...release, afterMs: 0 }, end(15 * MINUTE)]
    const { violation, times } = await run(3, all, maxUnavailable)
    const stops = times(/stops its app/)
    const minutes = stops[0]! - times(/ends: busy/)[0]!
    t.alike([violation, stops.length], [undefined, 1])
    t.ok(minutes < 2, `${minutes.toFixed(1)} minutes`)
  }
})

test('the rollback after an abort waits for the hook', async (t) => {
  const { violation, times } = await run(1, [
    { ...release, afterMs: 0 },
    busy(0, 5 * MINUTE, 20 * MINUTE),
    { tag: 'abort', afterMs: 0 },
    end(10 * MINUTE)
  ])
  t.is(violation, undefined)
  t.ok(times(/stops its app/)[1]! >= times(/ends: busy/)[0]!)
})

test('a failing app is replaced without asking', async (t) => {
  const { violation, times } = await run(1, [
    busy(0, HOUR),
    { tag: 'break-app', pick: 0, forMs: HOUR, isFixedByRelease: true, afterMs: 0 },
    { ...release, afterMs: MINUTE },
    end(10 * MINUTE)
  ])
  t.alike([violation, times(/asks its hook/), times(/starts 2/).length], [undefined, [], 1])
})

test('among other faults, no busy app stops and every rollout still ends', async (t) => {
  const count = Number(process.env['TEST_HISTORIES'] ?? 2)
  for (let seed = 1; seed <= count; seed++)
    t.is((await play(drawBusyHistory(seed))).violation?.message, undefined, `seed ${seed}`)
})
