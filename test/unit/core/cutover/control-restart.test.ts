// A control node restarts its current release through the same steps as an upgrade, while the
// pointer keeps its release and generation.
import test from 'brittle'
import * as fc from 'fast-check'
import { HOUR, MINUTE } from '../../../../lib/core/base/units.ts'
import type { Report } from '../../../../lib/core/cutover/commands.ts'
import { mayRestart } from '../../../../lib/core/cutover/edges/baseline-restart.ts'
import {
  releaseA,
  releaseB,
  type SimulatedHost,
  type HostBehavior,
  installed,
  upgrade,
  replay
} from '../../../support/core/cutover/simulated-host.ts'

const overlap = { level: 2 } as const
const exclusive = { handover: 'exclusive', level: 2 } as const

function reportsOf(host: SimulatedHost): readonly Report[] {
  return host.done.filter((command) => command.tag === 'report')
}

/** Restarts a node on `releaseA`. `before` is the slot that served until then. */
function restarted(rules: HostBehavior): {
  readonly host: SimulatedHost
  readonly before: string | null
} {
  const host = installed(releaseA, rules)
  const before = host.routed
  host.dispatch({ tag: 'restart' })
  return { host, before }
}

test('a restart replaces the process in every handover mode', (t) => {
  const kinds: readonly HostBehavior[] = [
    {},
    { plan: { handover: 'exclusive' } },
    { plan: overlap },
    { plan: exclusive },
    { mustStopFirst: true, plan: overlap },
    { plan: { shadow: 'prefer', egress: 'prefer' } }
  ]
  for (const rules of kinds) {
    const { host, before } = restarted(rules)
    const { pointer } = host
    t.is(host.state.op?.state, 'trial', JSON.stringify(rules))
    t.is(host.serving, releaseA)
    t.unlike(host.routed, before, 'another process serves')
    host.advance(HOUR)
    t.is(host.state.op, null)
    t.is([host.procs.a, host.procs.b].filter((proc) => proc !== null).length, 1)
    t.alike(
      [host.pointer?.release, host.pointer?.gen, host.pointer?.prev],
      [pointer?.release, pointer?.gen, pointer?.prev]
    )
    t.alike(host.state.quarantine, [])
    const [report] = reportsOf(host)
    t.alike([report?.result, report?.again], ['committed', true])
    t.is(host.commands('gc').length, 0, 'no version is removed for it')
  }
})

test('a failed restart returns to the old process without quarantine', (t) => {
  const { host, before } = restarted({ plan: overlap })
  host.exit(host.routed!)
  t.is(host.serving, releaseA)
  t.is(host.routed, before)
  t.is(host.state.op, null)
  t.alike(host.state.quarantine, [])
  const [report] = reportsOf(host)
  t.alike([report?.result, report?.reason, report?.again], ['failed', 'exit', true])
})

test('an app that fails to start after a restart is retried without an alarm', (t) => {
  const start = { [releaseA]: 'exit' } as const
  const host = installed(releaseA, { plan: { handover: 'exclusive' }, start })
  host.dispatch({ tag: 'restart' })
  t.is(host.state.op, null)
  t.alike(host.commands('alarm'), [])
  host.rules = {}
  host.advance(2 * MINUTE)
  t.is(host.serving, releaseA)
})

test('a restart displaces a waiting upgrade, which can proceed afterwards', (t) => {
  const host = installed(releaseA)
  host.dispatch({ tag: 'set-target', release: releaseB, kind: 'code' })
  t.is(host.state.op?.state, 'waiting')
  host.dispatch({ tag: 'restart' })
  t.is(host.state.op?.release, releaseA)
  t.ok(host.placed.has(releaseB), 'its tree stays')
  host.advance(HOUR)
  upgrade(host, releaseB)
  t.is(host.serving, releaseB)
  t.is(host.pointer?.prev?.release, releaseA)
})

