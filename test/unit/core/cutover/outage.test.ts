import test from 'brittle'
import { HOUR, MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import type { MemberHealth } from '../../../../lib/core/cutover/guard/group-view.ts'
import { beginInquiry, withAnswer } from '../../../../lib/core/cutover/guard/inquiry.ts'
import {
  judgeFailure,
  noOutage,
  observeOutage,
  outlastsFailover,
  stopRule,
  type OutageFacts,
  type Outage,
  type StopRule
} from '../../../../lib/core/cutover/guard/outage.ts'
import { decideStop } from '../../../../lib/core/cutover/guard/stop-guard.ts'
import type { GroupFacts } from '../../../../lib/core/cutover/state.ts'
import type { MemberState } from '../../../../lib/core/records/frames/group.ts'
import {
  installed,
  releaseA,
  releaseB,
  upgrade,
  type HostBehavior,
  type SimulatedHost
} from '../../../support/core/cutover/simulated-host.ts'
import { isFailureExcused } from '../../../../lib/core/cutover/failure-blame.ts'

type Phase = readonly [forMs: number, own: OutageFacts['status'], ...others: MemberHealth[]]

function observe(...phases: readonly Phase[]): Outage {
  let outage = noOutage
  for (const [forMs, status, ...others] of phases) {
    const view = new Map(others.map((health, index) => [`${index}`, health]))
    for (let ms = 0; ms <= forMs; ms += 5 * SECOND)
      outage = observeOutage(outage, { nowMs: outage.nowMs + 5 * SECOND, status, view })
  }
  return outage
}

const verdict = (...phases: readonly Phase[]) => judgeFailure(observe(...phases))

function isDown(...phases: readonly Phase[]): boolean {
  const outage = observe(...phases)
  return outlastsFailover(outage, outage.down)
}

/** A null answer is silence. */
function permits(rule: StopRule, ...answers: readonly (MemberState | null)[]): boolean {
  const to = { number: 1, atMs: 0 }
  const inquiry = answers.reduce(
    (sum, state, index) => (state ? withAnswer(sum, `${index}`, { state, to, members: [] }) : sum),
    beginInquiry('stop', 0)
  )
  const others = answers.map((_, index) => `${index}`)
  return (
    decideStop({ nowMs: SECOND, app: 'serving', maxUnavailable: 1, others, inquiry, rule }) === null
  )
}

function tell(sim: SimulatedHost, facts: Partial<GroupFacts> = {}): void {
  const open = { verdict: 'open', outageFixes: [], sharesOutage: true, needsFix: false } as const
  sim.dispatch({ tag: 'group', group: { ...open, ...facts } })
}

function member(start: HostBehavior['start'] = {}, facts: Partial<GroupFacts> = {}): SimulatedHost {
  const sim = installed(releaseA, { plan: { handover: 'exclusive' }, start })
  tell(sim, facts)
  upgrade(sim, releaseB)
  sim.done.length = 0
  return sim
}

test("a failure is a member's own only while every other member is healthy", (t) => {
  t.is(verdict([10 * SECOND, 'unready', 'healthy', 'healthy']), 'own')
  t.is(verdict([10 * SECOND, 'unready']), 'own', 'a group of one')
  for (const other of ['failing', 'restarting', 'silent'] as const) {
    const shared: Phase = [4 * MINUTE, 'unready', 'healthy', other]
    t.is(verdict(shared), 'open')
    t.is(verdict(shared, [MINUTE, 'unready', 'healthy', 'healthy']), 'open', 'it may catch up')
    t.is(verdict(shared, [2 * MINUTE, 'unready', 'healthy', 'healthy']), 'own')
  }
})

test('an outage is lasting only if every member has answered throughout', (t) => {
  const silent: Phase = [HOUR, 'unready', 'failing', 'silent']
  t.is(verdict(silent), 'open')
  t.is(verdict(silent, [4 * MINUTE, 'unready', 'failing', 'failing']), 'open')
  t.is(verdict(silent, [5 * MINUTE, 'unready', 'failing', 'failing']), 'lasting')
})

test('a group is down once half of it has said so for longer than a failover', (t) => {
  t.ok(isDown([MINUTE, 'working', 'failing', 'failing']))
  t.ok(isDown([MINUTE, 'crashing', 'failing', 'healthy', 'healthy']))
  t.absent(isDown([45 * SECOND, 'unready', 'failing', 'failing']))
  t.absent(isDown([HOUR, 'unready', 'silent', 'silent']))
  t.absent(isDown([HOUR, 'working', 'failing', 'failing', 'silent', 'healthy']))
  t.absent(isDown([HOUR, 'unready', 'failing', 'failing'], [0, 'unready', 'healthy', 'healthy']))
})

test("only the members' own word lifts the limit", (t) => {
  t.ok(permits('limit-unless-down', 'down', 'down'))
  t.absent(permits('limit', 'down', 'down'))
  t.absent(permits('limit-unless-down', 'down', null))
  t.absent(permits('limit-unless-down', 'down', 'restarting'))
  t.absent(permits('limit-unless-down', 'down', 'down', 'available', 'available'))
  t.ok(permits('one-at-a-time', 'down', 'available'))
  t.absent(permits('one-at-a-time', 'down', 'restarting'))
  t.absent(permits('one-at-a-time', 'down', null))
})

test('only a person stops the last healthy member, or a member during a failover', (t) => {
  const causes = ['forced', 'manual-undo', 'manual', 'undo', 'change', 'verdict'] as const
  const unlimited = (app: 'serving' | 'unready' | 'exited', outage: Outage | null) =>
    causes.filter((cause) => stopRule(cause, app, outage) !== 'limit')
  const failover = observe([30 * SECOND, 'unready', 'failing', 'silent'])
  t.alike(unlimited('serving', observe([HOUR, 'working', 'failing', 'failing'])), [
    'forced',
    'manual-undo',
    'undo'
  ])
  t.alike(unlimited('unready', failover), ['forced', 'manual-undo', 'manual'])
  t.alike(unlimited('exited', failover), [...causes])
  t.alike(unlimited('unready', null), [...causes], 'without maxUnavailable, it needs no turn')
})

test("a member's failed probe is held, in its trial and afterwards", (t) => {
  for (const ageMs of [MINUTE, HOUR]) {
    const sim = member()
    sim.advance(ageMs)
    sim.done.length = 0
    sim.dispatch({ tag: 'unhealthy', slot: sim.state.live })
    sim.advance(HOUR)
    t.alike([sim.done, isFailureExcused(sim.state)], [[], true])
    tell(sim, { verdict: 'own' })
    sim.dispatch({ tag: 'roll-back-trial' })
    sim.advance(SECOND)
    t.alike([sim.serving, sim.state.failedAttempt?.reason], [releaseA, 'health'])
  }
})

test('a member that starts late gets its connections, and then its whole trial', (t) => {
  const sim = member({ [releaseB]: 'timeout' })
  sim.advance(HOUR)
  sim.dispatch({ tag: 'route-unready' })
  t.alike(sim.done, [{ tag: 'route', slot: sim.state.live, isUnready: true }])
  sim.dispatch({ tag: 'healthy', slot: sim.state.live })
  sim.advance(10 * MINUTE)
  t.is(sim.state.op?.state, 'trial')
  sim.advance(MINUTE)
  t.alike([sim.state.op, sim.serving], [null, releaseB])
})

test('a crash goes back at once, except that of a kept fix', (t) => {
  t.is(member({ [releaseB]: 'exit' }).serving, releaseA)
  const sim = member({ [releaseB]: 'exit' }, { outageFixes: [releaseB] })
  sim.advance(10 * MINUTE)
  t.alike([sim.commands('flip'), sim.commands('report')], [[], []])
  sim.dispatch({ tag: 'fleet-rollback', release: releaseB, atMs: sim.nowMs, why: 'aborted' })
  sim.advance(SECOND)
  t.is(sim.serving, releaseA, 'an abort ends it')
})
