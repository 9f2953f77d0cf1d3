/** The commands that end an incident, on simulated fleets with the default timers. */
import test from 'brittle'
import { MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import type { Flaw, HardHistory, HardStep } from '../../support/histories/hardships.ts'
import { play } from '../../support/histories/world.ts'

const timeout = 5 * MINUTE

function release(quality: Flaw, afterMs = 0, startMs = SECOND): HardStep {
  if (quality === 'late' || quality === 'partial')
    return { tag: 'release-flawed', quality, afterMs }
  return { tag: 'release', quality, via: 'laptop', startMs, afterMs }
}

/** Plays the steps, and gives the times in seconds at which a text appeared before the end. */
async function timeline(
  fleet: Pick<HardHistory, 'servers'> & Partial<HardHistory>,
  steps: readonly HardStep[]
): Promise<(text: RegExp) => number[]> {
  const defaults = { seed: 1, hasSeeder: true, traffic: 10, isStaged: false }
  const { violation, trace } = await play({ ...defaults, ...fleet, steps })
  if (violation !== null) throw violation
  const lines = trace.slice(
    0,
    trace.findIndex((line) => line.endsWith('faults stop'))
  )
  return (text) => lines.filter((line) => text.test(line)).map((line) => parseFloat(line) * 60)
}

const wait = (afterMs: number): HardStep => ({ tag: 'heal', afterMs })

/** The most servers that were starting the release at the same time. */
function mostAtOnce(starts: readonly number[], startS: number): number {
  return Math.max(...starts.map((at) => starts.filter((s) => s <= at && at < s + startS).length))
}

test('a rollback reaches every server within a minute, half at a time', { timeout }, async (t) => {
  for (const [seed, servers] of [1, 2, 3, 5, 10].entries()) {
    const steps = [release('good'), { tag: 'rollback', afterMs: 30 * MINUTE }, wait(2 * MINUTE)]
    const at = await timeline({ seed, servers }, steps as HardStep[])
    const [publishedS = NaN] = at(/publishes 3/)
    const starts = at(/starts 3$/)
    t.is(starts.length, servers)
    t.ok(Math.max(...starts) - publishedS < 45, `${servers} servers`)
    t.ok(mostAtOnce(starts, 1) <= Math.max(1, servers / 2))
    t.ok(Math.max(...at(/rollout 3 completed/)) - publishedS < 60)
  }
})

test('widen --all finishes any plan, while some servers always serve', { timeout }, async (t) => {
  for (const [seed, fleet] of [{ servers: 3 }, { servers: 8, isStaged: true }].entries()) {
    for (const startS of [1, 50]) {
      const widen: HardStep = { tag: 'widen-all', afterMs: 70 * SECOND }
      const steps = [release('good', 0, startS * SECOND), widen, wait(5 * MINUTE)]
      const at = await timeline({ seed, traffic: 0, ...fleet }, steps)
      const [widenedS = NaN] = at(/widen-all/)
      const starts = at(/starts 2$/)
      t.is(starts.length, fleet.servers)
      t.ok(Math.max(...starts) - widenedS < 60 + 2 * startS, JSON.stringify(fleet))
      t.ok(mostAtOnce(starts, startS) < fleet.servers)
      t.is(at(/rollout 2 completed/).length, fleet.servers)
    }
  }
})

test('widen --all never overrides a halt', { timeout }, async (t) => {
  const widen: HardStep = { tag: 'widen-all', afterMs: 20 * MINUTE }
  const at = await timeline({ servers: 4 }, [release('crash'), widen, wait(10 * MINUTE)])
  const [widenedS = NaN] = at(/widen-all/)
  t.is(at(/rollout 2 halted/).filter((s) => s < widenedS).length, 4)
  t.ok(at(/starts 2$/).every((s) => s < widenedS))
})

test('after widen --all, a bad release still halts and is rolled back', { timeout }, async (t) => {
  for (const fleet of [{ servers: 4 }, { servers: 8, isStaged: true }]) {
    for (const quality of ['crash', 'errors'] as const) {
      const steps = [release(quality), { tag: 'widen-all', afterMs: 0 }, wait(30 * MINUTE)]
      const at = await timeline(fleet, steps as HardStep[])
      t.is(at(/\d halted 2/).length, fleet.servers, `${quality}, ${fleet.servers} servers`)
    }
  }
})

test('resume retries a good release that an outage halted', { timeout }, async (t) => {
  for (const servers of [1, 3]) {
    const at = await timeline({ servers }, [
      { tag: 'outage', forMs: 10 * MINUTE, afterMs: 0 },
      release('good'),
      { tag: 'resume', afterMs: 15 * MINUTE },
      wait(20 * MINUTE)
    ])
    const [resumedS = NaN] = at(/"resume"/)
    t.is(at(/rollout 2 halted/).length, servers)
    t.ok(at(/starts 2$/).some((s) => s > resumedS && s < resumedS + 2 * 60))
    t.is(at(/rollout 2 completed/).length, servers)
  }
})