test('no restart begins while held, unhealthy, rolling back or upgrading', (t) => {
  const held = installed(releaseA)
  held.dispatch({ tag: 'hold', on: true })
  const unhealthy = installed(releaseA)
  unhealthy.dispatch({ tag: 'unhealthy', slot: unhealthy.state.live })
  const busy = installed(releaseA)
  upgrade(busy, releaseB)
  const leaving = installed(releaseA)
  upgrade(leaving, releaseB)
  leaving.advance(HOUR)
  leaving.dispatch({
    tag: 'fleet-rollback',
    release: releaseB,
    atMs: leaving.nowMs + HOUR,
    why: 'halted'
  })
  for (const host of [held, unhealthy, busy, leaving]) {
    t.absent(mayRestart(host.state))
    const starts = host.commands('start').length
    host.dispatch({ tag: 'restart' })
    t.is(host.commands('start').length, starts)
  }
})

test('a hold cancels a restart in its shadow run, and a halt does not', (t) => {
  const withShadow = { plan: { shadow: 'prefer', egress: 'prefer' }, shadow: 'silent' } as const
  const { host } = restarted(withShadow)
  t.is(host.state.op?.state, 'shadow')
  host.dispatch({ tag: 'halted', release: releaseA, why: 'halted' })
  t.is(host.state.op?.state, 'shadow', 'a halt acts only through a scheduled rollback')
  host.dispatch({ tag: 'hold', on: true })
  t.is(host.state.op, null)
  t.is(host.serving, releaseA)
  t.alike([reportsOf(host)[0]?.result, host.state.quarantine], ['dropped', []])
})

test('a scheduled rollback waits for a restart and keeps its rollback target', (t) => {
  const host = installed(releaseA)
  upgrade(host, releaseB)
  host.advance(HOUR)
  host.dispatch({ tag: 'restart' })
  t.is(host.state.op?.state, 'trial')
  host.dispatch({
    tag: 'fleet-rollback',
    release: releaseB,
    atMs: host.nowMs + MINUTE,
    why: 'halted'
  })
  host.advance(2 * MINUTE)
  t.is(host.serving, releaseB, 'one handover at a time')
  host.advance(HOUR)
  t.is(host.serving, releaseA)
  t.is(host.state.scheduledRollback, null)
})

test('a journal containing a restart replays to the same state', (t) => {
  const { host } = restarted({ plan: exclusive })
  t.alike(replay(host).op, host.state.op)
  host.advance(HOUR)
  t.alike(replay(host).op, null)
})

test('new settings never change or blame the release, whenever and however they end', async (t) => {
  const plans = fc.record({
    handover: fc.constantFrom('overlap' as const, 'exclusive' as const),
    level: fc.constantFrom(0 as const, 1 as const, 2 as const)
  })
  const ends = fc.constantFrom('well', 'exit', 'late exit', 'held')
  const afterMs = fc.constantFrom(0, MINUTE / 2, 2 * MINUTE, HOUR)
  const property = fc.property(
    plans,
    ends,
    afterMs,
    fc.boolean(),
    (plan, end, ms, mustStopFirst) => {
      const host = installed(releaseA, { plan })
      upgrade(host, releaseB)
      host.advance(ms)
      if (end === 'held') host.dispatch({ tag: 'hold', on: true })
      if (end === 'exit') host.rules = { plan, start: { [releaseB]: 'exit' } }
      const whole = { ...plan, warmMs: MINUTE, split: false, maxPauseMs: null }
      const { lastOp } = host.state
      let waitedMs = 0
      for (; host.state.lastOp === lastOp && waitedMs < HOUR; waitedMs += 1_000) {
        host.advance(1_000)
        host.dispatch({ tag: 'apply-settings', plan: whole, mustStopFirst })
      }
      host.rules = { plan }
      if (end === 'late exit') host.exit(host.routed!)
      host.advance(3 * MINUTE)
      const { op, pointer, quarantine } = host.state
      const isWarmKept = ms + waitedMs >= MINUTE && waitedMs < 2 * MINUTE
      const isSame = host.serving === releaseB && pointer?.prev?.release === releaseA
      const isQuiet = reportsOf(host).every(({ result, again }) => result === 'committed' && !again)
      return isWarmKept && isSame && isQuiet && op === null && quarantine.length === 0
    }
  )
  await fc.assert(property, { numRuns: 200 })
  t.pass()
})
